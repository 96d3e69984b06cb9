import com.fasterxml.jackson.databind.*;
import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.*;
import org.apache.pulsar.client.api.v5.*;
import org.apache.pulsar.client.api.v5.auth.AuthenticationFactory;
import org.apache.pulsar.client.api.v5.config.*;
import org.apache.pulsar.client.api.v5.schema.Schema;
import org.apache.pulsar.tls.TlsPolicy;

/**
 * The Java v5 client by remote control, for test/scalable/javaPeer.ts: ScalablePeer URL ACCESS_AS_JSON.
 *
 * Each line of the input is a call in JSON, and gets a line with its number and a result or an error. Calls run side by side. The
 * number of a call that makes a producer, consumer or transaction names it in later calls. The program ends with its input.
 */
public class ScalablePeer {
  public static class First { public String text; }
  public static class Second { public String text, note; }

  /** How a text is stored: as it is, or in one of two versions of an Avro record. */
  record Format<T>(Schema<T> schema, Function<String, T> wrap, Function<T, String> unwrap) {}

  interface Receive { Message<?> within(Duration wait) throws Exception; }

  record Sender(Function<JsonNode, CompletableFuture<?>> send, AutoCloseable self) {}
  record Receiver(
      Receive receive, Function<Object, String> text, Consumer<MessageId> ack, AutoCloseable self, List<MessageId> open) {}

  static final ObjectMapper json = new ObjectMapper();
  static final HexFormat hex = HexFormat.of();
  static final Map<Integer, Object> made = new ConcurrentHashMap<>();
  static PulsarClient client;

  public static void main(String[] args) throws Exception {
    var builder = PulsarClient.builder().serviceUrl(args[0]);
    JsonNode access = json.readTree(args[1]);
    if (access.has("token")) builder.authentication(AuthenticationFactory.token(access.get("token").asText()));
    if (access.has("caFile")) builder.tlsPolicy(TlsPolicy.builder().trustCertsFilePath(access.get("caFile").asText()).build());
    if (access.has("listenerName")) builder.listenerName(access.get("listenerName").asText());
    if (access.path("transactions").asBoolean(true)) {
      builder.transactionPolicy(TransactionPolicy.builder().timeout(Duration.ofMinutes(1)).build());
    }
    client = builder.build();
    ExecutorService threads = Executors.newCachedThreadPool();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in, "UTF-8"));
    for (String line; (line = input.readLine()) != null;) {
      JsonNode call = json.readTree(line);
      // Sends begin on this thread, which keeps their order.
      Future<?> sent = call.get("do").asText().equals("send") ? ((Sender) made.get(call.get("on").asInt())).send.apply(call) : null;
      threads.execute(() -> {
        var answer = json.createObjectNode().put("number", call.get("number").asInt());
        try {
          answer.set("result", json.valueToTree(sent != null ? sent.get() : run(call)));
        } catch (Throwable error) {
          answer.put("error", String.valueOf(error instanceof ExecutionException ? error.getCause() : error));
        }
        System.out.println(answer);
      });
    }
    Runtime.getRuntime().halt(0);
  }

  static Object run(JsonNode call) throws Exception {
    int number = call.get("number").asInt();
    Object on = made.get(call.path("on").asInt(-1));
    switch (call.get("do").asText()) {
      case "producer" -> made.put(number, sender(call, formatOf(call)));
      case "consumer" -> made.put(number, receiver(call, formatOf(call)));
      case "begin" -> made.put(number, client.newTransaction());
      case "commit" -> ((Transaction) on).commit();
      case "abort" -> ((Transaction) on).abort();
      case "close" -> (on instanceof Sender sender ? sender.self : ((Receiver) on).self).close();
      case "receive" -> { return receive((Receiver) on, call.get("most").asInt()); }
      case "ack" -> settle((Receiver) on, ((Receiver) on).ack);
      case "nack" -> settle((Receiver) on, ((QueueConsumer<?>) ((Receiver) on).self)::negativeAcknowledge);
      case "checkpoint" -> { return hex.formatHex(((CheckpointConsumer<?>) ((Receiver) on).self).checkpoint().toByteArray()); }
      case "id" -> { return hex.formatHex(MessageId.fromByteArray(hex.parseHex(call.get("bytes").asText())).toByteArray()); }
      case "ackId" -> ((Receiver) on).ack.accept(MessageId.fromByteArray(hex.parseHex(call.get("bytes").asText())));
      default -> throw new IllegalArgumentException("no such call: " + call);
    }
    return number;
  }

  static Format<?> formatOf(JsonNode call) {
    return switch (call.path("version").asInt()) {
      case 1 -> new Format<>(Schema.avro(First.class), text -> { var it = new First(); it.text = text; return it; }, it -> it.text);
      case 2 -> new Format<>(Schema.avro(Second.class), text -> { var it = new Second(); it.text = text; return it; }, it -> it.text);
      default -> new Format<>(Schema.string(), text -> text, text -> text);
    };
  }

  static <T> Sender sender(JsonNode options, Format<T> format) throws Exception {
    var builder = client.newProducer(format.schema).topic(options.get("topic").asText()).blockIfQueueFull(true);
    if (options.path("compress").asBoolean()) builder.compressionPolicy(CompressionPolicy.of(CompressionType.LZ4));
    if (options.has("chunkSize")) {
      builder.batchingPolicy(BatchingPolicy.ofDisabled())
          .chunkingPolicy(ChunkingPolicy.builder().enabled(true).chunkSize(options.get("chunkSize").asInt()).build());
    }
    Producer<T> producer = builder.create();
    return new Sender(call -> {
      List<CompletableFuture<MessageId>> ids = new ArrayList<>();
      for (JsonNode value : call.get("values")) {
        var message = producer.async().newMessage().key(value.asText().split(":")[0])
            .value(format.wrap.apply(value.asText() + " ".repeat(call.path("padding").asInt())));
        if (call.has("transaction")) message.transaction((Transaction) made.get(call.get("transaction").asInt()));
        ids.add(message.send());
      }
      return CompletableFuture.allOf(ids.toArray(CompletableFuture[]::new))
          .thenApply(done -> ids.stream().map(id -> hex.formatHex(id.join().toByteArray())).toList());
    }, producer);
  }

  @SuppressWarnings("unchecked")
  static <T> Receiver receiver(JsonNode options, Format<T> format) throws Exception {
    String topic = options.get("topic").asText();
    Function<Object, String> text = value -> format.unwrap.apply((T) value).strip();
    switch (options.get("kind").asText()) {
      case "queue": {
        var builder = client.newQueueConsumer(format.schema).topic(topic).subscriptionName("s");
        if (options.path("deadLetter").asBoolean()) {
          builder.deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(1).build())
              .negativeAckRedeliveryBackoff(BackoffPolicy.exponential(Duration.ofMillis(100), Duration.ofSeconds(1)));
        }
        var consumer = builder.subscribe();
        return new Receiver(consumer::receive, text, consumer::acknowledge, consumer, new ArrayList<>());
      }
      case "stream": {
        var consumer = client.newStreamConsumer(format.schema).topic(topic).subscriptionName("s").subscribe();
        return new Receiver(consumer::receive, text, consumer::acknowledgeCumulative, consumer, new ArrayList<>());
      }
      default: {
        var start = options.has("start") ? Checkpoint.fromByteArray(hex.parseHex(options.get("start").asText())) : Checkpoint.earliest();
        var consumer = client.newCheckpointConsumer(format.schema).topic(topic).startPosition(start).create();
        return new Receiver(consumer::receive, text, id -> {}, consumer, new ArrayList<>());
      }
    }
  }

  static List<Map<String, String>> receive(Receiver receiver, int most) throws Exception {
    List<Map<String, String>> received = new ArrayList<>();
    while (received.size() < most) {
      Message<?> message = receiver.receive.within(Duration.ofMillis(received.isEmpty() ? 200 : 1));
      if (message == null) break;
      synchronized (receiver) { receiver.open.add(message.id()); }
      received.add(Map.of("value", receiver.text.apply(message.value()), "id", hex.formatHex(message.id().toByteArray())));
    }
    return received;
  }

  static void settle(Receiver receiver, Consumer<MessageId> how) {
    synchronized (receiver) {
      receiver.open.forEach(how);
      receiver.open.clear();
    }
  }
}
