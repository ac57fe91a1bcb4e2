package ringlock;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Optional;
import java.util.function.Consumer;

/** Follows the leader of an election. The call ends only by failing or being cancelled. */
final class LeaderWatch extends Call<Void> {
  // A watch is opened again after this time, so that a frozen server is noticed.
  private static final long PERIOD_MILLIS = 5000;

  // A listener that falls further behind misses the oldest changes.
  private static final int BACKLOG_MAX = 1024;

  private final Request get;
  private final RepeatedRequest request;
  private final EventLoop.Timer reopen;
  private final Deque<Optional<Leader>> backlog = new ArrayDeque<>(); // The monitor guards it.
  private Optional<Leader> last;
  private Outage outage;

  LeaderWatch(Client client, String query) {
    super(client);
    get = new Request("GET", "/v1/leader/watch" + query);
    request = new RepeatedRequest(client);
    reopen = client.loop.timer();
  }

  /** Runs the watch from a thread of the application. */
  void report(Consumer<Optional<Leader>> listener) throws InterruptedException {
    submit();
    try {
      while (true) {
        listener.accept(take());
      }
    } finally {
      cancel();
    }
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
  synchronized void abandon() {
    reopen.cancel();
    request.cancel();
    notifyAll();
  }

  private void onLine(Reply line) {
    if (line.text("event").equals("leader") || line.is("event", "no_leader")) {
      add(LeaderQuery.leaderIn(line));
    }
    if (!reopen.isSet()) {
      request.exchange().allowSilence(Exchange.NO_TIMEOUT);
      reopen.set(PERIOD_MILLIS, this::start);
    }
  }

  private synchronized void add(Optional<Leader> leader) {
    if (!leader.equals(last)) {
      last = leader;
      if (backlog.size() == BACKLOG_MAX) {
        backlog.remove();
      }
      backlog.add(leader);
      notifyAll();
    }
  }

  private synchronized Optional<Leader> take() throws InterruptedException {
    if (Thread.interrupted()) {
      throw new InterruptedException();
    }
    while (backlog.isEmpty()) {
      if (isDone()) {
        await(); // This throws the error.
      }
      wait();
    }
    return backlog.remove();
  }
}
