import com.fasterxml.jackson.annotation.JsonProperty;
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.lang.management.ManagementFactory;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.LocalTime;
import java.util.ArrayList;
import java.util.Date;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.apache.avro.reflect.AvroSchema;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.api.schema.GenericObject;
import org.apache.pulsar.client.api.schema.SchemaDefinition;
import org.apache.pulsar.common.schema.KeyValue;
import org.apache.pulsar.common.schema.KeyValueEncodingType;
import org.apache.pulsar.common.schema.SchemaInfo;
import org.apache.pulsar.common.schema.SchemaType;
import org.apache.pulsar.shade.org.apache.avro.generic.GenericDatumReader;
import org.apache.pulsar.shade.org.apache.avro.generic.GenericDatumWriter;
import org.apache.pulsar.shade.org.apache.avro.io.DecoderFactory;
import org.apache.pulsar.shade.org.apache.avro.io.EncoderFactory;
import org.apache.pulsar.shade.org.apache.pulsar.client.impl.schema.StringSchema;
import org.apache.pulsar.shade.org.apache.pulsar.client.schema.AvroTrustedClasses;

/**
 * The Java client with Avro, Protobuf and key/value schemas. Its argument is the service URL. Each line of its input
 * is `ID COMMAND KIND ...`, runs in a thread of its own, and is answered by `ID ok|error ...`. Tabs separate fields.
 *
 * <pre>
 * definition KIND                     the schema's data
 * send KIND TOPIC BATCHED VALUE...    sends with LZ4
 * read KIND TOPIC COUNT               the first values of the topic; generic records and times as text
 * roll KIND TOPIC COUNT               sends generated sales of the version v1, v2 or v3
 * sales KIND TOPIC COUNT              reads sales, and gives their fields as text
 * speed KIND VALUE...                 encodings and decodings in a second of CPU time
 * make KIND TOPIC OBJECT...           sends objects, given as "field=text field=text" without their nulls
 * show KIND TOPIC COUNT               reads objects, and gives them in the same form
 * put DEFINITION TOPIC JSON...        sends values of an Avro definition, given in Avro's JSON encoding
 * get DEFINITION TOPIC COUNT          reads values by their writers' definitions, and gives them in that encoding
 * </pre>
 *
 * The kinds "avro:CLASS", "jsr310:CLASS" and "json:CLASS" stand for a class of this file. "pair:KIND" has text as its key.
 * A value is "null", or its bytes in hex under the kind's own schema; a pair's bytes are the inline ones.
 */
@SuppressWarnings({"rawtypes", "unchecked"})
public final class Golden {
    public enum Color { RED, GREEN }
    public static class Point { public int x; public int y; }
    public static class Key { public String tenant; public int shard; }
    public static class Tagged { public List<String> tags; }
    public static class Instants { public Instant at; public LocalDate day; public LocalTime time; }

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
        public Color color;
        public byte[] raw;
        public float ratio;
        public Long big;
    }

    public static class Paint {
        public enum Color { RED, BLUE, GREEN }
        public Color color;
    }

    public static class Sale1 { public int gross; public long net; public String note; public String writer; }
    public static class Sale2 { public Integer discount; public int gross; public long net; public String note; public String writer; }
    public static class Sale3 { public Instant at; public Integer discount; public int gross; public long net; public String writer; }

    public static class Trade {
        public String id, account, symbol;
        public double price, fee;
        public long time, quantity;
        public int venue;
        public boolean buy;
        public List<String> tags;
    }

    public static class Ratio { public float x; }
    public static class Stamp { public long x; }
    public static class Local { public LocalDateTime x; }
    public static class Legacy { public Date x; }

    public static class Moment { public Instant x; }
    public static class Blank { }
    public static class Moments { public Instant x; public Instant y; }
    public static class Counter { public Long x; }
    public static class Text { public String x; }
    public static class Tiny { public byte x; public String y; }
    public static class Small { public short x; public String y; }
    public static class SmallMoment { public short x; public Instant y; }
    public static class Sum { public int a; public int b; }
    public static class Account {
        @JsonProperty("total_cents") public long totalCents;
        private boolean isActive;
        public boolean isActive() { return isActive; }
        public void setActive(boolean active) { isActive = active; state = active ? "open" : "closed"; }
        public String state;
    }
    public static class Letter { public char x; public String y; }
    public static class Reference { public UUID x; }
    public static class Amount { public BigDecimal x; }
    public static class Huge { public BigInteger x; }

    public static class Price {
        @AvroSchema("[\"null\",{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"precision\":10,\"scale\":2}]")
        public BigDecimal x;
    }

    public static class Millis {
        @AvroSchema("[\"null\",{\"type\":\"long\",\"logicalType\":\"timestamp-millis\"}]")
        public Long x;
    }

    public static class Payment {
        public long id;
        public BigDecimal amount;
        public Instant at;
        public LocalDate day;
        public LocalDateTime local;
        public LocalTime time;
        public UUID ref;
        public Color color;
        public String note;
        public Integer tries;
    }

    private static final HexFormat HEX = HexFormat.of();
    private static final Map<String, Class<?>> SALES = Map.of("v1", Sale1.class, "v2", Sale2.class, "v3", Sale3.class);
    private static volatile Object sink;

    private static Schema schemaOf(String kind) throws Exception {
        String[] words = kind.split(":", 2);
        if (words[0].equals("pair")) return Schema.KeyValue(Schema.STRING, schemaOf(words[1]), KeyValueEncodingType.INLINE);
        if (words.length == 2) {
            var definition = SchemaDefinition.builder().withPojo(Class.forName("Golden$" + words[1]))
                    .withJSR310ConversionEnabled(words[0].equals("jsr310")).build();
            return words[0].equals("json") ? Schema.JSON(definition) : Schema.AVRO(definition);
        }
        var encoding = kind.endsWith("separated") ? KeyValueEncodingType.SEPARATED : KeyValueEncodingType.INLINE;
        return switch (kind) {
            case "auto" -> Schema.AUTO_CONSUME();
            case "latin1" -> new StringSchema(StandardCharsets.ISO_8859_1);
            case "order" -> Schema.AVRO(Order.class);
            case "paint" -> Schema.AVRO(Paint.class);
            case "tagged-avro" -> Schema.AVRO(Tagged.class);
            case "tagged-json" -> Schema.JSON(Tagged.class);
            case "trade-avro" -> Schema.AVRO(Trade.class);
            case "trade-json" -> Schema.JSON(Trade.class);
            case "instants" -> Schema.AVRO(Instants.class);
            case "instants-jsr310" -> Schema.AVRO(
                    SchemaDefinition.builder().withPojo(Instants.class).withJSR310ConversionEnabled(true).build());
            case "payment-avro" -> Schema.AVRO(Payment.class);
            case "payment-json" -> Schema.JSON(Payment.class);
            case "ratio" -> Schema.AVRO(Ratio.class);
            case "stamp" -> Schema.AVRO(Stamp.class);
            case "local" -> Schema.AVRO(Local.class);
            case "legacy-json" -> Schema.JSON(Legacy.class);
            case "protobuf-all" -> Schema.PROTOBUF(shop.All.class);
            case "protobuf-event" -> Schema.PROTOBUF(audit.Events.Event.class);
            case "native-order" -> Schema.PROTOBUF_NATIVE(shop.Order.class);
            case "native-event" -> Schema.PROTOBUF_NATIVE(audit.Events.Event.class);
            case "pair-inline", "pair-separated" -> Schema.KeyValue(Schema.STRING, Schema.INT32, encoding);
            case "records-inline", "records-separated" ->
                    Schema.KeyValue(Schema.AVRO(Key.class), Schema.AVRO(Point.class), encoding);
            default -> Schema.AVRO(SALES.get(kind));
        };
    }

    private static Object saleOf(String kind, int n) throws Exception {
        var values = Map.of("gross", n, "net", -1_000_003L * n, "note", "n" + n, "writer", "java-" + kind,
                "discount", n % 50, "at", Instant.ofEpochMilli(1_700_000_000_000L + n));
        Object sale = SALES.get(kind).getConstructor().newInstance();
        for (var field : sale.getClass().getFields()) field.set(sale, values.get(field.getName()));
        return sale;
    }

    private static String saleText(Object sale) throws Exception {
        var fields = new java.util.TreeMap<String, String>();
        for (var field : sale.getClass().getFields()) {
            Object value = field.get(sale);
            fields.put(field.getName(), String.valueOf(value instanceof Instant at ? at.toEpochMilli() : value));
        }
        return String.join(" ", fields.values());
    }

    private static Object objectOf(String kind, String text) throws Exception {
        String name = Character.toUpperCase(kind.charAt(0)) + kind.substring(1).split("-")[0];
        Object object = Class.forName("Golden$" + name).getConstructor().newInstance();
        for (String pair : text.split(" ")) {
            var field = object.getClass().getField(pair.split("=")[0]);
            String value = pair.split("=")[1];
            field.set(object, switch (field.getType().getSimpleName()) {
                case "long" -> Long.valueOf(value);
                case "float" -> Float.valueOf(value);
                case "Integer" -> Integer.valueOf(value);
                case "BigDecimal" -> new BigDecimal(value);
                case "UUID" -> UUID.fromString(value);
                case "Color" -> Color.valueOf(value);
                case "Date" -> Date.from(Instant.parse(value));
                case "String" -> value;
                default -> field.getType().getMethod("parse", CharSequence.class).invoke(null, value);
            });
        }
        return object;
    }

    private static String textOf(Object object) throws Exception {
        if (object instanceof GenericObject generic) return textOf(generic.getNativeObject());
        if (object instanceof KeyValue pair) return textOf(pair.getKey()) + " " + textOf(pair.getValue());
        if (object == null || object.getClass().getEnclosingClass() != Golden.class) return oneLine(object);
        List<String> pairs = new ArrayList<>();
        for (var field : object.getClass().getFields()) {
            Object value = field.get(object);
            if (value != null) pairs.add(field.getName() + "=" + (value instanceof Date date ? date.toInstant() : value));
        }
        return String.join(" ", pairs);
    }

    private static List<String> runGeneric(PulsarClient client, String command, String definition, List<String> args)
            throws Exception {
        var avro = new org.apache.pulsar.shade.org.apache.avro.Schema.Parser().parse(definition);
        var writer = new GenericDatumWriter<Object>(avro);
        List<String> answer = new ArrayList<>();
        if (command.equals("put")) {
            var info = SchemaInfo.builder().name("").type(SchemaType.AVRO).schema(definition.getBytes("UTF-8")).build();
            try (var producer = client.newProducer(Schema.AUTO_PRODUCE_BYTES(Schema.generic(info))).topic(args.get(0)).create()) {
                for (String json : args.subList(1, args.size())) {
                    var bytes = new ByteArrayOutputStream();
                    writer.write(new GenericDatumReader<>(avro).read(null, DecoderFactory.get().jsonDecoder(avro, json)),
                            EncoderFactory.get().directBinaryEncoder(bytes, null));
                    producer.sendAsync(bytes.toByteArray());
                }
                producer.flush();
            }
            return answer;
        }
        try (var reader = client.newReader(Schema.AUTO_CONSUME()).topic(args.get(0)).startMessageId(MessageId.earliest).create()) {
            while (answer.size() < Integer.parseInt(args.get(1))) {
                var message = Objects.requireNonNull(reader.readNext(60, TimeUnit.SECONDS), "no message");
                var json = new ByteArrayOutputStream();
                var encoder = EncoderFactory.get().jsonEncoder(avro, json);
                writer.write(message.getValue().getNativeObject(), encoder);
                encoder.flush();
                answer.add(json.toString("UTF-8"));
            }
        }
        return answer;
    }

    /** The best of several rounds. */
    private static <A> String rateOf(List<A> inputs, Function<A, Object> step) {
        var threads = ManagementFactory.getThreadMXBean();
        long best = Long.MAX_VALUE;
        for (int round = 0; round < 15; round++) {
            long start = threads.getCurrentThreadCpuTime();
            for (int i = 0; i < 100_000; i++) sink = step.apply(inputs.get(i % inputs.size()));
            best = Math.min(best, threads.getCurrentThreadCpuTime() - start);
        }
        return String.valueOf(1e14 / best);
    }

    private static List<String> run(PulsarClient client, String command, String kind, List<String> args) throws Exception {
        if (command.equals("put") || command.equals("get")) return runGeneric(client, command, kind, args);
        Schema<Object> schema = schemaOf(kind);
        Schema<Object> inline = schemaOf(kind.replace("separated", "inline"));
        List<String> answer = new ArrayList<>();
        switch (command) {
            case "definition" -> answer.add(new String(schema.getSchemaInfo().getSchema()));
            case "speed" -> {
                List<byte[]> payloads = args.stream().map(HEX::parseHex).toList();
                List<Object> values = payloads.stream().map(schema::decode).toList();
                answer.addAll(List.of(rateOf(values, schema::encode), rateOf(payloads, schema::decode)));
            }
            case "make" -> {
                try (var producer = client.newProducer(schema).topic(args.get(0)).create()) {
                    for (String text : args.subList(1, args.size())) producer.send(objectOf(kind, text));
                }
            }
            case "send", "roll" -> {
                List<Object> values = new ArrayList<>();
                if (command.equals("roll")) for (int n = 0; n < Integer.parseInt(args.get(1)); n++) values.add(saleOf(kind, n));
                for (String hex : args.subList(2, args.size())) values.add(hex.equals("null") ? null : inline.decode(HEX.parseHex(hex)));
                try (var producer = client.newProducer(schema).topic(args.get(0)).compressionType(CompressionType.LZ4)
                        .enableBatching(!args.get(1).equals("false")).batchingMaxMessages(100)
                        .batchingMaxPublishDelay(1, TimeUnit.SECONDS).blockIfQueueFull(true).create()) {
                    var receipts = values.stream().map(producer::sendAsync).toArray(CompletableFuture[]::new);
                    producer.flush();
                    CompletableFuture.allOf(receipts).get();
                }
            }
            default -> {
                try (var consumer = client.newConsumer(schema).topic(args.get(0)).subscriptionName("java-" + kind.replace(':', '-'))
                        .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest).subscribe()) {
                    while (answer.size() < Integer.parseInt(args.get(1))) {
                        Object value = Objects.requireNonNull(consumer.receive(60, TimeUnit.SECONDS), "no message").getValue();
                        if (value == null) answer.add("null");
                        else if (command.equals("show")) answer.add(textOf(value));
                        else if (value instanceof Instants instants) answer.add(instants.at.toString());
                        else if (value instanceof GenericObject generic) answer.add(oneLine(generic.getNativeObject()));
                        else answer.add(command.equals("sales") ? saleText(value) : HEX.formatHex(inline.encode(value)));
                    }
                }
            }
        }
        return answer;
    }

    private static String oneLine(Object value) {
        return String.valueOf(value).replaceAll("\\s+", " ").trim();
    }

    public static void main(String[] args) throws Exception {
        // Schema.PROTOBUF trusts only the class that it is given, and refuses the messages in its fields.
        AvroTrustedClasses.trustPackages("audit", "common", "shop", "com.google.protobuf");
        var client = PulsarClient.builder().serviceUrl(args[0]).build();
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> new Thread(() -> {
            List<String> fields = List.of(line.split("\t", -1));
            try {
                var answer = run(client, fields.get(1), fields.get(2), fields.subList(3, fields.size()));
                System.out.println(fields.get(0) + "\tok\t" + String.join("\t", answer));
            } catch (Throwable failure) {
                System.out.println(fields.get(0) + "\terror\t" + oneLine(failure));
            }
        }).start());
        System.exit(0);
    }
}
