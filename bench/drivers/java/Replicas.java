import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.*;

/** The Java client in the services of bench/brokerCost.ts. replicas.ts describes its arguments. */
public class Replicas {
  public static void main(String[] args) throws Exception {
    for (String service : args) {
      String[] words = service.split(",");
      for (int replica = 0; replica < 3; replica++) {
        PulsarClient client = PulsarClient.builder().serviceUrl(words[1]).operationTimeout(5, TimeUnit.MINUTES).build();
        if (words[0].equals("readers")) read(client, words[2]);
        else work(client, words[2]);
      }
    }
    System.out.println("ready");
    System.in.readAllBytes();
    System.exit(0);
  }

  static void work(PulsarClient client, String topic) throws Exception {
    client.newConsumer(Schema.STRING).topic(topic).subscriptionName("s").subscriptionType(SubscriptionType.Shared)
        .messageListener((consumer, message) -> {
          if (message.getValue().equals("failing")) consumer.negativeAcknowledge(message);
          else if (!message.getValue().equals("slow")) consumer.acknowledgeAsync(message);
        })
        .subscribe();
  }

  static void read(PulsarClient client, String topic) throws Exception {
    client.newReader(Schema.STRING).topic(topic).startMessageId(MessageId.earliest).readerListener((reader, message) -> {}).create();
    client.newTableView(Schema.STRING).topic(topic).create();
  }
}
