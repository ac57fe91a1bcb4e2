package ringlock;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;

/** Describes a lock to take. It is immutable and reusable. Locks are not reentrant. */
public final class LockRequest {
  private final Servers servers;
  private final String path;
  private final Map<String, Object> fields;

  LockRequest(Servers servers, String path, Map<String, Object> fields) {
    this.servers = servers;
    this.path = path;
    this.fields = fields;
  }

  /** Waits for the lock. */
  public Lock acquire() throws InterruptedException {
    return take(null, new AtomicBoolean());
  }

  /** Takes the lock if it is free. */
  public Optional<Lock> tryAcquire() throws InterruptedException {
    return tryAcquire(Duration.ZERO);
  }

  /** Waits for the lock, and returns nothing if it is still in use after the time. */
  public Optional<Lock> tryAcquire(Duration wait) throws InterruptedException {
    return takeUnlessBusy(Objects.requireNonNull(wait));
  }

  LockRequest with(String field, Object value) {
    Map<String, Object> more = new HashMap<>(fields);
    more.put(field, Objects.requireNonNull(value, field));
    return new LockRequest(servers, path, more);
  }

  /** Returns nothing only if somebody else has the job. */
  Optional<Lock> takeJob() throws InterruptedException {
    AtomicBoolean abandoned = new AtomicBoolean();
    try {
      return Optional.of(take(null, abandoned));
    } catch (RinglockException e) {
      if (!e.code().equals("busy")) {
        throw e;
      }
      if (abandoned.get()) {
        throw RinglockException.unavailable(
            "the job may not have run: its lock is taken, "
                + "possibly by an earlier attempt whose response was lost");
      }
      return Optional.empty();
    }
  }

  private Optional<Lock> takeUnlessBusy(Duration wait) throws InterruptedException {
    try {
      return Optional.of(take(wait, new AtomicBoolean()));
    } catch (RinglockException e) {
      if (e.code().equals("busy") || e.code().equals("timeout")) {
        return Optional.empty();
      }
      throw e;
    }
  }

  private Lock take(Duration wait, AtomicBoolean abandoned) throws InterruptedException {
    long start = System.nanoTime();
    return servers.withFailover(
        wait,
        (server, alive) -> {
          LockRequest request =
              wait == null
                  ? this
                  : with("wait_ms", Math.max(0, Servers.left(wait, start).toMillis()));
          return new Hold(servers, server, path, request.fields).granted(alive, abandoned);
        });
  }
}
