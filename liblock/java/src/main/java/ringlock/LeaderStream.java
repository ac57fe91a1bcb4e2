package ringlock;

/** Follows the leader of an election at one server after another. */
final class LeaderStream extends LeaderWatch {
  // A watch is opened again after this time, so that a frozen server is noticed.
  private static final long PERIOD_MILLIS = 5000;

  private final Request get;
  private final RepeatedRequest request;
  private final EventLoop.Timer reopen;
  private Outage outage;

  LeaderStream(Client client, String query) {
    super(client);
    get = new Request("GET", "/v1/leader/watch" + query);
    request = new RepeatedRequest(client);
    reopen = client.loop.timer();
  }

  @Override
  void start() {
    outage = client.newOutage();
    request.start(
        (server, timeout) -> new Exchange(client, server, get, timeout).streaming(),
        this::onLine,
        error -> {
          if (reopen.isSet()) {
            reopen.cancel();
            outage = client.newOutage();
          }
          failIfFinal(error, outage);
        });
  }

  @Override
  void stop() {
    reopen.cancel();
    request.cancel();
  }

  private void onLine(Reply line) {
    if (line.text("event").equals("leader") || line.is("event", "no_leader")) {
      add(LeaderQuery.leaderIn(line));
    }
    if (!reopen.isSet()) {
      reopen.set(PERIOD_MILLIS, this::start);
    }
  }
}
