import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.zip.CRC32;
import org.apache.pulsar.client.api.*;

/** The Java consumer of bench/overlap.ts. It has the arguments of drivers/overlap.ts, and then an optional maxPendingChunkedMessage. */
public class Overlap {
  public static void main(String[] args) throws Exception {
    int count = Integer.parseInt(args[3]), patience = Integer.parseInt(args[4]);
    try (PulsarClient client = PulsarClient.builder().serviceUrl(args[0]).build()) {
      var builder = client.newConsumer().topic(args[1]).subscriptionName(args[2]).subscriptionType(SubscriptionType.Failover);
      if (args.length > 5) builder.maxPendingChunkedMessage(Integer.parseInt(args[5]));
      long startedAt = System.nanoTime();
      double cpuAtStart = Orders.cpuNow() / 1e9, seconds = 0, cpu = 0;
      Consumer<byte[]> consumer = builder.subscribe();
      List<Long> checksums = new ArrayList<>();
      while (new HashSet<>(checksums).size() < count) {
        Message<byte[]> message = consumer.receive(patience, TimeUnit.SECONDS);
        if (message == null) break;
        CRC32 checksum = new CRC32();
        checksum.update(message.getData());
        checksums.add(checksum.getValue());
        consumer.acknowledge(message);
        seconds = (System.nanoTime() - startedAt) / 1e9;
        cpu = Orders.cpuNow() / 1e9 - cpuAtStart;
      }
      System.out.printf(Locale.ROOT, "{\"checksums\":%s,\"seconds\":%.3f,\"cpu_s\":%.3f,\"peak_rss_mb\":%.1f}%n",
          checksums, seconds, cpu, Orders.peakMb());
    }
    System.exit(0);
  }
}
