package ringlock;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedSet;

/** Reads the outcomes of a session's arrivals one after another, so it needs one connection. */
final class Outcomes {
  private final Session session;
  private final Client client;
  private final RepeatedRequest request;

  // Each arrival of the session is in the queue at most once. The first one is being read.
  private final SequencedSet<SessionArrival> queue = new LinkedHashSet<>();

  Outcomes(Client client, Session session) {
    this.session = session;
    this.client = client;
    request = new RepeatedRequest(client);
  }

  void add(SessionArrival arrival) {
    if (queue.add(arrival) && queue.size() == 1) {
      readFirst();
    }
  }

  void remove(SessionArrival arrival) {
    boolean wasFirst = !queue.isEmpty() && queue.getFirst() == arrival;
    queue.remove(arrival);
    if (wasFirst) {
      readFirst();
    }
  }

  void stop() {
    queue.clear();
    request.cancel();
  }

  // A server that lags behind answers "waiting", which counts as a failure like any other reply.
  private void readFirst() {
    request.cancel();
    if (queue.isEmpty()) {
      return;
    }
    SessionArrival arrival = queue.getFirst();
    Request get = session.request("GET", "/barriers/" + arrival.number(), "");
    request.start(
        (server, timeout) -> new Exchange(client, server, get, timeout),
        reply -> arrival.onPassed(Arrival.resultIn(reply)),
        error -> onFailure(arrival, error));
  }

  private void onFailure(SessionArrival arrival, RinglockException error) {
    if (error.is("gone")) {
      session.lose(error);
    } else if (error.is("broken")) {
      arrival.fail(error);
    } else if (error.isFinal()) {
      arrival.onRefused(error);
    } else {
      List.copyOf(queue).forEach(each -> each.onSetback(error));
    }
  }
}
