import io.opentelemetry.api.trace.propagation.W3CTraceContextPropagator;
import io.opentelemetry.context.propagation.ContextPropagators;
import io.opentelemetry.sdk.OpenTelemetrySdk;
import java.lang.management.ManagementFactory;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.impl.tracing.OpenTelemetryProducerInterceptor;

/** The typed service with the Java client: Service URL TOPIC MODE FORMAT COUNT [CA_FILE]. bench/README.md describes the work. */
public class Service {
  public static class Line { public double price; public long quantity; public String sku; }
  public static class Order { public String customer, id; public List<Line> lines; public boolean paid; public long time; public double total; }

  static long cpu, began;
  static long cpuNow() { return ((com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean()).getProcessCpuTime(); }
  static void start() { cpu = cpuNow(); began = System.nanoTime(); }
  static void report(int count) throws Exception {
    double rate = count * 1e9 / (System.nanoTime() - began), seconds = (cpuNow() - cpu) / 1e9;
    String peak = Files.readAllLines(Path.of("/proc/self/status")).stream().filter(l -> l.startsWith("VmHWM")).findFirst().get();
    System.out.printf(Locale.ROOT, "{\"msgs_per_s\":%.0f,\"cpu_s\":%.3f,\"peak_rss_mb\":%d}%n",
        rate, seconds, Long.parseLong(peak.replaceAll("\\D", "")) >> 10);
  }

  static Order order(int i) {
    Order o = new Order();
    o.customer = "customer-" + i; o.id = "order-00000000" + i; o.paid = i % 2 == 0; o.time = 1_700_000_000_000L + i; o.total = 56.25;
    o.lines = new ArrayList<>();
    for (int k = 0; k < 3; k++) { Line l = new Line(); l.price = 18.75; l.quantity = k + 1; l.sku = "sku-" + (i + k); o.lines.add(l); }
    return o;
  }

  public static void main(String[] args) throws Exception {
    String topic = args[1], mode = args[2];
    Schema<Order> schema = args[3].equals("avro") ? Schema.AVRO(Order.class) : Schema.JSON(Order.class);
    int count = Integer.parseInt(args[4]);
    boolean byKey = mode.endsWith("by-key");
    boolean isTraced = mode.endsWith("traced");
    ClientBuilder builder = PulsarClient.builder().serviceUrl(args[0]).tlsTrustCertsFilePath(args.length > 5 ? args[5] : null);
    if (isTraced) {
      // This SDK samples every span, and has no exporter.
      var propagators = ContextPropagators.create(W3CTraceContextPropagator.getInstance());
      builder.openTelemetry(OpenTelemetrySdk.builder().setPropagators(propagators).buildAndRegisterGlobal()).enableTracing(true);
    }
    try (PulsarClient client = builder.build()) {
      if (mode.startsWith("produce")) {
        Order[] orders = new Order[10_000];
        Arrays.setAll(orders, Service::order);
        var options = client.newProducer(schema).topic(topic).compressionType(CompressionType.LZ4)
            .batcherBuilder(byKey ? BatcherBuilder.KEY_BASED : BatcherBuilder.DEFAULT);
        // In 4.2.4, enableTracing gives a producer no spans: its interceptor is eligible only after a call that needs it to be eligible.
        if (isTraced) options.intercept(new OpenTelemetryProducerInterceptor() {
          @Override public boolean eligible(Message message) { return true; }
        });
        var producer = options.create();
        Semaphore places = new Semaphore(1000);
        for (int round = 0; round < 2; round++) {
          start();
          for (int i = 0; i < count; i++) {
            places.acquire();
            Order o = orders[i % orders.length];
            producer.newMessage().value(o).key(o.customer).property("tenant", "north").property("source", "shop").sendAsync()
                .whenComplete((id, e) -> { if (e != null) System.exit(1); places.release(); });
          }
          places.acquire(1000);
          places.release(1000);
        }
      } else {
        var consumer = client.newConsumer(schema).topic(topic).subscriptionName("s" + ProcessHandle.current().pid())
            .subscriptionType(byKey ? SubscriptionType.Key_Shared : SubscriptionType.Shared)
            .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
            .deadLetterPolicy(DeadLetterPolicy.builder().maxRedeliverCount(5).build()).subscribe();
        for (int i = 0; i < 2 * count; i++) {
          if (i == count) start();
          Message<Order> m = consumer.receive();
          if (!m.getValue().customer.equals(m.getKey()) || !m.getProperty("tenant").equals("north")) throw new Exception("wrong message");
          consumer.acknowledgeAsync(m);
        }
      }
      report(count);
    }
  }
}
