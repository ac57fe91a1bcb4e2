package ringlock;

import java.util.HashMap;
import java.util.Map;

/** Polls for the events of a session while a request waits or a holder wants to be notified. */
final class EventPoll {
  // A server answers after 10 s at the latest.
  private static final long SILENCE_MILLIS = 25_000;
  private static final long OVERDUE_MILLIS = 1000;

  private final Session session;
  private final Client client;
  private final RepeatedRequest request;
  private final EventLoop.Timer overdue;

  // A request subscribes before it is sent, because its event can overtake its result.
  private final Map<Long, SessionRequest> subscribers = new HashMap<>();
  private long after;
  private boolean polling;

  EventPoll(Client client, Session session) {
    this.session = session;
    this.client = client;
    request = new RepeatedRequest(client);
    overdue = client.loop.timer();
  }

  void subscribe(SessionRequest subscriber) {
    subscribers.put(subscriber.number(), subscriber);
  }

  void unsubscribe(SessionRequest subscriber) {
    subscribers.remove(subscriber.number());
  }

  void start() {
    if (!polling) {
      poll();
    }
  }

  void stop() {
    polling = false;
    overdue.cancel();
    request.cancel();
  }

  /** Replaces a poll that misses an event, or whose server the renewals have left. */
  void onRenewed(Server server, long lastEvent) {
    if (polling && request.exchange().server != server) {
      overdue.set(0, this::poll);
    } else if (polling && lastEvent > after && !overdue.isSet()) {
      overdue.set(OVERDUE_MILLIS, this::poll);
    }
  }

  private void poll() {
    overdue.cancel();
    request.cancel();
    polling = !subscribers.isEmpty() && !session.hasEnded();
    if (polling) {
      Request get = session.request("GET", "/events?after=" + after, "");
      request.start(
          (server, timeout) -> new Exchange(client, server, get, SILENCE_MILLIS),
          this::onEvents,
          error -> {
            if (error.is("gone")) {
              session.lose(error);
            }
          });
    }
  }

  private void onEvents(Reply reply) {
    for (Reply event : reply.objects("events")) {
      LockStatus status = LockStatus.of(event);
      after = Math.max(after, event.number("number"));
      SessionRequest subscriber = subscribers.get(status.lock());
      if (subscriber != null) {
        subscriber.onStatus(status);
      }
    }
    poll();
  }
}
