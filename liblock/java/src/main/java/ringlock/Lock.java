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
  private final Lease lease;
  private final Signal loss;
  private final Signal demand;
  private final Roster<Lock> entry;

  private final Object mutex = new Object();
  private boolean lost;
  private boolean closed;
  private boolean closedInTime;
  private Interrupter interrupter;

  Lock(EventLoop loop, Hold hold, long token, Lease lease) {
    this.loop = loop;
    this.hold = hold;
    this.token = token;
    this.lease = lease;
    loss = new Signal(loop.notifier);
    demand = new Signal(loop.notifier);
    entry = lease.locks.add(this);
  }

  /** Returns the fencing token. A later conflicting holder has a higher one. */
  public long token() {
    return token;
  }

  /** Returns how long the lock is certainly still held. Once it is zero, it stays zero. */
  public Duration validFor() {
    synchronized (mutex) {
      long left = lost || closed ? 0 : lease.leftNanos();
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
      return closedInTime || !validFor().isZero() ? Optional.empty() : Optional.of(lease.loss());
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
   *     until now
   */
  @Override
  public void close() {
    boolean valid;
    synchronized (mutex) {
      if (closed) {
        return;
      }
      valid = !lost && lease.leftNanos() > 0;
      closed = true;
      closedInTime = valid;
      if (lost && interrupter != null) {
        interrupter.onLostLockClosed();
      }
    }
    if (!releaseAndWait() && !valid) {
      throw RinglockException.lost(lease.loss());
    }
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
      }
    }
  }

  /** Returns whether a server confirms that the lock was held until now. */
  private boolean releaseAndWait() {
    try {
      CompletableFuture<Boolean> confirmed = new CompletableFuture<>();
      loop.execute(
          () -> {
            entry.remove();
            hold.release(wasClosedLate(), confirmed::complete);
          });
      return awaitUninterruptibly(confirmed);
    } catch (RinglockException | OutOfMemoryError e) {
      loop.reportFailure(e); // The recovery releases every closed lock.
      return false;
    }
  }

  private static boolean awaitUninterruptibly(CompletableFuture<Boolean> confirmed) {
    long end = EventLoop.now() + Client.RELEASE_MILLIS;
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
