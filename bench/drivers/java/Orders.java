import java.lang.management.ManagementFactory;
import java.nio.file.*;
import java.util.*;

/** The orders of the typed service, and the figures of a process. It is compiled with two APIs of the client, so it uses neither. */
public class Orders {
  public static class Line { public double price; public long quantity; public String sku; }
  public static class Order { public String customer, id; public List<Line> lines; public boolean paid; public long time; public double total; }

  static long cpuNow() { return ((com.sun.management.OperatingSystemMXBean) ManagementFactory.getOperatingSystemMXBean()).getProcessCpuTime(); }
  static double peakMb() throws Exception {
    String peak = Files.readAllLines(Path.of("/proc/self/status")).stream().filter(l -> l.startsWith("VmHWM")).findFirst().get();
    return Long.parseLong(peak.replaceAll("\\D", "")) / 1024.0;
  }

  static Order order(int i) {
    Order o = new Order();
    o.customer = "customer-" + i; o.id = "order-00000000" + i; o.paid = i % 2 == 0; o.time = 1_700_000_000_000L + i; o.total = 56.25;
    o.lines = new ArrayList<>();
    for (int k = 0; k < 3; k++) { Line l = new Line(); l.price = 18.75; l.quantity = k + 1; l.sku = "sku-" + (i + k); o.lines.add(l); }
    return o;
  }
}
