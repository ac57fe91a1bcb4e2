package ringlock;

import java.util.LinkedList;
import java.util.concurrent.ThreadLocalRandom;

/** Renews the deadline of a session, and reports when it has passed. */
final class Lease implements Validity {
  private static final long RENEWAL_MILLIS_MIN = 20;

  // A further attempt replaces the oldest one.
  private static final int IN_FLIGHT_MAX = 2;
  private static final long SPACING_MILLIS_MIN = 500;

  // Timers stop during suspend, so the deadline is checked at least this often.
  static final long CHECK_MILLIS = 250;

  /** The locks that are signalled when the lease ends. */
  final Roster<Lock> locks = new Roster<>();

  private final Client client;
  private final Session session;
  private final EventLoop.Timer check;
  private final EventLoop.Timer nextAttempt;
  private final LinkedList<Exchange> inFlight = new LinkedList<>();
  private final Roster<Lease> entry;

  // The monitor guards these. The deadline is null once the lease has ended, and the failure is
  // null unless a renewal has failed since the last success.
  private Deadline deadline;
  private Throwable failure;

  Lease(Client client, Session session, Deadline deadline) {
    this.client = client;
    this.session = session;
    this.deadline = deadline;
    check = client.loop.timer();
    nextAttempt = client.loop.timer();
    check.set(Math.min(leftMillis(), CHECK_MILLIS), this::checkDeadline);
    scheduleRenewal();
    entry = client.leases.add(this);
  }

  @Override
  public synchronized long leftNanos() {
    long left = deadline == null ? 0 : deadline.leftNanos();
    if (left == 0) {
      deadline = null;
    }
    return left;
  }

  @Override
  public synchronized Loss loss() {
    return Loss.after(failure);
  }

  /** Records a failure, unless the lease has ended. A refusal says more than other errors. */
  synchronized void noteFailure(Throwable error) {
    if (leftNanos() > 0 && (refusesCaller(error) || !refusesCaller(failure))) {
      failure = error;
    }
  }

  /** Signals the locks whose lease or maximum hold has ended. It allocates no memory. */
  void signalIfEnded() {
    boolean ended = leftNanos() == 0;
    for (Roster<Lock> lock = locks.next; lock != locks; lock = lock.next) {
      if (ended) {
        lock.item.onLost();
      } else if (lock.item.isPastLimit()) {
        lock.item.onLimitReached();
      }
    }
  }

  /** Signals the open locks, and stops renewing. A deadline that has passed remains the reason. */
  void end(Throwable cause) {
    synchronized (this) {
      if (leftNanos() > 0) {
        failure = cause;
      }
      deadline = null;
    }
    signalIfEnded();
    entry.remove();
    check.cancel();
    nextAttempt.cancel();
    closeAttempts();
  }

  /** Sets the timers again after a failure of the event loop, and renews at once. */
  void restart() {
    closeAttempts();
    check.set(0, this::checkDeadline);
    nextAttempt.set(0, () -> renew(client.servers.rotation()));
  }

  private static boolean refusesCaller(Throwable error) {
    return error instanceof RinglockException refusal && refusal.refusesCaller();
  }

  private long leftMillis() {
    return leftNanos() / 1_000_000;
  }

  private synchronized void extend(Deadline next) {
    long left = leftNanos();
    if (left > 0 && next.leftNanos() > left) {
      deadline = next;
    }
    if (left > 0) {
      failure = null;
    }
  }

  private void checkDeadline() {
    if (leftNanos() == 0) {
      lose(null);
    } else {
      check.set(Math.min(leftMillis() + 1, CHECK_MILLIS), this::checkDeadline);
    }
  }

  private void lose(Throwable cause) {
    end(cause);
    session.onLost();
  }

  // The jitter spreads the renewals of clients that started together.
  private void scheduleRenewal() {
    long delay = (long) (leftMillis() / 3.0 * ThreadLocalRandom.current().nextDouble(0.85, 1));
    nextAttempt.set(Math.max(delay, RENEWAL_MILLIS_MIN), () -> renew(client.servers.rotation()));
  }

  private void renew(Servers.Rotation rotation) {
    long left = leftMillis();
    if (left == 0) {
      return; // The other timer ends the lease.
    }
    if (inFlight.size() == IN_FLIGHT_MAX) {
      inFlight.remove().close();
    }
    // Attempts become more frequent near the deadline, so that the end of an outage is not missed.
    long patience = Math.max(SPACING_MILLIS_MIN, Math.min(left / 4, rotation.timeoutMillis()));
    Moment sent = new Moment();
    Exchange attempt =
        new Exchange(
            client, rotation.server(), session.request("PUT", "", ""), Exchange.NO_TIMEOUT);
    inFlight.add(attempt);
    attempt.send(
        reply -> {
          extend(new Deadline(sent, reply));
          session.events.onRenewed(attempt.server, reply.number("last_event"));
          rotation.onAnswer(attempt.server);
          closeAttempts();
          scheduleRenewal();
        },
        error -> {
          boolean latest = attempt == inFlight.peekLast() && attempt.server == rotation.server();
          inFlight.remove(attempt);
          if (error.is("gone")) {
            lose(error);
          } else if (latest) {
            onFailure(error);
            long pause = Math.min(rotation.advance(error), patience);
            nextAttempt.set(pause, () -> renew(rotation));
          }
        });
    nextAttempt.set(
        patience,
        () -> {
          var error = RinglockException.unavailable(attempt.server + " does not answer");
          onFailure(error.from(attempt.server));
          rotation.advance(error);
          renew(rotation);
        });
  }

  private void onFailure(RinglockException error) {
    noteFailure(error);
    if (leftNanos() > 0) {
      client.reporter.report(Event.Kind.RENEWAL_FAILED, error.server(), error);
    }
  }

  private void closeAttempts() {
    inFlight.forEach(Exchange::close);
    inFlight.clear();
  }
}
