import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.ClientBuilder;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.CryptoKeyReader;
import org.apache.pulsar.client.api.EncryptionKeyInfo;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.MessageIdAdv;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.ProducerBuilder;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Reader;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;
import org.apache.pulsar.client.api.SubscriptionType;
import org.apache.pulsar.client.api.TableView;
import org.apache.pulsar.client.api.TypedMessageBuilder;
import org.apache.pulsar.shade.org.apache.pulsar.client.impl.MessageIdImpl;
import org.apache.pulsar.shade.com.fasterxml.jackson.databind.JsonNode;
import org.apache.pulsar.shade.com.fasterxml.jackson.databind.ObjectMapper;

/**
 * The Java client's side of the differential test. Each line of standard input is a command in JSON, and runs in a thread
 * of its own. Its answer is a line {id, result} or {id, error}. test/differential/side.ts describes the commands.
 */
public final class Differential {
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final long TIME_LIMIT_SECONDS = 45;

    private record Observers(PulsarClient client, Consumer<String> consumer, Reader<String> reader,
            TableView<String> view, boolean isCumulative) {}

    private record Content(int n, String key, String value) {}

    private record Receipt(long[] first, long[] last, String id) {}

    private interface Source {
        Message<String> next(int timeout, TimeUnit unit) throws Exception;
    }

    private final JsonNode settings;
    private final PulsarClient direct;
    private final Map<String, Observers> observers = new ConcurrentHashMap<>();
    private final Map<String, Consumer<String>> seekers = new ConcurrentHashMap<>();

    public static void main(String[] args) throws Exception {
        Differential side = new Differential(JSON.readTree(args[0]));
        ExecutorService threads = Executors.newCachedThreadPool();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null;) {
            JsonNode request = JSON.readTree(line);
            threads.execute(() -> side.answer(request));
        }
        Runtime.getRuntime().halt(0);
    }

    private Differential(JsonNode settings) throws Exception {
        this.settings = settings;
        direct = newClient().build();
    }

    private ClientBuilder newClient() {
        return PulsarClient.builder()
                .serviceUrl(settings.get("serviceUrl").asText())
                .startingBackoffInterval(50, TimeUnit.MILLISECONDS)
                .maxBackoffInterval(500, TimeUnit.MILLISECONDS)
                .ioThreads(1)
                .listenerThreads(1);
    }

    private void answer(JsonNode request) {
        Map<String, Object> answer = new HashMap<>(Map.of("id", request.get("id")));
        try {
            answer.put("result", run(request, request.get("topic").asText()));
        } catch (Throwable e) {
            answer.put("error", e.toString());
        }
        System.out.println(JSON.valueToTree(answer).toString());
    }

    private Object run(JsonNode request, String topic) throws Exception {
        return switch (request.get("command").asText()) {
            case "send" -> send(request, topic);
            case "observe" -> observe(request, topic);
            case "take" -> take(request, observers.get(topic));
            case "entries" -> entriesOf(observers.get(topic).view());
            case "close" -> close(observers.remove(topic));
            case "newReader" -> newReader(request, topic);
            case "seek" -> seek(request.get("to"), topic);
            case "readAfterSeek" -> readAfterSeek(request, seekers.remove(topic));
            case "newView" -> newView(topic);
            default -> throw new IllegalArgumentException("unknown command: " + request);
        };
    }

    private List<Receipt> send(JsonNode request, String topic) throws Exception {
        String shape = request.get("shape").asText();
        ProducerBuilder<String> builder = direct.newProducer(Schema.STRING)
                .topic(topic)
                .enableBatching(shape.equals("batched"))
                .batchingMaxPublishDelay(1, TimeUnit.MINUTES)
                .enableChunking(shape.equals("chunked"))
                .chunkMaxMessageSize(settings.get("chunkSize").asInt());
        if (request.get("isEncrypted").asBoolean()) {
            builder.addEncryptionKey(settings.get("keyName").asText()).cryptoKeyReader(keys());
        }
        try (Producer<String> producer = builder.create()) {
            List<CompletableFuture<MessageId>> sends = new ArrayList<>();
            for (JsonNode content : request.get("messages")) {
                TypedMessageBuilder<String> message = producer.newMessage()
                        .property("n", content.get("n").asText())
                        .value(content.get("value").textValue());
                if (!content.get("key").isNull()) {
                    message.key(content.get("key").asText());
                }
                if (shape.equals("delayed")) {
                    message.deliverAfter(settings.get("delayMillis").asLong(), TimeUnit.MILLISECONDS);
                }
                sends.add(message.sendAsync());
            }
            producer.flush();
            List<Receipt> receipts = new ArrayList<>();
            for (CompletableFuture<MessageId> send : sends) {
                MessageIdAdv id = (MessageIdAdv) send.get();
                MessageIdAdv first = id.getFirstChunkMessageId() == null ? id : id.getFirstChunkMessageId();
                receipts.add(new Receipt(positionOf(first), positionOf(id), HexFormat.of().formatHex(id.toByteArray())));
            }
            return receipts;
        }
    }

    private static long[] positionOf(MessageIdAdv id) {
        return new long[] {id.getLedgerId(), id.getEntryId()};
    }

    private boolean observe(JsonNode request, String topic) throws Exception {
        PulsarClient client = newClient()
                .socks5ProxyAddress(new InetSocketAddress("127.0.0.1", request.get("linkPort").asInt()))
                .build();
        SubscriptionType type = switch (request.get("type").asText()) {
            case "shared" -> SubscriptionType.Shared;
            case "failover" -> SubscriptionType.Failover;
            default -> SubscriptionType.Exclusive;
        };
        boolean readCompacted = request.get("readCompacted").asBoolean();
        int queueSize = request.get("queueSize").asInt();
        Consumer<String> consumer = client.newConsumer(Schema.STRING)
                .topic(topic)
                .subscriptionName(request.get("consumer").asText())
                .subscriptionType(type)
                .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
                .readCompacted(readCompacted && type != SubscriptionType.Shared)
                .enableBatchIndexAcknowledgment(request.get("batchIndexAck").asBoolean())
                .isAckReceiptEnabled(true)
                .acknowledgmentGroupTime(10, TimeUnit.MILLISECONDS)
                .receiverQueueSize(queueSize)
                .autoUpdatePartitionsInterval(1, TimeUnit.SECONDS)
                .cryptoKeyReader(keys())
                .subscribe();
        Reader<String> reader = client.newReader(Schema.STRING)
                .topic(topic)
                .subscriptionName(request.get("reader").asText())
                .startMessageId(MessageId.earliest)
                .readCompacted(readCompacted)
                .receiverQueueSize(queueSize)
                .autoUpdatePartitionsInterval(1, TimeUnit.SECONDS)
                .cryptoKeyReader(keys())
                .create();
        boolean isCumulative = request.get("isCumulative").asBoolean();
        observers.put(topic, new Observers(client, consumer, reader, viewOf(client, topic), isCumulative));
        return true;
    }

    private static boolean close(Observers observers) {
        observers.client().closeAsync();
        return true;
    }

    private List<Content> take(JsonNode request, Observers from) throws Exception {
        if (request.get("who").asText().equals("reader")) {
            return contentsOf(read(request, from.reader()::readNext));
        }
        List<Message<String>> messages = read(request, from.consumer()::receive);
        List<CompletableFuture<Void>> receipts = new ArrayList<>();
        if (from.isCumulative()) {
            Map<String, Message<String>> lasts = new HashMap<>();
            messages.forEach(message -> lasts.put(message.getTopicName(), message));
            lasts.values().forEach(last -> receipts.add(from.consumer().acknowledgeCumulativeAsync(last)));
        } else {
            messages.forEach(message -> receipts.add(from.consumer().acknowledgeAsync(message)));
        }
        // In an outage an acknowledgement fails, or its receipt never comes.
        CompletableFuture.allOf(receipts.toArray(CompletableFuture[]::new))
                .exceptionally(error -> null)
                .completeOnTimeout(null, 1, TimeUnit.SECONDS)
                .get();
        return contentsOf(messages);
    }

    private static List<Message<String>> read(JsonNode limit, Source source) throws Exception {
        Set<String> awaited = new HashSet<>();
        limit.path("until").forEach(n -> awaited.add(n.asText()));
        List<Message<String>> messages = new ArrayList<>();
        while (messages.size() != limit.path("count").asInt(-1) && !(limit.has("until") && awaited.isEmpty())) {
            Message<String> message = source.next(limit.get("idleMillis").asInt(), TimeUnit.MILLISECONDS);
            if (message == null) {
                break;
            }
            messages.add(message);
            awaited.remove(message.getProperty("n"));
        }
        return messages;
    }

    private static List<Content> contentsOf(List<Message<String>> messages) {
        return messages.stream()
                .map(message -> new Content(Integer.parseInt(message.getProperty("n")), message.getKey(), message.getValue()))
                .toList();
    }

    private List<Content> newReader(JsonNode request, String topic) throws Exception {
        MessageId start = request.has("after")
                ? MessageId.fromByteArray(HexFormat.of().parseHex(request.get("after").asText()))
                : MessageId.earliest;
        try (Reader<String> reader = direct.newReader(Schema.STRING)
                .topic(topic)
                .startMessageId(start)
                .readCompacted(request.get("readCompacted").asBoolean())
                .cryptoKeyReader(keys())
                .create()) {
            return contentsOf(read(request, reader::readNext));
        }
    }

    private boolean seek(JsonNode to, String topic) throws Exception {
        Consumer<String> consumer = direct.newConsumer(Schema.STRING)
                .topic(topic)
                .subscriptionName("java-seek")
                .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
                .startPaused(true)
                .cryptoKeyReader(keys())
                .subscribe();
        seekers.put(topic, consumer);
        consumer.seek(new MessageIdImpl(to.get(0).asLong(), to.get(1).asLong(), -1));
        consumer.resume();
        return true;
    }

    private static List<Content> readAfterSeek(JsonNode limit, Consumer<String> consumer) throws Exception {
        List<Content> contents = contentsOf(read(limit, consumer::receive));
        consumer.unsubscribe();
        return contents;
    }

    private Map<String, String> newView(String topic) throws Exception {
        try (TableView<String> view = viewOf(direct, topic)) {
            return entriesOf(view);
        }
    }

    private TableView<String> viewOf(PulsarClient client, String topic) throws Exception {
        return client.newTableViewBuilder(Schema.STRING)
                .topic(topic)
                .autoUpdatePartitionsInterval(1, TimeUnit.SECONDS)
                .cryptoKeyReader(keys())
                .createAsync()
                .get(TIME_LIMIT_SECONDS, TimeUnit.SECONDS);
    }

    private static Map<String, String> entriesOf(TableView<String> view) {
        Map<String, String> entries = new HashMap<>();
        view.forEach(entries::put);
        return entries;
    }

    private CryptoKeyReader keys() {
        return new CryptoKeyReader() {
            @Override
            public EncryptionKeyInfo getPublicKey(String name, Map<String, String> metadata) {
                return key("publicPem");
            }

            @Override
            public EncryptionKeyInfo getPrivateKey(String name, Map<String, String> metadata) {
                return key("privatePem");
            }

            private EncryptionKeyInfo key(String half) {
                return new EncryptionKeyInfo(settings.get(half).asText().getBytes(StandardCharsets.UTF_8), Map.of());
            }
        };
    }
}
