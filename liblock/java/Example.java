import ringlock.Lock;
import ringlock.Ringlock;

/** Writes a report under a lock. It needs RINGLOCK_URL and RINGLOCK_TOKEN. */
public final class Example {
  /** Runs the example. */
  public static void main(String[] args) throws InterruptedException {
    try (Ringlock client = Ringlock.builder().build();
        Lock lock = client.lock("report").interruptOnLoss()) {
      Thread.sleep(100); // The work goes here.
      System.out.println("wrote the report with token " + lock.token());
    }
  }
}
