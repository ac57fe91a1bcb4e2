package ringlock;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/** The life of one HTTP session, from its opening to its end (docs/reference/http-sessions.md). */
final class Session implements Client.Activity {
  // An unused session stays for a third of its lease, or for this long until that is known.
  private static final long OPENING_LINGER_MILLIS = 5000;

  final Client client;
  final Operations operations;
  final EventPoll events;
  final Outcomes outcomes;

  private final RepeatedRequest openOrClose;
  private final EventLoop.Timer timer;

  // A request stays until its release is answered. The cluster's limits bound this set.
  private final Set<SessionRequest> requests = new LinkedHashSet<>();

  private Moment openSent;
  private String id;
  private String secret;
  private Lease lease;
  private long marginMillis;
  private long lingerMillis = OPENING_LINGER_MILLIS;
  private boolean ended;
  private boolean closing;

  /** With a lease of 0, the cluster chooses it. */
  Session(Client client, long leaseMillis, String label) {
    this.client = client;
    operations = new Operations(client, this);
    events = new EventPoll(client, this);
    outcomes = new Outcomes(client, this);
    timer = client.loop.timer();
    openOrClose = new RepeatedRequest(client);
    client.activities.add(this);
    Map<String, Object> fields =
        leaseMillis == 0 ? Map.of("label", label) : Map.of("lease_ms", leaseMillis, "label", label);
    Request open = Request.post("/v1/sessions", fields);
    openOrClose.start(
        (server, timeout) -> {
          openSent = new Moment();
          return new Exchange(client, server, open, timeout);
        },
        this::onOpened,
        this::onOpenFailed);
  }

  <T extends SessionRequest> T add(T request) {
    timer.cancel();
    requests.add(request);
    operations.add(request);
    return request;
  }

  void remove(SessionRequest request) {
    requests.remove(request);
    closeIfUnused();
  }

  /** Returns the lease, or null while the session is being opened. */
  Lease lease() {
    return lease;
  }

  long marginMillis() {
    return marginMillis;
  }

  boolean hasEnded() {
    return ended;
  }

  /** Returns whether the session can be used, and ends it if its deadline has passed. */
  boolean checkValid() {
    if (lease != null && lease.leftNanos() == 0) {
      onLost();
    }
    return !ended;
  }

  Request request(String method, String suffix, String body) {
    return new Request(method, "/v1/sessions/" + id + suffix, body, secret);
  }

  /** Cleans up. The locks have been signalled already. */
  void onLost() {
    end(SessionRequest::onSessionLost);
  }

  void lose(RinglockException cause) {
    if (lease != null) {
      lease.end(cause);
    }
    onLost();
  }

  @Override
  public void onClientClosed() {
    lose(RinglockException.closed());
  }

  @Override
  public void onShutdown() {
    closeIfUnused();
  }

  // All calls have ended, so each request either belongs to an open lock or has to be released.
  @Override
  public void recover(RinglockException error) {
    if (lease != null && ended) {
      lease.end(error.getCause());
    }
    ended = false;
    closing = false;
    openOrClose.cancel();
    events.stop();
    outcomes.stop();
    operations.reset();
    List.copyOf(requests).forEach(SessionRequest::recover);
    if (lease == null) {
      onLost();
    } else if (checkValid()) {
      lease.restart();
      events.start();
      closeIfUnused();
    }
  }

  private void onOpened(Reply reply) {
    id = reply.identifier("id");
    secret = reply.identifier("secret");
    marginMillis = Math.max(0, reply.number("lease_ms") - reply.number("valid_ms"));
    lingerMillis = reply.number("lease_ms") / 3;
    lease = new Lease(client, this, new Deadline(openSent, reply));
    if (checkValid()) {
      operations.flush();
      closeIfUnused();
    }
  }

  private void onOpenFailed(RinglockException error) {
    if (error.isFinal()) {
      end(each -> each.onRefused(error));
    } else {
      List.copyOf(requests).forEach(each -> each.onSetback(error));
    }
  }

  private void end(Consumer<SessionRequest> notify) {
    if (ended) {
      return;
    }
    ended = true;
    if (lease != null) {
      lease.end(null);
    }
    timer.cancel();
    openOrClose.cancel();
    events.stop();
    outcomes.stop();
    operations.limitAttempts();
    List.copyOf(requests).forEach(notify);
    closeIfUnused();
  }

  // Closing frees all locks, so it must wait until the application has released each of them.
  private void closeIfUnused() {
    if (!requests.isEmpty() || closing) {
      return;
    }
    if (!ended) {
      timer.set(client.isShuttingDown() ? 0 : lingerMillis, this::onLost);
    } else if (lease == null) {
      client.activities.remove(this);
    } else {
      closing = true;
      timer.set(Client.RELEASE_MILLIS, this::stopClosing);
      // A lock remains only if its release was given up after a loss.
      Request close = request("DELETE", "?lost=true", "");
      openOrClose.start(
          (server, timeout) -> new Exchange(client, server, close, timeout),
          reply -> stopClosing(),
          error -> {
            if (error.is("gone")) {
              stopClosing();
            }
          });
    }
  }

  private void stopClosing() {
    timer.cancel();
    openOrClose.cancel();
    client.activities.remove(this);
  }
}
