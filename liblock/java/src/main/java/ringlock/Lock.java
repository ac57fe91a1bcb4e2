package ringlock;

import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;

/** A granted lock, semaphore slot or leadership. Any thread may use it and close it. */
public final class Lock implements AutoCloseable {
  private final EventLoop loop;
  private final Hold hold;
  private final long token;
  private final Lease lease;
  private final Signal loss = new Signal();
  private final Signal demand = new Signal();

  private final Object mutex = new Object();
  private boolean lost;
  private boolean closed;
  private Interrupter interrupter;

  Lock(EventLoop loop, Hold hold, long token, Lease lease) {
    this.loop = loop;
    this.hold = hold;
    this.token = token;
    this.lease = lease;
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
      if (lost && interrupter != null) {
        interrupter.onLostLockClosed();
      }
    }
    CompletableFuture<Boolean> confirmed = new CompletableFuture<>();
    loop.execute(() -> release(!valid, confirmed));
    if (!confirmed.join() && !valid) {
      throw RinglockException.lost();
    }
  }

  void onWanted() {
    demand.raise();
  }

  void onLost() {
    synchronized (mutex) {
      if (lost || closed) {
        return;
      }
      lost = true;
      if (interrupter != null) {
        interrupter.onLost();
      }
      loss.raise();
    }
  }

  private void release(boolean wasLost, CompletableFuture<Boolean> confirmed) {
    EventLoop.Timer limit = loop.timer();
    limit.set(Client.RELEASE_MILLIS, () -> confirmed.complete(false));
    hold.release(
        wasLost,
        wasHeld -> {
          limit.cancel();
          confirmed.complete(wasHeld);
        });
  }
}
