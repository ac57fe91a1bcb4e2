package ringlock;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Executor;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** A granted lock, semaphore slot or leadership. Any thread may use it and close it. */
public final class Lock implements AutoCloseable {
  private static final long MIN_RENEWAL_NANOS = 20_000_000;

  // Timers stop during suspend, so the deadline is checked at least this often.
  private static final long CHECK_NANOS = 250_000_000;

  // The application's callbacks have threads of their own, so they cannot delay a renewal.
  private static final ScheduledExecutorService TIMER =
      Executors.newSingleThreadScheduledExecutor(Lock::daemonThread);
  private static final Executor CALLBACKS = Executors.newCachedThreadPool(Lock::daemonThread);

  private final Hold hold;
  private final long token;
  private final CompletableFuture<Void> loss = new CompletableFuture<>();

  private final Object mutex = new Object();
  private Deadline deadline;
  private boolean lost;
  private boolean closed;
  private Thread toInterrupt;

  private Lock(Hold hold, long token, Deadline deadline) {
    this.hold = hold;
    this.token = token;
    this.deadline = deadline;
  }

  static Lock start(Hold hold, long token, Deadline deadline, CompletionStage<Void> streamEnded) {
    Lock lock = new Lock(hold, token, deadline);
    streamEnded.thenRun(lock::lose);
    lock.checkDeadline();
    lock.scheduleRenewal();
    return lock;
  }

  /** Returns the fencing token. A later conflicting holder has a higher one. */
  public long token() {
    return token;
  }

  /** Returns how long the lock is certainly still held. Once it is zero, it stays zero. */
  public Duration validFor() {
    synchronized (mutex) {
      long left = lost || closed ? 0 : deadline.leftNanos();
      if (left == 0) {
        lose();
      }
      return Duration.ofNanos(left);
    }
  }

  /** Returns a stage that completes when the lock may be lost. Closing does not complete it. */
  public CompletionStage<Void> lost() {
    return loss.minimalCompletionStage();
  }

  /** Arranges that the calling thread is interrupted when the lock may be lost. */
  public Lock interruptOnLoss() {
    synchronized (mutex) {
      toInterrupt = Thread.currentThread();
      if (lost && !closed) {
        toInterrupt.interrupt();
      }
    }
    return this;
  }

  /**
   * Releases the lock, and must also be called after a loss. Further calls do nothing. If the
   * server cannot be reached, the cluster frees the lock after its deadline.
   *
   * @throws RinglockException with the code "lost", unless the lock is known to have been held
   *     until now
   */
  @Override
  public void close() {
    boolean valid;
    synchronized (mutex) {
      if (closed) {
        return;
      }
      valid = !lost && deadline.leftNanos() > 0;
      closed = true;
    }
    if (!hold.release().join() && !valid) {
      throw RinglockException.lost();
    }
  }

  /** Sets a minimum hold. It repeats the request for as long as the lock is valid. */
  void keep(Duration atLeast) throws InterruptedException {
    boolean kept = false;
    while (!kept) {
      try {
        hold.keep(atLeast).await();
        kept = true;
      } catch (RinglockException e) {
        if (e.isRefusal()) {
          throw e;
        }
        Thread.sleep(Servers.RETRY_MILLIS);
      }
      if (validFor().isZero()) {
        throw RinglockException.lost();
      }
    }
  }

  // The stream stays open, so a server that still has the lock keeps it until the release.
  private void lose() {
    synchronized (mutex) {
      if (lost || closed) {
        return;
      }
      lost = true;
      if (toInterrupt != null) {
        toInterrupt.interrupt();
      }
      loss.completeAsync(() -> null, CALLBACKS);
    }
  }

  private void checkDeadline() {
    long left = validFor().toNanos();
    if (left > 0) {
      TIMER.schedule(this::checkDeadline, Math.min(left, CHECK_NANOS), TimeUnit.NANOSECONDS);
    }
  }

  private void scheduleRenewal() {
    TIMER.schedule(this::renew, validFor().toNanos() / 3 + MIN_RENEWAL_NANOS, TimeUnit.NANOSECONDS);
  }

  private void renew() {
    Duration left = validFor();
    if (!left.isZero()) {
      Moment sent = new Moment();
      hold.renew(left)
          .first
          .whenComplete((reply, error) -> onRenewal(sent, reply, (RinglockException) error));
    }
  }

  private void onRenewal(Moment sent, Map<String, String> reply, RinglockException error) {
    if (error == null) {
      Deadline next = new Deadline(sent, reply);
      synchronized (mutex) {
        if (next.leftNanos() > validFor().toNanos()) {
          deadline = next;
        }
      }
    } else if (error.code().equals("gone")) {
      lose();
    }
    scheduleRenewal();
  }

  private static Thread daemonThread(Runnable task) {
    Thread thread = new Thread(task, "ringlock");
    thread.setDaemon(true);
    return thread;
  }
}
