package ringlock;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Collection;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * Describes several locks to take together. It is immutable and reusable. The order of the names
 * cannot cause a deadlock, and after a failure the program has none of them.
 */
public final class LockSetRequest {
  private static final int NAMES_MAX = 64;
  private static final long FIRST_PATIENCE_MILLIS = 1000;
  private static final long PATIENCE_MILLIS_MAX = 32_000;

  // The clients of all languages use this order.
  private static final Comparator<String> ORDER =
      Comparator.comparing(name -> name.getBytes(StandardCharsets.UTF_8), Arrays::compareUnsigned);

  private final Client client;
  private final List<LockSpec> specs;

  private LockSetRequest(Client client, List<LockSpec> specs) {
    this.client = client;
    this.specs = specs;
  }

  static LockSetRequest of(
      Client client, Collection<String> names, Function<String, LockSpec> specOf) {
    List<LockSpec> specs = names.stream().distinct().sorted(ORDER).map(specOf).toList();
    if (specs.isEmpty() || specs.size() > NAMES_MAX) {
      throw new RinglockException("invalid", "a call takes 1 to " + NAMES_MAX + " names");
    }
    specs.forEach(LockSpec::check);
    return new LockSetRequest(client, specs);
  }

  /** Returns a request with a maximum hold, which starts when all locks are held. */
  public LockSetRequest maxHold(Duration maximum) {
    return new LockSetRequest(client, specs.stream().map(spec -> spec.limited(maximum)).toList());
  }

  /** Waits for all locks. */
  public LockSet acquire() throws InterruptedException {
    return take(Exchange.NO_TIMEOUT).orElseThrow();
  }

  /** Takes the locks if all are free. */
  public Optional<LockSet> tryAcquire() throws InterruptedException {
    return take(0);
  }

  /** Waits for all locks, and returns nothing if one is still in use after the time. */
  public Optional<LockSet> tryAcquire(Duration wait) throws InterruptedException {
    return take(EventLoop.millis(wait));
  }

  // Other programs may use another order, so the call never keeps some names for long while it
  // waits for another, but releases them and starts again.
  private Optional<LockSet> take(long waitMillis) throws InterruptedException {
    long end = EventLoop.now() + waitMillis;
    for (long patience = FIRST_PATIENCE_MILLIS; ; ) {
      Lock[] parts = new Lock[specs.size()];
      Optional<LockSet> result = Optional.empty();
      boolean isCutShort = false;
      try {
        for (int i = 0; i < parts.length; i++) {
          long rest = Math.max(0, end - EventLoop.now());
          isCutShort = i > 0 && patience < rest;
          parts[i] = new Acquisition(client, specs.get(i), isCutShort ? patience : rest).run();
        }
        if (Arrays.stream(parts).noneMatch(part -> part.validFor().isZero())) {
          result = Optional.of(handOver(parts));
          return result;
        }
      } catch (RinglockException e) {
        // A short wait also gives up on an outage that the caller would have sat out.
        boolean isOutage = e.is("unavailable") && patience < PATIENCE_MILLIS_MAX;
        if (isCutShort && (e.is("timeout") || isOutage)) {
          patience = Math.min(2 * patience, PATIENCE_MILLIS_MAX);
        } else if (e.is("busy") || e.is("timeout")) {
          return result;
        } else {
          throw e;
        }
      } finally {
        if (result.isEmpty()) {
          Lock.closeAll(parts);
        }
      }
    }
  }

  private LockSet handOver(Lock[] parts) {
    long maxHoldMillis = specs.getFirst().maxHoldMillis();
    if (maxHoldMillis > 0) {
      Moment start = Moment.roundingDown();
      for (Lock part : parts) {
        part.limit(client, start, maxHoldMillis);
      }
    }
    return new LockSet(client.loop, specs.stream().map(spec -> spec.name().name()).toList(), parts);
  }
}
