package ringlock;

import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Passes events to the application's listener, in a thread in which it can delay nothing else. */
final class Reporter {
  // While this many events wait for the listener, further ones are dropped.
  private static final int PENDING_MAX = 1024;

  private final Consumer<Event> listener;
  private final ThreadPoolExecutor executor =
      new ThreadPoolExecutor(
          0,
          1,
          Threads.IDLE_SECONDS,
          TimeUnit.SECONDS,
          new LinkedBlockingQueue<>(PENDING_MAX),
          task -> Threads.daemon(task, "ringlock-events"),
          new ThreadPoolExecutor.DiscardPolicy());

  /** The listener may be null. */
  Reporter(Consumer<Event> listener) {
    this.listener = listener;
  }

  void report(Event.Kind kind, Server server, RinglockException error) {
    if (listener == null) {
      return;
    }
    var event = new Event(kind, server.toString(), error);
    try {
      executor.execute(() -> listener.accept(event));
    } catch (OutOfMemoryError e) {
      // Without a thread, the event waits in the queue until the next one is reported.
    }
  }
}
