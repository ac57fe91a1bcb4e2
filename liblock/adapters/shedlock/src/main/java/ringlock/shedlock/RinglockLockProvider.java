package ringlock.shedlock;

import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import net.javacrumbs.shedlock.core.AbstractSimpleLock;
import net.javacrumbs.shedlock.core.ClockProvider;
import net.javacrumbs.shedlock.core.LockConfiguration;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.core.SimpleLock;
import net.javacrumbs.shedlock.support.LockException;
import ringlock.Lock;
import ringlock.Ringlock;
import ringlock.RinglockException;

/**
 * Takes ShedLock's locks in a Ringlock cluster. A lock lasts as long as its job, so {@code
 * lockAtMostFor} is ignored. If the lock may be lost, the thread that took it is interrupted.
 */
public final class RinglockLockProvider implements LockProvider {
  private final Ringlock client;

  /** Creates a provider. The application remains responsible for closing the client. */
  public RinglockLockProvider(Ringlock client) {
    this.client = Objects.requireNonNull(client);
  }

  @Override
  public Optional<SimpleLock> lock(LockConfiguration configuration) {
    Duration atLeast = Duration.between(ClockProvider.now(), configuration.getLockAtLeastUntil());
    try {
      // After a cold start, a plain try would be refused everywhere, and nobody would run the job.
      Optional<Lock> lock =
          client.once(configuration.getName(), atLeast.isNegative() ? Duration.ZERO : atLeast);
      return lock.isEmpty() ? Optional.empty() : wrap(configuration, lock.get());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new LockException(configuration.getName() + " was interrupted before it started", e);
    } catch (RinglockException e) {
      throw new LockException(configuration.getName() + " cannot start: " + e.getMessage(), e);
    }
  }

  private static Optional<SimpleLock> wrap(LockConfiguration configuration, Lock lock) {
    try {
      return Optional.of(new JobLock(configuration, lock.interruptOnLoss()));
    } catch (OutOfMemoryError e) {
      lock.close();
      throw e;
    }
  }

  private static final class JobLock extends AbstractSimpleLock {
    private final Lock lock;

    JobLock(LockConfiguration configuration, Lock lock) {
      super(configuration);
      this.lock = lock;
    }

    @Override
    protected void doUnlock() {
      try {
        lock.close();
      } catch (RinglockException e) {
        throw new LockException(lockConfiguration.getName() + ": " + e.getMessage(), e);
      }
    }
  }
}
