import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.propagation.ContextPropagators;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.impl.tracing.OpenTelemetryProducerInterceptor;

/** The typed service with the Java client: Service URL TOPIC MODE FORMAT COUNT [FILE]. bench/README.md describes the work. */
public class Service {
  public static void main(String[] args) throws Exception {
    String topic = args[1], mode = args[2];
    Schema<Orders.Order> schema = args[3].equals("avro") ? Schema.AVRO(Orders.Order.class) : Schema.JSON(Orders.Order.class);
    int count = Integer.parseInt(args[4]);
    boolean byKey = mode.endsWith("by-key");
    boolean isTraced = mode.endsWith("traced");
    boolean isEncrypted = mode.contains("encrypted");
    ClientBuilder builder = PulsarClient.builder().serviceUrl(args[0]).tlsTrustCertsFilePath(mode.endsWith("tls") ? args[5] : null);
    if (isTraced) {
      // This SDK samples every span, and has no exporter.
      var propagators = ContextPropagators.create(W3CTraceContextPropagator.getInstance());
      builder.openTelemetry(OpenTelemetrySdk.builder().setPropagators(propagators).buildAndRegisterGlobal()).enableTracing(true);
    }
    try (PulsarClient client = builder.build()) {
      if (mode.equals("view")) {
        // With a short name, the view doesn't wait for the existing messages.
        var options = client.newTableView(schema).topic("persistent://public/default/" + topic);
        options.create().close();
        Orders.start();
        int size = options.create().size();
        if (size != count) throw new Exception("the view has " + size + " of " + count + " keys");
      } else if (mode.startsWith("produce")) {
        Orders.Order[] orders = new Orders.Order[10_000];
        Arrays.setAll(orders, Orders::order);
        var options = client.newProducer(schema).topic(topic).compressionType(byKey ? CompressionType.NONE : CompressionType.LZ4)
            .batcherBuilder(byKey ? BatcherBuilder.KEY_BASED : BatcherBuilder.DEFAULT);
        // In 4.2.4, enableTracing gives a producer no spans: its interceptor is eligible only after a call that needs it to be eligible.
        if (isTraced) options.intercept(new OpenTelemetryProducerInterceptor() {
          @Override public boolean eligible(Message message) { return true; }
        });
        if (isEncrypted) options.addEncryptionKey("shop").defaultCryptoKeyReader("file://" + args[5] + "/public.pem");
        var producer = options.create();
        Semaphore places = new Semaphore(1000);
        for (int round = 0; round < 2; round++) {
          Orders.start();
          for (int i = 0; i < count; i++) {
            places.acquire();
            Orders.Order o = orders[i % orders.length];
            producer.newMessage().value(o).key(o.customer).property("tenant", "north").property("source", "shop").sendAsync()
                .whenComplete((id, e) -> { if (e != null) System.exit(1); places.release(); });
          }
          places.acquire(1000);
          places.release(1000);
        }
      } else {
        var options = client.newConsumer(schema).topic(topic).subscriptionName("s" + ProcessHandle.current().pid())
            .subscriptionType(byKey ? SubscriptionType.Key_Shared : SubscriptionType.Shared)
            .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest);
        if (isEncrypted) options.defaultCryptoKeyReader("file://" + args[5] + "/private.pem");
        else options.deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(5).build());
        var consumer = options.subscribe();
        for (int i = 0; i < 2 * count; i++) {
          if (i == count) Orders.start();
          Message<Orders.Order> m = consumer.receive();
          if (!m.getValue().customer.equals(m.getKey()) || !m.getProperty("tenant").equals("north")) throw new Exception("wrong message");
          consumer.acknowledgeAsync(m);
        }
      }
      Orders.report(count);
    }
  }
}
