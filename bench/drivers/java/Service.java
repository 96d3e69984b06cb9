import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.Context;
import io.opentelemetry.context.propagation.ContextPropagators;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import io.opentelemetry.sdk.trace.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.LongAdder;
import org.apache.pulsar.client.api.*;

/** The typed service with the Java client: Service URL TOPIC MODE FORMAT COUNT [FILE]. bench/README.md describes the work. */
public class Service {
  /** A client that makes no spans would look fast, so they are counted. */
  static class EndedSpans extends LongAdder implements SpanProcessor {
    public boolean isStartRequired() { return false; }
    public void onStart(Context parent, ReadWriteSpan span) {}
    public boolean isEndRequired() { return true; }
    public void onEnd(ReadableSpan span) { increment(); }
  }

  public static void main(String[] args) throws Exception {
    String topic = args[1], mode = args[2];
    Schema<Orders.Order> schema = args[3].equals("avro") ? Schema.AVRO(Orders.Order.class) : Schema.JSON(Orders.Order.class);
    int count = Integer.parseInt(args[4]);
    boolean byKey = mode.endsWith("by-key");
    boolean isTraced = mode.endsWith("traced");
    boolean isEncrypted = mode.contains("encrypted");
    ClientBuilder builder = PulsarClient.builder().serviceUrl(args[0]).tlsTrustCertsFilePath(mode.endsWith("tls") ? args[5] : null);
    var spans = new EndedSpans();
    if (isTraced) {
      // This SDK samples every span, and has no exporter.
      var propagators = ContextPropagators.create(W3CTraceContextPropagator.getInstance());
      var sdk = OpenTelemetrySdk.builder().setTracerProvider(SdkTracerProvider.builder().addSpanProcessor(spans).build());
      builder.openTelemetry(sdk.setPropagators(propagators).buildAndRegisterGlobal()).enableTracing(true);
    }
    try (PulsarClient client = builder.build()) {
      if (mode.equals("view")) {
        // With a short name, the view doesn't wait for the existing messages.
        var options = client.newTableView(schema).topic("persistent://public/default/" + topic);
        for (boolean isDone = false; !isDone;) {
          Blocks.start();
          try (var view = options.create()) {
            if (view.size() != count) throw new Exception("the view has " + view.size() + " of " + count + " keys");
            isDone = Blocks.report(count);
          }
        }
      } else if (mode.startsWith("produce")) {
        Orders.Order[] orders = new Orders.Order[10_000];
        Arrays.setAll(orders, Orders::order);
        var options = client.newProducer(schema).topic(topic).compressionType(byKey ? CompressionType.NONE : CompressionType.LZ4)
            .batcherBuilder(byKey ? BatcherBuilder.KEY_BASED : BatcherBuilder.DEFAULT);
        if (isEncrypted) options.addEncryptionKey("shop").defaultCryptoKeyReader("file://" + args[5] + "/public.pem");
        var producer = options.create();
        Semaphore places = new Semaphore(1000);
        do {
          Blocks.start();
          for (int i = 0; i < count; i++) {
            places.acquire();
            Orders.Order o = orders[i % orders.length];
            producer.newMessage().value(o).key(o.customer).property("tenant", "north").property("source", "shop").sendAsync()
                .whenComplete((id, e) -> { if (e != null) System.exit(1); places.release(); });
          }
          places.acquire(1000);
          places.release(1000);
          if (isTraced) checkSpans(spans, count);
        } while (!Blocks.report(count));
      } else {
        var options = client.newConsumer(schema).topic(topic)
            .subscriptionType(byKey ? SubscriptionType.Key_Shared : SubscriptionType.Shared)
            .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest);
        if (isEncrypted) options.defaultCryptoKeyReader("file://" + args[5] + "/private.pem");
        else options.deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(5).build());
        // Each block reads the backlog as the other clients do, and measures its second half.
        for (boolean isDone = false; !isDone;) {
          try (var consumer = options.subscriptionName(UUID.randomUUID().toString()).subscribe()) {
            handle(consumer, count);
            Blocks.start();
            handle(consumer, count);
            if (isTraced) checkSpans(spans, count);
            isDone = Blocks.report(count);
          }
        }
      }
    }
  }

  static void handle(Consumer<Orders.Order> consumer, int count) throws Exception {
    for (int i = 0; i < count; i++) {
      Message<Orders.Order> m = consumer.receive();
      if (!m.getValue().customer.equals(m.getKey()) || !m.getProperty("tenant").equals("north")) throw new Exception("wrong message");
      consumer.acknowledgeAsync(m);
    }
  }

  /** The spans of the last messages may still be open. */
  static void checkSpans(EndedSpans spans, int count) throws Exception {
    long ended = spans.sumThenReset();
    if (ended < count * 0.9) throw new Exception(ended + " spans for " + count + " messages");
  }
}
