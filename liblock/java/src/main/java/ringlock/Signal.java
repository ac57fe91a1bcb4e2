package ringlock;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.locks.LockSupport;

/** A notice to the application, whose callbacks never run in the event loop. It is thread-safe. */
final class Signal implements Runnable {
  private static final long START_NANOS_MAX = 500_000_000;
  private static final long POLL_NANOS = 20_000;

  /** The notifier's queue uses this field, and guards it. */
  Signal next;

  private final Notifier notifier;
  private volatile CompletableFuture<Void> future;
  private boolean raised;

  Signal(Notifier notifier) {
    this.notifier = notifier;
  }

  synchronized CompletionStage<Void> stage() {
    if (future == null) {
      future = raised ? CompletableFuture.completedFuture(null) : new CompletableFuture<>();
    }
    return future.minimalCompletionStage();
  }

  /** It needs neither memory nor a new thread. */
  synchronized void raise() {
    if (!raised && future != null) {
      notifier.add(this);
    }
    raised = true;
  }

  /** Returns whether another thread has begun to run the callbacks soon. It needs no memory. */
  boolean awaitStart() {
    long end = System.nanoTime() + START_NANOS_MAX;
    do {
      LockSupport.parkNanos(POLL_NANOS);
    } while (!future.isDone() && System.nanoTime() - end < 0);
    return future.isDone();
  }

  /** Runs the callbacks. It may be called again. */
  @Override
  public void run() {
    future.complete(null);
  }
}
