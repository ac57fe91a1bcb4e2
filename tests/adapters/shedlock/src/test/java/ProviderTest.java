import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Optional;
import java.util.UUID;
import net.javacrumbs.shedlock.core.LockProvider;
import net.javacrumbs.shedlock.test.support.AbstractLockProviderIntegrationTest;
import org.junit.jupiter.api.AfterEach;
import ringlock.Lock;
import ringlock.Ringlock;
import ringlock.shedlock.RinglockLockProvider;

/** Runs ShedLock's own suite. Each test has its own lockspace, as some leave their locks held. */
class ProviderTest extends AbstractLockProviderIntegrationTest {
  private final Ringlock.Builder builder =
      Ringlock.builder().lockspace(UUID.randomUUID().toString());
  private final Ringlock client = builder.build();
  private final Ringlock observer = builder.build();

  @AfterEach
  void closeClients() {
    client.close();
    observer.close();
  }

  @Override
  protected LockProvider getLockProvider() {
    return new RinglockLockProvider(client);
  }

  @Override
  protected void assertUnlocked(String name) {
    assertTrue(isFree(name));
  }

  @Override
  protected void assertLocked(String name) {
    assertFalse(isFree(name));
  }

  private boolean isFree(String name) {
    try {
      Optional<Lock> lock = observer.exclusive(name).tryAcquire();
      lock.ifPresent(Lock::close);
      return lock.isPresent();
    } catch (InterruptedException e) {
      throw new AssertionError(e);
    }
  }
}
