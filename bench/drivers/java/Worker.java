import java.nio.ByteBuffer;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.*;

/** The Java client as a worker of bench/deploy.ts. worker.ts describes its lines. */
public class Worker {
  static volatile int handlerMillis;
  static volatile boolean isOpen;

  public static void main(String[] args) throws Exception {
    Thread loop = null;
    for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); System.out.println("ok")) {
      String[] words = lines.nextLine().split(" ");
      if (words[0].equals("pace")) {
        handlerMillis = Integer.parseInt(words[1]);
      } else if (words[0].equals("open")) {
        PulsarClient client = PulsarClient.builder().serviceUrl(args[0]).build();
        Consumer<byte[]> consumer = client.newConsumer().topic(words[1]).subscriptionName("s")
            .subscriptionType(List.of(args).contains("--key-shared") ? SubscriptionType.Key_Shared : SubscriptionType.Shared)
            .deadLetterPolicy(DeadLetterPolicy.builder().deadLetterTopic(words[1] + "-dead").maxRedeliverCount(1).build())
            .subscribe();
        isOpen = true;
        loop = new Thread(() -> consume(client, consumer));
        loop.start();
      } else {
        isOpen = false;
        loop.join();
      }
    }
    System.exit(0);
  }

  static void consume(PulsarClient client, Consumer<byte[]> consumer) {
    try (client; consumer) {
      while (isOpen) {
        Message<byte[]> message = consumer.receive(20, TimeUnit.MILLISECONDS);
        if (message == null) continue;
        System.out.println("message " + ByteBuffer.wrap(message.getData()).getInt());
        Thread.sleep(handlerMillis);
        consumer.acknowledge(message);
      }
    } catch (Exception error) {
      throw new RuntimeException(error);
    }
  }
}
