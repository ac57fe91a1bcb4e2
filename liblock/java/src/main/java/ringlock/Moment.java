package ringlock;

import java.io.FileInputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;

/** A reading of several clocks in nanoseconds, because System.nanoTime stops during suspend. */
final class Moment {
  private static final long UPTIME_RESOLUTION = 10_000_000;

  private final long monotonic = System.nanoTime();
  private final long wall = System.currentTimeMillis() * 1_000_000;
  private final long uptime = readUptime();

  /** Returns the longest time that may have passed since this moment. */
  long elapsedNanos() {
    Moment now = new Moment();
    long withSuspend = uptime < 0 || now.uptime < 0 ? now.wall - wall : now.uptime - uptime;
    return Math.max(now.monotonic - monotonic, withSuspend + UPTIME_RESOLUTION);
  }

  // Only Linux has this file. An interrupt would close a channel, so it is read as a stream.
  private static long readUptime() {
    try (FileInputStream file = new FileInputStream("/proc/uptime")) {
      String text = new String(file.readAllBytes(), StandardCharsets.US_ASCII);
      return (long) (Double.parseDouble(text.split(" ")[0]) * 1e9);
    } catch (IOException | NumberFormatException e) {
      return -1;
    }
  }
}
