package ringlock;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** A notice to the application, whose callbacks never run in the event loop. It is thread-safe. */
final class Signal implements Runnable {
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

  /** Runs the callbacks. */
  @Override
  public void run() {
    future.complete(null);
  }
}
