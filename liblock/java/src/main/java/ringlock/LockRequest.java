package ringlock;

import java.time.Duration;
import java.util.Optional;

/** Describes a lock to take. It is immutable and reusable. Locks are not reentrant. */
public final class LockRequest {
  private final Client client;
  private final LockSpec spec;

  LockRequest(Client client, LockSpec spec) {
    this.client = client;
    this.spec = spec;
  }

  /** Returns a request whose holder is notified when somebody waits for the lock. */
  public LockRequest notifyWhenWanted() {
    return with("notify", true);
  }

  /**
   * Returns a request whose lock is lost this long after the program has received it. The client
   * releases the lock a margin later, even if the program never closes it.
   */
  public LockRequest maxHold(Duration maximum) {
    return new LockRequest(client, spec.limited(maximum));
  }

  /** Waits for the lock. */
  public Lock acquire() throws InterruptedException {
    return take(Exchange.NO_TIMEOUT);
  }

  /** Takes the lock if it is free. */
  public Optional<Lock> tryAcquire() throws InterruptedException {
    return takeUnlessBusy(0);
  }

  /** Waits for the lock, and returns nothing if it is still in use after the time. */
  public Optional<Lock> tryAcquire(Duration wait) throws InterruptedException {
    return takeUnlessBusy(EventLoop.millis(wait));
  }

  LockRequest with(String field, Object value) {
    return new LockRequest(client, spec.with(field, value));
  }

  Optional<Lock> takeUnlessBusy(long waitMillis) throws InterruptedException {
    Lock lock = null;
    try {
      lock = take(waitMillis);
      return Optional.of(lock);
    } catch (OutOfMemoryError e) {
      if (lock != null) {
        lock.close();
      }
      throw e;
    } catch (RinglockException e) {
      if (e.is("busy") || e.is("timeout")) {
        return Optional.empty();
      }
      throw e;
    }
  }

  private Lock take(long waitMillis) throws InterruptedException {
    Lock lock = new Acquisition(client, spec, waitMillis).run();
    try {
      if (spec.maxHoldMillis() > 0) {
        lock.limit(client, Moment.roundingDown(), spec.maxHoldMillis());
      }
      return lock;
    } catch (RinglockException | OutOfMemoryError e) {
      lock.close();
      throw e;
    }
  }
}
