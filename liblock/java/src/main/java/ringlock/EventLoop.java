package ringlock;

import java.time.Duration;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;

/**
 * The thread that runs a client's logic and timers. It starts on demand, and ends when it has no
 * work. Classes that are not public belong to this thread, unless they say otherwise.
 */
final class EventLoop {
  private static final long IDLE_SECONDS = 2;
  private static final long ORIGIN = System.nanoTime();

  /** Runs whatever may block, with a thread for each unanswered request or running callback. */
  static final ExecutorService WORKERS =
      new ThreadPoolExecutor(
          0,
          Integer.MAX_VALUE,
          IDLE_SECONDS,
          TimeUnit.SECONDS,
          new SynchronousQueue<>(),
          task -> daemon(task, "ringlock-worker"));

  private final ScheduledThreadPoolExecutor executor =
      new ScheduledThreadPoolExecutor(1, task -> daemon(task, "ringlock"));
  private int timersSet;
  private Runnable onIdle = () -> {};

  /** A timer that has at most one pending action. */
  final class Timer {
    private Future<?> pending;

    void set(long millis, Runnable action) {
      cancel();
      timersSet++;
      Runnable fire =
          () -> {
            cancel();
            run(action);
          };
      pending = executor.schedule(fire, millis, TimeUnit.MILLISECONDS);
    }

    boolean isSet() {
      return pending != null;
    }

    void cancel() {
      if (isSet()) {
        pending.cancel(false);
        pending = null;
        timersSet--;
      }
    }
  }

  EventLoop() {
    executor.setMaximumPoolSize(1);
    executor.setKeepAliveTime(IDLE_SECONDS, TimeUnit.SECONDS);
    executor.allowCoreThreadTimeOut(true);
    executor.setRemoveOnCancelPolicy(true);
  }

  /** Returns monotonic milliseconds, which are not suitable for the deadline of a lock. */
  static long now() {
    return (System.nanoTime() - ORIGIN) / 1_000_000;
  }

  /** Converts any duration into a delay that is not negative and cannot overflow a timer. */
  static long millis(Duration duration) {
    return Math.max(0, Math.min(TimeUnit.MILLISECONDS.convert(duration), Exchange.NO_TIMEOUT));
  }

  Timer timer() {
    return new Timer();
  }

  /** Queues a task. Any thread may call this. */
  void execute(Runnable task) {
    executor.execute(() -> run(task));
  }

  /** Sets what to do whenever no timer is left. Every request in flight has a timer. */
  void whenIdle(Runnable action) {
    onIdle = action;
  }

  // The executor would hide an exception in a future that nobody reads.
  private void run(Runnable task) {
    try {
      task.run();
      if (timersSet == 0) {
        onIdle.run();
      }
    } catch (RuntimeException | Error e) {
      Thread current = Thread.currentThread();
      current.getUncaughtExceptionHandler().uncaughtException(current, e);
    }
  }

  private static Thread daemon(Runnable task, String name) {
    Thread thread = new Thread(null, task, name, 0, false);
    thread.setDaemon(true);
    return thread;
  }
}
