package ringlock;

import java.util.Map;

/** One arrival at a barrier. It moves to another server only if it cannot have been counted. */
final class Arrival extends Call<Barrier.Result> {
  // A server that sends heartbeats at all does so every 20 s.
  private static final long SILENCE_MILLIS = 45_000;
  private static final long PROBE_MILLIS = 25_000;

  private final Map<String, Object> fields;
  private final long end;
  private final RepeatedRequest request;
  private final EventLoop.Timer limit;
  private final EventLoop.Timer nextProbe;
  private Exchange probe;

  Arrival(Client client, Map<String, Object> fields, long waitMillis) {
    super(client);
    this.fields = fields;
    end = EventLoop.now() + waitMillis;
    request = new RepeatedRequest(client);
    limit = client.loop.timer();
    nextProbe = client.loop.timer();
  }

  @Override
  void start() {
    // The server ends the wait, because only it can withdraw without breaking the barrier.
    limit.set(
        leftMillis() + ANSWER_MILLIS,
        () -> fail(RinglockException.unavailable("no server has answered within the wait")));
    Outage outage = client.newOutage();
    request.start(this::attempt, this::onLine, error -> onFailure(error, outage));
  }

  @Override
  void abandon() {
    limit.cancel();
    stopProbing();
    request.abandon();
  }

  // Older servers send no heartbeats, so only another request shows whether they have vanished.
  private void probe() {
    Server server = request.exchange().server;
    probe = new Exchange(client, server, new Request("GET", "/health"), PROBE_MILLIS);
    probe.send(
        reply -> nextProbe.set(PROBE_MILLIS, this::probe),
        error -> {
          if (probe.hasResponse()) {
            nextProbe.set(PROBE_MILLIS, this::probe);
          } else {
            failInDoubt(error);
          }
        });
  }

  private void stopProbing() {
    nextProbe.cancel();
    if (probe != null) {
      probe.close();
    }
  }

  private long leftMillis() {
    return Math.max(1, end - EventLoop.now());
  }

  private Exchange attempt(Server server, long timeoutMillis) {
    stopProbing();
    nextProbe.set(PROBE_MILLIS, this::probe);
    Request post = Request.waiting("/v1/barriers", fields, leftMillis());
    return new Exchange(client, server, post, timeoutMillis)
        .streaming()
        .allowSilence(Exchange.NO_TIMEOUT);
  }

  private void onLine(Reply line) {
    stopProbing();
    if (line.is("event", "heartbeat")) {
      request.exchange().allowSilence(SILENCE_MILLIS);
    } else {
      succeed(new Barrier.Result((int) line.number("index"), line.texts("values")));
      limit.cancel();
      request.cancel();
    }
  }

  private void onFailure(RinglockException error, Outage outage) {
    if (error.isRefusal() || error.is("limit") || !request.exchange().wasSent()) {
      failIfFinal(error, outage);
    } else {
      failInDoubt(error);
    }
  }

  private void failInDoubt(RinglockException error) {
    fail(
        RinglockException.unavailable(
            "the arrival may have been counted, so it is not repeated; " + error.getMessage()));
  }
}
