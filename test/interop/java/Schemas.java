import java.sql.Time;
import java.sql.Timestamp;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.Arrays;
import java.util.Date;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;

/**
 * The Java client's schemas on a command line, for interop tests. Lines are `TYPE TAB HEX TAB TEXT`.
 *
 * <pre>
 * produce URL PREFIX          sends the values below, those of a type to the topic PREFIX-TYPE; prints them, with bytes
 * consume URL PREFIX COUNT    reads COUNT messages from each of these topics, with the schema; prints them
 * definition                  prints the definition that Schema.JSON registers for the class Order
 * </pre>
 *
 * A TYPE as the last argument limits produce and consume to that type.
 *
 * As text, dates are milliseconds and an instant nanoseconds since 1970, floating point numbers what JavaScript reads,
 * an Order its fields in the order of the class, separated by '|'.
 */
public final class Schemas {
    public static class Point {
        public int x;
        public int y;
    }

    public static class Order {
        public String id;
        public double total;
        public long count;
        public int small;
        public boolean paid;
        public Integer maybe;
        public List<String> tags;
        public Map<String, Double> prices;
        public Point at;
    }

    private record Kind<T>(Schema<T> schema, List<T> values, Function<T, String> text) {}

    private static String hex(byte[] bytes) {
        return HexFormat.of().formatHex(bytes);
    }

    private static String orderText(Order o) {
        return String.join("|", o.id, "" + o.total, "" + o.count, "" + o.small, "" + o.paid, "" + o.maybe, "" + o.tags,
                "" + o.prices, o.at == null ? "null" : o.at.x + "," + o.at.y);
    }

    private static Order order(String id, Integer maybe, double total) {
        Order order = new Order();
        order.id = id;
        order.total = total;
        order.count = 1L << 40;
        order.small = -7;
        order.paid = true;
        order.maybe = maybe;
        order.tags = List.of("a", "ü");
        order.prices = Map.of("eur", -total);
        order.at = new Point();
        order.at.x = 3;
        order.at.y = -4;
        return order;
    }

    private static final Map<String, Kind<?>> KINDS = new LinkedHashMap<>();

    static {
        KINDS.put("BYTES", new Kind<>(Schema.BYTES, List.of(new byte[] {0, 1, -1}, new byte[0]), Schemas::hex));
        KINDS.put("STRING", new Kind<>(Schema.STRING, List.of("", "hello", "ünï €😀"), Function.identity()));
        KINDS.put("INT8", new Kind<>(Schema.INT8, List.of(Byte.MIN_VALUE, (byte) -1, (byte) 5, Byte.MAX_VALUE),
                String::valueOf));
        KINDS.put("INT16", new Kind<>(Schema.INT16, List.of(Short.MIN_VALUE, (short) -2, (short) 258, Short.MAX_VALUE),
                String::valueOf));
        KINDS.put("INT32", new Kind<>(Schema.INT32, List.of(Integer.MIN_VALUE, -3, 66051, Integer.MAX_VALUE),
                String::valueOf));
        KINDS.put("INT64", new Kind<>(Schema.INT64, List.of(Long.MIN_VALUE, -4L, 1L << 53, Long.MAX_VALUE),
                String::valueOf));
        KINDS.put("FLOAT", new Kind<>(Schema.FLOAT, List.of(0.0f, -1.5f, 3.4028235e38f, Float.NaN), String::valueOf));
        KINDS.put("DOUBLE", new Kind<>(Schema.DOUBLE, List.of(0.1, -1.5e300, Double.POSITIVE_INFINITY),
                String::valueOf));
        KINDS.put("BOOLEAN", new Kind<>(Schema.BOOL, List.of(true, false), String::valueOf));
        KINDS.put("DATE", new Kind<>(Schema.DATE, List.of(new Date(0), new Date(1_700_000_000_123L), new Date(-1)),
                d -> "" + d.getTime()));
        KINDS.put("TIME", new Kind<>(Schema.TIME, List.of(new Time(0), new Time(36_930_500)), t -> "" + t.getTime()));
        KINDS.put("TIMESTAMP", new Kind<>(Schema.TIMESTAMP, List.of(new Timestamp(1_700_000_000_123L)),
                t -> "" + t.getTime()));
        KINDS.put("INSTANT", new Kind<>(Schema.INSTANT,
                List.of(Instant.EPOCH, Instant.ofEpochSecond(1_700_000_000L, 123_456_789), Instant.ofEpochSecond(-1, 1)),
                i -> "" + java.math.BigInteger.valueOf(i.getEpochSecond())
                        .multiply(java.math.BigInteger.valueOf(1_000_000_000))
                        .add(java.math.BigInteger.valueOf(i.getNano()))));
        KINDS.put("LOCAL_DATE", new Kind<>(Schema.LOCAL_DATE,
                List.of(LocalDate.of(1970, 1, 1), LocalDate.of(2024, 2, 29), LocalDate.of(-1, 12, 31),
                        LocalDate.of(12345, 6, 7)), String::valueOf));
        KINDS.put("LOCAL_TIME", new Kind<>(Schema.LOCAL_TIME,
                List.of(LocalTime.of(0, 0, 1), LocalTime.of(10, 15, 30, 123_456_789),
                        LocalTime.of(23, 59, 59, 500_000_000)), String::valueOf));
        KINDS.put("LOCAL_DATE_TIME", new Kind<>(Schema.LOCAL_DATE_TIME,
                List.of(LocalDateTime.of(2024, 2, 29, 10, 15, 30, 1_000), LocalDateTime.of(1969, 12, 31, 23, 59, 59)),
                String::valueOf));
        KINDS.put("JSON", new Kind<>(Schema.JSON(Order.class), Arrays.asList(order("first", 9, 12.5),
                order("second", null, Double.POSITIVE_INFINITY), order("third", null, Double.NaN)),
                Schemas::orderText));
    }

    public static void main(String[] args) {
        int code = 1;
        try {
            run(args);
            code = 0;
        } catch (Throwable e) {
            e.printStackTrace();
        }
        System.out.flush();
        Runtime.getRuntime().halt(code);
    }

    private static void run(String[] args) throws Exception {
        if (args[0].equals("definition")) {
            System.out.println(new String(Schema.JSON(Order.class).getSchemaInfo().getSchema()));
            return;
        }
        PulsarClient client = PulsarClient.builder().serviceUrl(args[1]).operationTimeout(15, TimeUnit.SECONDS).build();
        for (Map.Entry<String, Kind<?>> kind : KINDS.entrySet()) {
            String last = args[args.length - 1];
            if (KINDS.containsKey(last) && !last.equals(kind.getKey())) {
                continue;
            }
            String topic = args[2] + "-" + kind.getKey();
            if (args[0].equals("produce")) {
                produce(client, topic, kind.getKey(), kind.getValue());
            } else {
                consume(client, topic, kind.getKey(), kind.getValue(), Integer.parseInt(args[3]));
            }
        }
    }

    private static <T> void produce(PulsarClient client, String topic, String name, Kind<T> kind) throws Exception {
        try (Producer<T> producer = client.newProducer(kind.schema()).topic(topic).create()) {
            for (T value : kind.values()) {
                producer.send(value);
                print(name, kind.schema().encode(value), kind.text().apply(value));
            }
        }
    }

    private static <T> void consume(PulsarClient client, String topic, String name, Kind<T> kind, int count)
            throws Exception {
        try (Consumer<T> consumer = client.newConsumer(kind.schema())
                .topic(topic)
                .subscriptionName("java")
                .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
                .subscribe()) {
            for (int i = 0; i < count; i++) {
                Message<T> message = consumer.receive(15, TimeUnit.SECONDS);
                if (message == null) {
                    throw new IllegalStateException("no message of " + name + " for 15 s, after " + i);
                }
                print(name, message.getData(), kind.text().apply(message.getValue()));
                consumer.acknowledge(message);
            }
        }
    }

    private static void print(String name, byte[] bytes, String text) {
        byte[] line = (name + "\t" + hex(bytes) + "\t" + text + "\n").getBytes(java.nio.charset.StandardCharsets.UTF_8);
        System.out.write(line, 0, line.length);
    }
}
