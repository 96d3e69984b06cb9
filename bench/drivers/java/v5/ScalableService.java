import java.util.Arrays;
import java.util.UUID;
import java.util.concurrent.Semaphore;
import org.apache.pulsar.client.api.v5.*;
import org.apache.pulsar.client.api.v5.config.*;
import org.apache.pulsar.client.api.v5.schema.Schema;

/**
 * The typed service by key with the Java v5 client, and the arguments of Service. That client batches by bucket, and its stream
 * consumer has no dead letter policy.
 */
public class ScalableService {
  public static void main(String[] args) throws Exception {
    String topic = args[1];
    Schema<Orders.Order> schema = Schema.json(Orders.Order.class);
    int count = Integer.parseInt(args[4]);
    try (PulsarClient client = PulsarClient.builder().serviceUrl(args[0]).build()) {
      if (args[2].startsWith("produce")) {
        Orders.Order[] orders = new Orders.Order[10_000];
        Arrays.setAll(orders, Orders::order);
        var producer = client.newProducer(schema).topic(topic).compressionPolicy(CompressionPolicy.of(CompressionType.LZ4)).create().async();
        Semaphore places = new Semaphore(1000);
        do {
          Blocks.start();
          for (int i = 0; i < count; i++) {
            places.acquire();
            Orders.Order o = orders[i % orders.length];
            producer.newMessage().value(o).key(o.customer).property("tenant", "north").property("source", "shop").send()
                .whenComplete((id, e) -> { if (e != null) System.exit(1); places.release(); });
          }
          places.acquire(1000);
          places.release(1000);
        } while (!Blocks.report(count));
      } else {
        for (boolean isDone = false; !isDone;) {
          try (var consumer = client.newStreamConsumer(schema).topic(topic).subscriptionName(UUID.randomUUID().toString())
              .subscriptionInitialPosition(SubscriptionInitialPosition.EARLIEST).subscribe()) {
            handle(consumer, count);
            Blocks.start();
            handle(consumer, count);
            isDone = Blocks.report(count);
          }
        }
      }
    }
  }

  static void handle(StreamConsumer<Orders.Order> consumer, int count) throws Exception {
    for (int i = 0; i < count; i++) {
      Message<Orders.Order> m = consumer.receive();
      if (!m.value().customer.equals(m.key().get()) || !m.properties().get("tenant").equals("north")) throw new Exception("wrong message");
      consumer.acknowledgeCumulative(m.id());
    }
  }
}
