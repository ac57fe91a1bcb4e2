package ringlock;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeSet;

/**
 * Sends the operations of a session, one batch at a time. A request gets its number when it is
 * first sent, and unanswered numbers are released before any new request, so the numbers stay far
 * within the window of 1,024.
 */
final class Operations {
  private static final int BATCH_MAX = 64;

  // A batch ends at this size. That leaves room below 32,768 for the largest operation.
  private static final int BATCH_BYTES = 30_000;

  private static final long PAUSE_MILLIS = 250;

  private record Sent(SessionHold hold, boolean isRelease) {}

  private final Session session;
  private final Client client;
  private final RepeatedRequest request;
  private final EventLoop.Timer nextBatch;
  private final EventLoop.Timer lastChance;

  // Each hold of the session is in the queue at most once.
  private final Set<SessionHold> queue = new LinkedHashSet<>();
  private final TreeSet<Long> unanswered = new TreeSet<>();
  private List<Sent> batch = new ArrayList<>();
  private long lastNumber;

  Operations(Client client, Session session) {
    this.session = session;
    this.client = client;
    request = new RepeatedRequest(client);
    nextBatch = client.loop.timer();
    lastChance = client.loop.timer();
  }

  void add(SessionHold hold) {
    queue.add(hold);
    limitAttempts();
    flush();
  }

  void withdraw(SessionHold hold) {
    queue.remove(hold);
    if (queue.isEmpty() && batch.isEmpty()) {
      lastChance.cancel();
    }
  }

  /** Sends the next batch in this turn of the event loop, unless one is in flight. */
  void flush() {
    if (!nextBatch.isSet() && batch.isEmpty() && !queue.isEmpty() && session.lease() != null) {
      nextBatch.set(0, this::send);
    }
  }

  /** If the session has ended, its remaining releases get only a few seconds. */
  void limitAttempts() {
    if (session.hasEnded() && !(queue.isEmpty() && batch.isEmpty())) {
      lastChance.set(Client.RELEASE_MILLIS, this::giveUp);
    }
  }

  /**
   * Forgets all that was queued or sent. The holds then add their releases again. The cluster
   * starts no request with an acknowledged number, so a late copy of one does no harm.
   */
  void reset() {
    request.cancel();
    queue.clear();
    batch.clear();
    unanswered.clear();
  }

  private void send() {
    if (queue.isEmpty()) {
      return;
    }
    long acknowledged = unanswered.isEmpty() ? lastNumber : unanswered.first() - 1;
    var body =
        new StringJoiner(",", "{\"acknowledged\":" + acknowledged + ",\"operations\":[", "]}");
    for (int bytes = 0; !queue.isEmpty() && batch.size() < BATCH_MAX && bytes < BATCH_BYTES; ) {
      SessionHold hold = queue.iterator().next();
      queue.remove(hold);
      if (hold.number() == 0) {
        hold.setNumber(++lastNumber);
        unanswered.add(lastNumber);
      }
      String operation = hold.nextOperation();
      body.add(operation);
      bytes += Names.bytes(operation);
      batch.add(new Sent(hold, hold.isReleasing()));
    }
    Request post = session.request("POST", "/operations", body.toString());
    request.start(
        (server, timeout) -> new Exchange(client, server, post, timeout),
        this::onResults,
        this::onFailure);
  }

  private void onResults(Reply reply) {
    List<LockStatus> results = reply.objects("results").stream().map(LockStatus::of).toList();
    List<Long> numbers = batch.stream().map(sent -> sent.hold().number()).toList();
    if (!numbers.equals(results.stream().map(LockStatus::lock).toList())) {
      throw reply.malformed();
    }
    numbers.forEach(unanswered::remove);
    for (LockStatus result : results) {
      if (result.error() != null && result.error().is("gone")) {
        session.lose(result.error());
      }
    }
    List<Sent> answered = batch;
    batch = new ArrayList<>();
    for (int i = 0; i < results.size(); i++) {
      SessionHold hold = answered.get(i).hold();
      LockStatus result = results.get(i);
      if (!answered.get(i).isRelease()) {
        hold.onStatus(result);
      } else if (result.error() == null || session.hasEnded()) {
        hold.finish(result.state().equals("released"));
      } else {
        repeatLater(hold);
      }
    }
    flush();
  }

  private void onFailure(RinglockException error) {
    if (error.is("gone")) {
      session.lose(error);
      giveUp();
    } else if (error.isFinal() && !error.is("not_found")) {
      for (SessionHold hold : cancelBatch()) {
        hold.onRefused(error);
        if (hold.isReleasing()) {
          repeatLater(hold);
        }
      }
    } else {
      pending().forEach(hold -> hold.onSetback(error));
    }
  }

  private void repeatLater(SessionHold hold) {
    queue.add(hold);
    nextBatch.set(PAUSE_MILLIS, this::send);
  }

  private void giveUp() {
    lastChance.cancel();
    cancelBatch().stream().filter(SessionHold::isReleasing).forEach(hold -> hold.finish(false));
  }

  /** Returns the holds that were in the batch or are in the queue. */
  private Set<SessionHold> cancelBatch() {
    request.cancel();
    Set<SessionHold> holds = pending();
    batch.clear();
    return holds;
  }

  private Set<SessionHold> pending() {
    Set<SessionHold> holds = new LinkedHashSet<>();
    batch.forEach(sent -> holds.add(sent.hold()));
    holds.addAll(queue);
    return holds;
  }
}
