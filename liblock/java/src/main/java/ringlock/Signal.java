package ringlock;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** A notice to the application, whose callbacks never run in the event loop. It is thread-safe. */
final class Signal {
  private CompletableFuture<Void> future;
  private boolean raised;

  synchronized CompletionStage<Void> stage() {
    if (future == null) {
      future = raised ? CompletableFuture.completedFuture(null) : new CompletableFuture<>();
    }
    return future.minimalCompletionStage();
  }

  synchronized void raise() {
    if (!raised && future != null) {
      future.completeAsync(() -> null, EventLoop.WORKERS);
    }
    raised = true;
  }
}
