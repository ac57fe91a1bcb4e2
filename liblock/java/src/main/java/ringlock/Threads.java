package ringlock;

import java.util.concurrent.ExecutorService;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/** The threads for whatever may block. Neither a renewal nor a signal depends on getting one. */
final class Threads {
  static final long IDLE_SECONDS = 2;

  private static final ExecutorService WORKERS =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          IDLE_SECONDS,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          task -> daemon(task, "ringlock-worker"));

  private Threads() {}

  /** Starts the task in a thread of its own, and returns false if none is available. */
  static boolean tryStart(Runnable task) {
    try {
      WORKERS.execute(task);
      return true;
    } catch (OutOfMemoryError e) {
      return false;
    }
  }

  static Thread daemon(Runnable task, String name) {
    Thread thread = new Thread(null, task, name, 0, false);
    thread.setDaemon(true);
    return thread;
  }

  static void reportUncaught(Throwable failure) {
    Thread current = Thread.currentThread();
    try {
      current.getUncaughtExceptionHandler().uncaughtException(current, failure);
    } catch (RuntimeException | Error e) {
      // The JVM ignores the failure of a handler too.
    }
  }
}
