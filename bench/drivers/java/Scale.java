import com.sun.net.httpserver.HttpServer;
import java.lang.management.ManagementFactory;
import java.net.InetSocketAddress;
import java.util.*;
import java.util.concurrent.*;
import java.util.function.IntFunction;
import java.util.stream.*;
import org.apache.pulsar.client.api.*;

/** The scenarios of scale.ts with the Java client: Scale URL METRICS SCENARIO SIZE. It ignores METRICS. */
public class Scale {
  public static class Line { public double price; public long quantity; public String sku; }
  public static class Order { public String customer, id, note; public List<Line> lines; public double sentAt; }

  static final Schema<Order> JSON = Schema.JSON(Order.class);
  static final String NOTE = "n".repeat(800), UNIQUE = "j" + System.nanoTime();
  static final int SENDS = 40_000;
  static final Order[] ORDERS = IntStream.range(0, 10_000).mapToObj(Scale::order).toArray(Order[]::new);
  static PulsarClient client;
  static double sinceCpu, sinceWall = now();

  static double now() { return System.nanoTime() / 1e6; }

  /** `figures` are names and values in turn. */
  static void phase(String name, Object... figures) throws Exception {
    double cpu = ((com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean()).getProcessCpuTime() / 1e6;
    var line = new StringBuilder("{\"phase\":\"" + name + "\",\"cpuMs\":" + (cpu - sinceCpu) + ",\"wallMs\":" + (now() - sinceWall));
    for (int i = 0; i < figures.length; i += 2) line.append(",\"" + figures[i] + "\":" + figures[i + 1]);
    sinceCpu = cpu;
    sinceWall = now();
    System.out.println(line + "}");
    System.in.read();
  }

  static void ask(String action) throws Exception { phase("", "action", "\"" + action + "\""); }

  /** The heap and the used part of Netty's direct memory in kB, after forced collections. */
  static long live() throws Exception {
    for (int i = 0; i < 2; i++) { System.gc(); Thread.sleep(30); }
    return (ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed()
        + org.apache.pulsar.shade.io.netty.buffer.PooledByteBufAllocator.DEFAULT.pinnedDirectMemory()) / 1000;
  }

  static <A> A opened(String name, Callable<A> open) throws Exception {
    long before = live();
    phase("");
    A result = open.call();
    phase(name);
    phase(name + "Heap", "kb", live() - before);
    return result;
  }

  static void serveHttp() throws Exception {
    System.setProperty("sun.net.httpserver.nodelay", "true");
    var server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.createContext("/", e -> { e.sendResponseHeaders(200, 2); e.getResponseBody().write("ok".getBytes()); e.close(); });
    server.start();
    ask("probe " + server.getAddress().getPort());
    Thread.sleep(1000);
    ask("probe " + server.getAddress().getPort());
  }

  static Order order(int i) {
    Order o = new Order();
    o.customer = "customer-" + i; o.id = "order-" + i; o.note = NOTE; o.lines = new ArrayList<>();
    for (int k = 0; k < 3; k++) { Line l = new Line(); l.price = 18.75; l.quantity = k + 1; l.sku = "sku-" + k; o.lines.add(l); }
    return o;
  }

  static void repeat(int count, int width, IntFunction<CompletableFuture<?>> each) {
    Semaphore places = new Semaphore(width);
    for (int i = 0; i < count; i++) {
      places.acquireUninterruptibly();
      each.apply(i).whenComplete((value, error) -> { if (error != null) { error.printStackTrace(); System.exit(1); } places.release(); });
    }
    places.acquireUninterruptibly(width);
  }

  static <A> List<A> join(Stream<CompletableFuture<A>> futures) { return futures.toList().stream().map(CompletableFuture::join).toList(); }

  static <A> void handle(Consumer<A> consumer, int count) throws Exception {
    for (int i = 0; i < count; i++) { Message<A> m = consumer.receive(); m.getValue(); consumer.acknowledgeAsync(m); }
  }

  static <A> ConsumerBuilder<A> subscribe(Schema<A> schema, String topic) {
    return client.newConsumer(schema).topic(topic).subscriptionName(UNIQUE).subscriptionType(SubscriptionType.Shared)
        .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest);
  }

  static ProducerBuilder<Order> produce(String topic) { return client.newProducer(JSON).topic(topic); }

  public static void main(String[] args) throws Exception {
    client = PulsarClient.builder().serviceUrl(args[0]).operationTimeout(5, TimeUnit.MINUTES).build();
    try (var consumer = subscribe(JSON, "warm-" + UNIQUE).subscribe(); var producer = produce("warm-" + UNIQUE).create()) {
      repeat(200, 200, i -> producer.sendAsync(ORDERS[i]));
      handle(consumer, 200);
    }
    run(args[2], Integer.parseInt(args[3]));
    System.exit(0);
  }

  static void run(String scenario, int n) throws Exception {
    switch (scenario) {
      case "producers" -> {
        var producers = opened("open", () -> join(IntStream.range(0, n).mapToObj(i -> produce("public/t" + n + "/t-" + i).createAsync())));
        for (String name : List.of("", "send")) {
          repeat(SENDS, 1000, i -> { Order o = ORDERS[i % ORDERS.length]; return producers.get(i % n).newMessage().value(o).key(o.customer).sendAsync(); });
          phase(name, "count", SENDS);
        }
        live();
        Thread.sleep(1000);
        phase("");
        Thread.sleep(3000);
        phase("idle");
        join(producers.stream().map(Producer::closeAsync));
        phase("close");
      }
      case "partitions" -> {
        String topic = "public/p" + n + "/t";
        var producer = opened("producer", () -> produce(topic).create());
        var consumer = opened("consumer", () -> subscribe(JSON, topic).subscriptionName("idle")
            .subscriptionInitialPosition(SubscriptionInitialPosition.Latest).subscribe());
        ask("cut");
        do Thread.sleep(250); while (!producer.isConnected() || !consumer.isConnected());
        phase("reconnect");
        join(Stream.of(producer.closeAsync(), consumer.closeAsync()));
        phase("close");
      }
      case "view" -> {
        serveHttp();
        // With a short name, the view doesn't wait for the existing messages.
        client.newTableView(JSON).topic("persistent://public/default/keys" + n).create();
        phase("work");
      }
      case "large" -> {
        byte[] random = new byte[12_500_000];
        new Random().nextBytes(random);
        byte[] payload = HexFormat.of().formatHex(random).getBytes();
        var producer = client.newProducer().topic(UNIQUE).enableBatching(false).enableChunking(true).blockIfQueueFull(true)
            .compressionType(CompressionType.ZSTD).create();
        var consumer = subscribe(Schema.BYTES, UNIQUE).subscriptionType(SubscriptionType.Exclusive).subscribe();
        serveHttp();
        new Thread(() -> repeat(n, 1, i -> producer.sendAsync(payload))).start();
        handle(consumer, n);
        phase("work");
      }
      case "distance" -> {
        var producer = produce(UNIQUE).create();
        for (String name : List.of("", "send")) {
          repeat(SENDS, n, i -> producer.sendAsync(ORDERS[i % ORDERS.length]));
          phase(name, "count", SENDS);
        }
      }
      case "highest" -> {
        var consumer = subscribe(JSON, UNIQUE).subscribe();
        var producer = produce(UNIQUE).create();
        for (String name : List.of("", "send")) {
          new Thread(() -> repeat(n, 1000, i -> producer.sendAsync(order(i)))).start();
          handle(consumer, n);
          phase(name, "count", n);
        }
      }
      default -> throw new IllegalArgumentException("only scale.ts has " + scenario);
    }
  }
}
