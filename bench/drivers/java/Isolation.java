import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.shade.org.apache.pulsar.client.impl.MultiplierRedeliveryBackoff;

/** The Java client as a consumer of bench/isolation.ts. isolation.ts in the folder above describes its arguments and lines. */
public class Isolation {
  public static void main(String[] args) throws Exception {
    ExecutorService workers = Executors.newFixedThreadPool(16);
    Map<String, CompletableFuture<Void>> lastOfKey = new HashMap<>();
    // One listener thread serves all partitions of a consumer, so the map needs no lock.
    var builder = PulsarClient.builder().serviceUrl(args[0]).listenerThreads(1).build()
        .newConsumer(Schema.STRING).subscriptionName("s").subscriptionType(SubscriptionType.Key_Shared)
        .negativeAckRedeliveryBackoff(MultiplierRedeliveryBackoff.builder().minDelayMs(1000).maxDelayMs(60_000).build())
        .messageListener((consumer, message) -> lastOfKey.compute(message.getKey(), (key, last) ->
            (last == null ? CompletableFuture.<Void>completedFuture(null) : last)
                .thenRunAsync(() -> handle(consumer, message, Long.parseLong(args[2])), workers)));
    if (args[3].equals("tenants")) {
      builder.topicsPattern(args[1]).intercept(new Arrivals());
    } else {
      builder.topic(args[1]);
    }
    if (args[3].equals("total") || args[3].equals("ignoring")) {
      builder.deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(3).deadLetterTopic(args[1] + "-dead")
          .initialSubscriptionName("s").build());
    }
    builder.subscribe();
    System.out.println("ready");
    System.in.readAllBytes();
    System.exit(0);
  }

  static void handle(Consumer<String> consumer, Message<String> message, long handlerMillis) {
    String[] words = message.getValue().split(" ");
    try {
      Thread.sleep(handlerMillis);
    } catch (InterruptedException error) {
      throw new RuntimeException(error);
    }
    if (System.currentTimeMillis() < Long.parseLong(words[1])) {
      System.out.println("failed");
      consumer.negativeAcknowledge(message);
    } else {
      System.out.println(words[0] + " " + System.currentTimeMillis());
      consumer.acknowledgeAsync(message);
    }
  }

  /** Reports a watched message before it enters the receiver queue. */
  static class Arrivals implements ConsumerInterceptor<String> {
    @Override public Message<String> onArrival(Consumer<String> consumer, Message<String> message) {
      String[] words = message.getValue().split(" ");
      if (words.length > 2) System.out.println("arrived " + words[0]);
      return message;
    }

    @Override public Message<String> beforeConsume(Consumer<String> consumer, Message<String> message) {
      return message;
    }

    @Override public void onAcknowledge(Consumer<String> consumer, MessageId id, Throwable error) {}
    @Override public void onAcknowledgeCumulative(Consumer<String> consumer, MessageId id, Throwable error) {}
    @Override public void onNegativeAcksSend(Consumer<String> consumer, Set<MessageId> ids) {}
    @Override public void onAckTimeoutSend(Consumer<String> consumer, Set<MessageId> ids) {}
    @Override public void close() {}
  }
}
