import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.InvocationTargetException;
import java.math.BigDecimal;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.avro.reflect.AvroSchema;
import org.apache.pulsar.client.api.*;

/**
 * The Java half of `traps.broker.test.ts`. `Traps URL` reads lines of `TRAP TOPIC`, and prints one line with each outcome.
 * It sets only the options that a trap needs.
 */
public class Traps {
  public static class Cents {
    @AvroSchema("{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":10,\"scale\":2}")
    public BigDecimal x;
  }

  public static class Finer {
    @AvroSchema("{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":10,\"scale\":4}")
    public BigDecimal x;
  }

  static PulsarClient client;
  static Reader<String> reader;

  public static void main(String[] args) throws Exception {
    client = PulsarClient.builder().serviceUrl(args[0]).build();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null;) {
      String[] words = line.split(" ");
      try {
        System.out.println(Traps.class.getDeclaredMethod(words[0], String.class).invoke(null, words[1]));
      } catch (InvocationTargetException failed) {
        System.out.println(failed.getCause().toString().lines().findFirst().get());
      }
    }
    client.close();
  }

  static ConsumerBuilder<String> consumer(SubscriptionType type) {
    return client.newConsumer(Schema.STRING).subscriptionName("s").subscriptionType(type);
  }

  static Producer<String> producer(String topic) throws Exception {
    return client.newProducer(Schema.STRING).topic(topic).create();
  }

  /** The first two messages that are handled, sorted. The nacked one comes only after a minute. */
  static Object failure(String topic) throws Exception {
    BlockingQueue<String> handled = new LinkedBlockingQueue<>();
    consumer(SubscriptionType.Key_Shared).topic(topic).messageListener((consumer, message) -> {
      if (message.getValue().equals("a1") && message.getRedeliveryCount() == 0) {
        consumer.negativeAcknowledge(message);
      } else {
        handled.add(message.getValue());
        consumer.acknowledgeAsync(message);
      }
    }).subscribe();
    Producer<String> producer = producer(topic);
    for (String value : List.of("a1", "a2", "b1")) producer.newMessage().key(value.substring(0, 1)).value(value).send();
    return String.join(" ", new TreeSet<>(List.of(handled.take(), handled.take())));
  }

  /** The dependency is down for the first three calls, and the message may be redelivered twice. */
  static Object outage(String topic) throws Exception {
    try (Consumer<String> consumer = consumer(SubscriptionType.Key_Shared).topic(topic).negativeAckRedeliveryDelay(100, TimeUnit.MILLISECONDS)
        .deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(2).initialSubscriptionName("s").build()).subscribe()) {
      producer(topic).send("good");
      int calls = 0;
      for (Message<String> message; (message = consumer.receive(5, TimeUnit.SECONDS)) != null;) {
        if (++calls > 3) return "handled";
        consumer.negativeAcknowledge(message);
      }
      return consumer(SubscriptionType.Shared).topic(topic + "-s-DLQ").subscribe().receive().getValue() + " is a dead letter";
    }
  }

  static Object batches(String topic) throws Exception {
    BlockingQueue<String> arrivals = new LinkedBlockingQueue<>();
    for (String name : List.of("x", "y")) {
      consumer(SubscriptionType.Key_Shared).topic(topic).messageListener((consumer, message) -> {
        arrivals.add(name + message.getKey());
        consumer.acknowledgeAsync(message);
      }).subscribe();
    }
    Producer<String> producer = producer(topic);
    for (int burst = 0; burst < 20; burst++) {
      for (int i = 0; i < 20; i++) producer.newMessage().key("" + (burst + i) % 20).value("").sendAsync();
      producer.flush();
    }
    Set<String> pairs = new HashSet<>();
    for (int i = 0; i < 400; i++) pairs.add(arrivals.take());
    return pairs.size() > 20 ? "split" : "whole";
  }

  static Object orderingKey(String topic) throws Exception {
    Producer<String> producer = producer(topic);
    Set<Integer> partitions = new HashSet<>();
    for (int i = 0; i < 100; i++) {
      MessageId id = producer.newMessage().orderingKey(new byte[] {1}).value("").send();
      partitions.add(((MessageIdAdv) id).getPartitionIndex());
    }
    return partitions.size() > 1 ? "split" : "whole";
  }

  /** Counts the attempts, up to ten, at a message that may be redelivered twice. */
  static Object attempts(String topic, SubscriptionType type) throws Exception {
    try (Consumer<String> consumer = consumer(type).topic(topic).negativeAckRedeliveryDelay(100, TimeUnit.MILLISECONDS)
        .deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(2).build()).subscribe()) {
      producer(topic).send("bad");
      int attempts = 0;
      for (Message<String> message; attempts < 10 && (message = consumer.receive(5, TimeUnit.SECONDS)) != null; attempts++) {
        consumer.negativeAcknowledge(message);
      }
      return attempts;
    }
  }

  static Object exclusiveAttempts(String topic) throws Exception {
    return attempts(topic, SubscriptionType.Exclusive);
  }

  static Object sharedAttempts(String topic) throws Exception {
    return attempts(topic, SubscriptionType.Shared);
  }

  static Object delay(String topic) throws Exception {
    Consumer<String> consumer = consumer(SubscriptionType.Exclusive).topic(topic).subscribe();
    Producer<String> producer = producer(topic);
    producer.newMessage().value("delayed").deliverAfter(3, TimeUnit.SECONDS).send();
    producer.send("plain");
    return consumer.receive().getValue() + " " + consumer.receive().getValue();
  }

  static Object seconds(String topic) throws Exception {
    Consumer<String> consumer = consumer(SubscriptionType.Shared).topic(topic).subscribe();
    producer(topic).newMessage().value("tomorrow").deliverAt(System.currentTimeMillis() / 1000 + 86_400).send();
    return consumer.receive().getValue();
  }

  static Object newSubscription(String topic) throws Exception {
    producer(topic).send("before");
    Consumer<String> consumer = consumer(SubscriptionType.Exclusive).topic(topic).subscribe();
    producer(topic).send("after");
    return consumer.receive().getValue();
  }

  static Object patternRestart(String topic) throws Exception {
    Producer<String> older = producer(topic + "-older");
    try (Consumer<String> first = consumer(SubscriptionType.Exclusive).topicsPattern(topic + ".*").subscribe()) {
      older.send("first");
      first.acknowledge(first.receive());
    }
    producer(topic).send("before");
    Consumer<String> consumer = consumer(SubscriptionType.Exclusive).topicsPattern(topic + ".*").subscribe();
    producer(topic).send("after");
    String value = consumer.receive().getValue();
    // A close doesn't wait for the acknowledgement.
    return value.equals("first") ? consumer.receive().getValue() : value;
  }

  static Object patternLetters(String topic) throws Exception {
    Producer<String> letters = producer(topic + "-other-DLQ");
    Consumer<String> consumer = consumer(SubscriptionType.Exclusive).topicsPattern(topic + ".*").subscribe();
    letters.send("letter");
    return consumer.receive().getValue();
  }

  static Object scale(String topic) throws Exception {
    Consumer<Cents> consumer = client.newConsumer(Schema.AVRO(Cents.class)).topic(topic).subscriptionName("s").subscribe();
    Finer value = new Finer();
    value.x = new BigDecimal("19.9900");
    client.newProducer(Schema.AVRO(Finer.class)).topic(topic).create().send(value);
    return consumer.receive().getValue().x;
  }

  static Object openReader(String topic) throws Exception {
    reader = client.newReader(Schema.STRING).topic(topic).startMessageId(MessageId.earliest).create();
    return reader.hasMessageAvailable();
  }

  static Object readToEnd(String topic) throws Exception {
    int count = 0;
    for (; reader.hasMessageAvailable(); count++) reader.readNext();
    return count;
  }
}
