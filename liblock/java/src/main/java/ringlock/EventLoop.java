package ringlock;

import java.io.IOException;
import java.nio.channels.SelectionKey;
import java.nio.channels.Selector;
import java.nio.channels.SocketChannel;
import java.time.Duration;
import java.util.LinkedList;
import java.util.Queue;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The thread that runs a client's logic, timers and sockets. It starts on demand, and ends when no
 * timer is left. Classes that are not public belong to this thread, unless they say otherwise.
 *
 * <p>Any step can fail half-way, usually for lack of memory. The loop then runs nothing else until
 * its supervisor has recovered.
 */
final class EventLoop {
  private static final long ORIGIN = System.nanoTime();
  private static final long RECOVERY_PAUSE_NANOS = 20_000_000;

  /** The owner of the loop. */
  interface Supervisor {
    /** Signals the locks whose deadline has passed, without allocating memory. */
    void signalLosses(Throwable failure);

    /** Restarts the work after all timers were cancelled. It is called again if it fails. */
    void recover(Throwable failure);

    /** No timer is left. Every request in flight has a timer, and so has every connection. */
    void onIdle();
  }

  final Notifier notifier = new Notifier();

  private final Supervisor supervisor;
  private final TreeSet<Timer> timers = new TreeSet<>();
  private long timersStarted;

  // The monitor guards these. An ArrayDeque would lose its contents if it could not grow.
  private final Queue<Runnable> tasks = new LinkedList<>();
  private Selector selector; // It is null while the thread does not run.
  private Throwable failure;

  /** A timer that has at most one pending action. */
  final class Timer implements Comparable<Timer> {
    private Runnable action;
    private long due;
    private long number;

    void set(long millis, Runnable action) {
      cancel();
      due = now() + Math.max(0, millis);
      number = ++timersStarted;
      timers.add(this);
      this.action = action;
    }

    boolean isSet() {
      return action != null;
    }

    void cancel() {
      timers.remove(this);
      action = null;
    }

    @Override
    public int compareTo(Timer other) {
      return due == other.due ? Long.compare(number, other.number) : Long.compare(due, other.due);
    }
  }

  EventLoop(Supervisor supervisor) {
    this.supervisor = supervisor;
    LockSupport.parkNanos(0); // Linking this call later would need memory.
  }

  /** Returns monotonic milliseconds, which are not suitable for the deadline of a lock. */
  static long now() {
    return (System.nanoTime() - ORIGIN) / 1_000_000;
  }

  /** Converts any duration into a delay that is not negative and cannot overflow a timer. */
  static long millis(Duration duration) {
    return Math.clamp(TimeUnit.MILLISECONDS.convert(duration), 0, Exchange.NO_TIMEOUT);
  }

  Timer timer() {
    return new Timer();
  }

  /** Runs the action whenever the socket is ready for what the key asks for. */
  SelectionKey register(SocketChannel socket, Runnable onReady) throws IOException {
    return socket.register(selector, 0, onReady);
  }

  /** Queues a task. Any thread may call this. It fails if the loop cannot be started. */
  synchronized void execute(Runnable task) {
    if (selector == null) {
      start();
    }
    tasks.add(task);
    selector.wakeup();
  }

  /** Makes a running loop recover. Any thread may call this, and it allocates no memory. */
  synchronized void reportFailure(Throwable cause) {
    if (selector != null) {
      failure = cause;
      selector.wakeup();
    }
  }

  private void start() {
    try {
      selector = Selector.open();
      notifier.start();
      Threads.daemon(this::run, "ringlock").start();
    } catch (IOException | OutOfMemoryError e) {
      stop();
      throw RinglockException.ownFailure(e);
    }
  }

  private void stop() {
    Selector closing = selector;
    selector = null;
    notifier.stop();
    try {
      if (closing != null) {
        closing.close();
      }
    } catch (IOException | OutOfMemoryError e) {
      // Nothing uses the selector any more.
    }
  }

  private void run() {
    while (true) {
      try {
        recoverIfFailed();
        if (stopIfIdle()) {
          return;
        }
        turn();
      } catch (Throwable e) {
        reportFailure(e);
        LockSupport.parkNanos(RECOVERY_PAUSE_NANOS);
      }
    }
  }

  private void recoverIfFailed() {
    Throwable cause = takeFailure();
    if (cause == null) {
      return;
    }
    supervisor.signalLosses(cause);
    while (!timers.isEmpty()) {
      timers.first().cancel();
    }
    supervisor.recover(cause);
    if (!(cause instanceof OutOfMemoryError)) {
      Threads.reportUncaught(cause);
    }
  }

  private synchronized Throwable takeFailure() {
    Throwable cause = failure;
    failure = null;
    return cause;
  }

  private synchronized boolean stopIfIdle() {
    if (!timers.isEmpty() || !tasks.isEmpty() || failure != null) {
      return false;
    }
    supervisor.onIdle();
    stop();
    return true;
  }

  private void turn() throws IOException {
    Thread.interrupted(); // A pending interrupt would keep the selector from waiting.
    long wait = timers.isEmpty() || taskCount() > 0 ? 0 : timers.first().due - now();
    if (wait > 0) {
      selector.select(EventLoop::dispatch, wait);
    } else {
      selector.selectNow(EventLoop::dispatch);
    }
    for (int left = taskCount(); left > 0; left--) {
      nextTask().run();
    }
    long now = now();
    long newest = timersStarted;
    while (!timers.isEmpty() && timers.first().due <= now && timers.first().number <= newest) {
      Runnable action = timers.first().action;
      timers.first().cancel();
      action.run();
    }
  }

  private static void dispatch(SelectionKey key) {
    ((Runnable) key.attachment()).run();
  }

  private synchronized int taskCount() {
    return tasks.size();
  }

  private synchronized Runnable nextTask() {
    return tasks.remove();
  }
}
