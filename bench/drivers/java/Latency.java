import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.pulsar.client.api.*;

/** The sender and the receiver of latency.ts with the Java client. latencyPeriods.ts describes the arguments and the periods. */
public class Latency {
  static class Stamps {
    final double[] times = new double[100_000];
    volatile int count;

    synchronized void add() { times[count] = Scale.now(); count++; }

    double[] take(int wanted) throws Exception {
      while (count < wanted) Thread.sleep(50);
      Thread.sleep(100);
      count = 0;
      return Arrays.copyOf(times, wanted);
    }
  }

  static final Stamps SENT = new Stamps(), CONFIRMED = new Stamps(), HANDLED = new Stamps();

  static void send(Producer<Scale.Order> producer, double start, int count, int rate) {
    for (int i = 0; i < count; i++) {
      while (start + i * 1000.0 / rate > Scale.now()) LockSupport.parkNanos(1_000_000);
      SENT.add();
      producer.sendAsync(Scale.order(i)).whenComplete((id, error) -> {
        if (error != null) { error.printStackTrace(); System.exit(1); }
        CONFIRMED.add();
      });
    }
  }

  public static void main(String[] args) throws Exception {
    var client = PulsarClient.builder().serviceUrl(args[0]).build();
    boolean sends = args[1].equals("send");
    var producer = sends ? client.newProducer(Scale.JSON).topic(args[2]).blockIfQueueFull(true).create() : null;
    if (!sends) {
      client.newConsumer(Scale.JSON).topic(args[2]).subscriptionName("latency").subscriptionType(SubscriptionType.Shared)
          .messageListener((consumer, m) -> { m.getValue(); HANDLED.add(); consumer.acknowledgeAsync(m); }).subscribe();
    }
    System.out.println("{\"ready\":true}");
    for (var lines = new Scanner(System.in); lines.hasNextLine();) {
      String[] words = lines.nextLine().split(" ");
      int count = Integer.parseInt(words[0]);
      double start = Scale.now();
      if (sends) send(producer, start, count, Integer.parseInt(words[1]));
      var times = sends ? Map.of("confirmed", CONFIRMED.take(count), "sent", SENT.take(count)) : Map.of("handled", HANDLED.take(count));
      var line = new StringBuilder("{\"start\":" + start);
      times.forEach((name, each) -> line.append(",\"" + name + "\":" + Arrays.toString(each)));
      System.out.println(line + "}");
    }
    System.exit(0);
  }
}
