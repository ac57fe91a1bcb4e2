package ringlock;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/** The life of one HTTP session, from its opening to its end (docs/http-sessions.md). */
final class Session implements Lease.Owner, Client.Activity {
  private static final Lease.Pace PACE = new Lease.Pace(2, 500);

  final Operations operations;
  final EventPoll events;

  private final Client client;
  private final long leaseMillis;
  private final boolean shared;
  private final RepeatedRequest openOrClose;
  private final EventLoop.Timer timer;

  // A hold stays until its release is answered. The cluster's limits on locks bound this set.
  private final Set<SessionHold> holds = new LinkedHashSet<>();

  private Moment openSent;
  private String id;
  private String secret;
  private Lease lease;
  private boolean ended;
  private boolean closing;

  Session(Client client, long leaseMillis, String label, boolean shared) {
    this.client = client;
    this.leaseMillis = leaseMillis;
    this.shared = shared;
    operations = new Operations(client, this);
    events = new EventPoll(client, this);
    timer = client.loop.timer();
    client.activities.add(this);
    Request open = Request.post("/v1/sessions", Map.of("lease_ms", leaseMillis, "label", label));
    openOrClose = new RepeatedRequest(client);
    openOrClose.start(
        (server, timeout) -> {
          openSent = new Moment();
          return new Exchange(client, server, open, timeout);
        },
        this::onOpened,
        this::onOpenFailed);
  }

  SessionHold add(Acquisition call) {
    timer.cancel();
    SessionHold hold = new SessionHold(this, call);
    holds.add(hold);
    operations.add(hold);
    return hold;
  }

  void remove(SessionHold hold) {
    holds.remove(hold);
    closeIfUnused();
  }

  /** Returns the lease, or null while the session is being opened. */
  Lease lease() {
    return lease;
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
    return new Request(method, "/v1/sessions/" + id + suffix, body, secret, false);
  }

  @Override
  public Exchange renewal(Server server) {
    return new Exchange(client, server, request("PUT", "", ""), Exchange.NO_TIMEOUT);
  }

  @Override
  public void onRenewed(Server server, Reply reply) {
    events.onRenewed(server, reply.number("last_event"));
  }

  @Override
  public void onLost() {
    end(SessionHold::onSessionLost);
  }

  @Override
  public void onClientClosed() {
    onLost();
  }

  private void onOpened(Reply reply) {
    id = reply.identifier("id");
    secret = reply.identifier("secret");
    lease = new Lease(client.loop, client.servers, this, PACE, new Deadline(openSent, reply));
    if (checkValid()) {
      operations.flush();
      closeIfUnused();
    }
  }

  private void onOpenFailed(RinglockException error) {
    if (!error.isRefusal()) {
      List.copyOf(holds).forEach(hold -> hold.onSetback(error));
    } else if (!error.is("unsupported") && !error.is("not_found")) {
      end(hold -> hold.call.onRefused(error));
    } else if (client.sessions.fallBack()) {
      end(hold -> hold.call.onRetry(true));
    } else {
      String advice =
          error.is("not_found") ? "the server has no sessions; update it, or set no lease: " : "";
      var unsupported = new RinglockException("unsupported", advice + error.getMessage());
      end(hold -> hold.call.onRefused(unsupported));
    }
  }

  private void end(Consumer<SessionHold> notify) {
    if (ended) {
      return;
    }
    ended = true;
    client.activities.remove(this);
    timer.cancel();
    openOrClose.cancel();
    if (lease != null) {
      lease.end();
    }
    events.stop();
    operations.limitAttempts();
    List.copyOf(holds).forEach(notify);
    closeIfUnused();
  }

  // Closing frees all locks, so it must wait until the application has released each of them.
  private void closeIfUnused() {
    if (!holds.isEmpty() || closing) {
      return;
    }
    if (!ended) {
      timer.set(shared || lease == null ? leaseMillis / 3 : 0, this::onLost);
    } else if (lease != null) {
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
  }
}
