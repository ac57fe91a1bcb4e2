package ringlock;

import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** A granted lock, semaphore slot or leadership. Any thread may use it and close it. */
public final class Lock implements AutoCloseable {
  private final EventLoop loop;
  private final Hold hold;
  private final long token;
  private final Validity validity;
  private final Signal loss;
  private final Signal demand;
  private final Roster<Lock> entry;

  private final Object mutex = new Object();
  private boolean lost;
  private boolean closed;
  private boolean closedInTime;
  private boolean closedPastLimit;
  private boolean overran; // The maximum hold is the reason for the loss.
  private Interrupter interrupter;
  private MaximumHold limit;
  private Signal lossOfSet;

  // Only the thread that closes the lock uses this.
  private CompletableFuture<Boolean> confirmed;

  Lock(EventLoop loop, Hold hold, long token, Validity validity, Roster<Lock> roster) {
    this.loop = loop;
    this.hold = hold;
    this.token = token;
    this.validity = validity;
    loss = new Signal(loop.notifier);
    demand = new Signal(loop.notifier);
    entry = roster.add(this);
  }

  /** Returns the fencing token. A later conflicting holder has a higher one. */
  public long token() {
    return token;
  }

  /** Returns how long the lock is certainly still held. Once it is zero, it stays zero. */
  public Duration validFor() {
    synchronized (mutex) {
      long left = leftNanos();
      if (left == 0) {
        onLost();
      }
      return Duration.ofNanos(left);
    }
  }

  /** Returns a stage that completes when the lock may be lost. Closing does not complete it. */
  public CompletionStage<Void> lost() {
    return loss.stage();
  }

  /**
   * Returns why the lock was lost. It is empty while the lock is held, and after a timely close.
   */
  public Optional<Loss> loss() {
    synchronized (mutex) {
      if (closedInTime || !validFor().isZero()) {
        return Optional.empty();
      }
      return Optional.of(overran ? new Loss(Loss.Reason.MAX_HOLD, null) : validity.loss());
    }
  }

  /**
   * Returns a stage that completes when another request has to wait for this lock. It never
   * completes unless the lock was taken with {@link LockRequest#notifyWhenWanted}.
   */
  public CompletionStage<Void> wanted() {
    return demand.stage();
  }

  /**
   * Arranges that the calling thread is interrupted when the lock may be lost. That interrupt is
   * cleared when the thread closes the lock, unless it still has another lost lock.
   */
  public Lock interruptOnLoss() {
    synchronized (mutex) {
      Interrupter previous = interrupter;
      interrupter = Interrupter.ofCurrentThread();
      if (lost && !closed) {
        interrupter.onLost();
        if (previous != null) {
          previous.onLostLockClosed();
        }
      }
    }
    return this;
  }

  /**
   * Releases the lock, and must also be called after a loss. Further calls do nothing. If no server
   * answers within three seconds, the lock is freed later.
   *
   * @throws RinglockException with the code "lost", unless the lock is known to have been held
   *     until now, and its maximum hold has not ended
   */
  @Override
  public void close() {
    if (startRelease() && !awaitRelease(EventLoop.now() + Client.RELEASE_MILLIS)) {
      throw RinglockException.lost(loss().orElseThrow());
    }
  }

  /**
   * Closes the locks together, and returns one that may not have lasted. Null entries are skipped.
   */
  static Lock closeAll(Lock[] locks) {
    long started = 0; // It has a bit for each of at most 64 locks, and so needs no memory.
    for (int i = locks.length - 1; i >= 0; i--) {
      started |= locks[i] != null && locks[i].startRelease() ? 1L << i : 0;
    }
    long end = EventLoop.now() + Client.RELEASE_MILLIS;
    Lock lost = null;
    for (int i = locks.length - 1; i >= 0; i--) {
      if ((started & 1L << i) != 0 && !locks[i].awaitRelease(end)) {
        lost = locks[i];
      }
    }
    return lost;
  }

  /** Starts the maximum hold. After a failure, the caller must close the lock. */
  void limit(Client client, Moment start, long millis) {
    var deadline = new Deadline(start, TimeUnit.MILLISECONDS.toNanos(millis));
    var maximum = new MaximumHold(client, this, deadline, hold.marginMillis());
    synchronized (mutex) {
      limit = maximum;
    }
    maximum.start();
  }

  /** Makes a loss raise the signal of the set to which the lock belongs. */
  void alsoRaise(Signal signal) {
    synchronized (mutex) {
      lossOfSet = signal;
      if (lost) {
        signal.raise();
      }
    }
  }

  boolean isPastLimit() {
    synchronized (mutex) {
      return overran || limit != null && limit.leftNanos() == 0;
    }
  }

  /** It needs neither memory nor a new thread. An earlier loss remains the reason. */
  void onLimitReached() {
    synchronized (mutex) {
      overran |= !lost && !closed && validity.leftNanos() > 0;
      onLost();
    }
  }

  /** Releases a lock that the application has not closed, in the event loop. */
  void releaseAsLost() {
    entry.remove();
    hold.release(true, _ -> {});
  }

  boolean isClosed() {
    synchronized (mutex) {
      return closed;
    }
  }

  /** Returns whether the application has closed the lock after it may have been lost. */
  boolean wasClosedLate() {
    synchronized (mutex) {
      return closed && !closedInTime;
    }
  }

  void onWanted() {
    demand.raise();
  }

  /** It needs neither memory nor a new thread. */
  void onLost() {
    synchronized (mutex) {
      if (lost || closed) {
        return;
      }
      lost = true;
      try {
        if (interrupter != null) {
          interrupter.onLost();
        }
      } finally {
        loss.raise();
        if (lossOfSet != null) {
          lossOfSet.raise();
        }
      }
    }
  }

  // The caller has the mutex.
  private long leftNanos() {
    long left = lost || closed ? 0 : validity.leftNanos();
    if (left > 0 && limit != null) {
      left = Math.min(left, limit.leftNanos());
      overran = left == 0;
    }
    return left;
  }

  /** Closes the lock without waiting for a server. It returns false if it was closed already. */
  private boolean startRelease() {
    synchronized (mutex) {
      if (closed) {
        return false;
      }
      closedInTime = leftNanos() > 0;
      closedPastLimit = isPastLimit();
      closed = true;
      if (lost && interrupter != null) {
        interrupter.onLostLockClosed();
      }
    }
    try {
      CompletableFuture<Boolean> answer = new CompletableFuture<>();
      loop.execute(() -> release(answer));
      confirmed = answer;
    } catch (RinglockException | OutOfMemoryError e) {
      loop.reportFailure(e); // The recovery releases every closed lock.
    }
    return true;
  }

  private void release(CompletableFuture<Boolean> answer) {
    entry.remove();
    if (limit != null) {
      limit.stop();
    }
    hold.release(wasClosedLate(), answer::complete);
  }

  /** Returns whether the lock is known to have been held until it was closed. */
  private boolean awaitRelease(long end) {
    try {
      boolean wasHeld = confirmed != null && awaitUninterruptibly(confirmed, end);
      return closedInTime || wasHeld && !closedPastLimit;
    } catch (OutOfMemoryError e) {
      loop.reportFailure(e);
      return closedInTime;
    }
  }

  private static boolean awaitUninterruptibly(CompletableFuture<Boolean> confirmed, long end) {
    boolean interrupted = false;
    try {
      while (true) {
        try {
          return confirmed.get(end - EventLoop.now(), TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
          interrupted = true;
        }
      }
    } catch (ExecutionException | TimeoutException e) {
      return false;
    } finally {
      if (interrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }
}
