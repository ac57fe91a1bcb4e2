package ringlock;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.ThreadLocalRandom;

/** Renews the deadline of a session or a stream, and reports when it has passed. */
final class Lease {
  private static final long RENEWAL_MILLIS_MIN = 20;

  // Timers stop during suspend, so the deadline is checked at least this often.
  private static final long CHECK_MILLIS = 250;

  /** The session or stream that the lease belongs to. */
  interface Owner {
    /** Prepares a renewal. */
    Exchange renewal(Server server);

    default void onRenewed(Server server, Reply reply) {}

    void onLost();
  }

  /** How many renewals may be in flight before one replaces the oldest, and their least spacing. */
  record Pace(int inFlightMax, long spacingMillis) {}

  private final Servers servers;
  private final Owner owner;
  private final Pace pace;
  private final EventLoop.Timer check;
  private final EventLoop.Timer nextAttempt;
  private final Deque<Exchange> inFlight = new ArrayDeque<>();

  // The monitor guards this field, which is null once the lease has ended.
  private Deadline deadline;

  Lease(EventLoop loop, Servers servers, Owner owner, Pace pace, Deadline deadline) {
    this.servers = servers;
    this.owner = owner;
    this.pace = pace;
    this.deadline = deadline;
    check = loop.timer();
    nextAttempt = loop.timer();
    check.set(Math.min(leftMillis(), CHECK_MILLIS), this::checkDeadline);
    scheduleRenewal();
  }

  /** Returns the time until the deadline to any thread. Once it is zero, it stays zero. */
  synchronized long leftNanos() {
    long left = deadline == null ? 0 : deadline.leftNanos();
    if (left == 0) {
      deadline = null;
    }
    return left;
  }

  void end() {
    synchronized (this) {
      deadline = null;
    }
    check.cancel();
    nextAttempt.cancel();
    closeAttempts();
  }

  private long leftMillis() {
    return leftNanos() / 1_000_000;
  }

  private synchronized void extend(Deadline next) {
    long left = leftNanos();
    if (left > 0 && next.leftNanos() > left) {
      deadline = next;
    }
  }

  private void checkDeadline() {
    long left = leftMillis();
    if (left == 0) {
      lose();
    } else {
      check.set(Math.min(left, CHECK_MILLIS), this::checkDeadline);
    }
  }

  private void lose() {
    end();
    owner.onLost();
  }

  // The jitter spreads the renewals of clients that started together.
  private void scheduleRenewal() {
    long delay = (long) (leftMillis() / 3.0 * ThreadLocalRandom.current().nextDouble(0.85, 1));
    nextAttempt.set(Math.max(delay, RENEWAL_MILLIS_MIN), () -> renew(servers.rotation()));
  }

  private void renew(Servers.Rotation rotation) {
    long left = leftMillis();
    if (left == 0) {
      lose();
      return;
    }
    if (inFlight.size() == pace.inFlightMax()) {
      inFlight.remove().close();
    }
    // Attempts become more frequent near the deadline, so that the end of an outage is not missed.
    long patience = Math.max(pace.spacingMillis(), Math.min(left / 4, rotation.timeoutMillis()));
    Moment sent = new Moment();
    Exchange attempt = owner.renewal(rotation.server());
    inFlight.add(attempt);
    attempt.send(
        reply -> {
          extend(new Deadline(sent, reply));
          owner.onRenewed(attempt.server, reply);
          rotation.onAnswer(attempt.server);
          closeAttempts();
          scheduleRenewal();
        },
        error -> {
          boolean latest = attempt == inFlight.peekLast() && attempt.server == rotation.server();
          inFlight.remove(attempt);
          if (error.is("gone")) {
            lose();
          } else if (latest) {
            long pause = Math.min(rotation.advance(error), patience);
            nextAttempt.set(pause, () -> renew(rotation));
          }
        });
    nextAttempt.set(
        patience,
        () -> {
          rotation.advance(RinglockException.unavailable(attempt.server + " does not answer"));
          renew(rotation);
        });
  }

  private void closeAttempts() {
    inFlight.forEach(Exchange::close);
    inFlight.clear();
  }
}
