import java.nio.file.*;
import java.util.Locale;

/**
 * Measures a warm JVM. A driver repeats its work in blocks, and the first block in which the compiler is quiet gives the figures:
 * {@code do { Blocks.start(); work(); } while (!Blocks.report(count));}
 */
public class Blocks {
  static final double quietShare = 0.05;
  /** The limits of the warm-up. The time ends before the benchmark gives a driver up. */
  static int mostBlocks = 40, mostSeconds = 180;

  static final long firstBegan = System.nanoTime();
  static long began, cpu, compilerCpu;
  static int blocks;

  static void start() throws Exception {
    blocks++;
    compilerCpu = compilerCpuNow();
    cpu = Orders.cpuNow();
    began = System.nanoTime();
  }

  /** Ends a block of {@code count} messages. Prints the figures and returns true, unless another block is needed. */
  static boolean report(int count) throws Exception {
    long now = System.nanoTime(), used = Orders.cpuNow() - cpu;
    double share = (compilerCpuNow() - compilerCpu) / Math.max(used, 1.0);
    System.err.printf(Locale.ROOT, "block %d: %.2f s of CPU, %.1f %% of it the compiler's%n", blocks, used / 1e9, 100 * share);
    // The first block also loads the classes.
    boolean isWarm = blocks > 1 && share < quietShare;
    if (!isWarm && blocks < mostBlocks && now - firstBegan < mostSeconds * 1e9) return false;
    System.out.printf(Locale.ROOT, "{\"msgs_per_s\":%.2f,\"cpu_s\":%.3f,\"peak_rss_mb\":%.0f,\"is_cold\":%b}%n",
        count * 1e9 / (now - began), used / 1e9, Orders.peakMb(), !isWarm);
    return true;
  }

  /**
   * The nanoseconds of the compiler's threads, which -XX:-UseDynamicNumberOfCompilerThreads keeps alive. The JVM's own figure is
   * elapsed time, so it also counts their waits for a core.
   */
  static long compilerCpuNow() throws Exception {
    long sum = 0;
    try (var threads = Files.newDirectoryStream(Path.of("/proc/self/task"))) {
      for (Path thread : threads) {
        try {
          if (!Files.readString(thread.resolve("comm")).contains("CompilerThre")) continue;
          sum += Long.parseLong(Files.readString(thread.resolve("schedstat")).split(" ")[0]);
        } catch (java.io.IOException e) {
          if (Files.exists(thread)) throw e;
        }
      }
    }
    if (sum == 0) throw new Exception("/proc shows no time of the compiler's threads");
    return sum;
  }
}
