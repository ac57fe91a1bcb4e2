package ringlock;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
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
  private static final int BATCH_WITH_VALUES_MAX = 32;

  // A batch ends at this size. That leaves room below 32,768 for the largest operation.
  private static final int BATCH_BYTES = 28_000;

  private static final long PAUSE_MILLIS = 250;

  private record Sent(SessionRequest request, boolean isRelease) {}

  private final Session session;
  private final Client client;
  private final RepeatedRequest post;
  private final EventLoop.Timer nextBatch;
  private final EventLoop.Timer lastChance;

  // Each request of the session is in the queue at most once.
  private final SequencedSet<SessionRequest> queue = new LinkedHashSet<>();
  private final TreeSet<Long> unanswered = new TreeSet<>();
  private List<Sent> batch = new ArrayList<>();
  private long lastNumber;

  Operations(Client client, Session session) {
    this.session = session;
    this.client = client;
    post = new RepeatedRequest(client);
    nextBatch = client.loop.timer();
    lastChance = client.loop.timer();
  }

  void add(SessionRequest request) {
    queue.add(request);
    limitAttempts();
    flush();
  }

  void withdraw(SessionRequest request) {
    queue.remove(request);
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
   * Forgets all that was queued or sent. The requests then add their releases again. The cluster
   * starts no request with an acknowledged number, so a late copy of one does no harm.
   */
  void reset() {
    post.cancel();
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
    int sizeMax = BATCH_MAX;
    boolean keeps = false;
    for (int bytes = 0; !queue.isEmpty() && bytes < BATCH_BYTES; ) {
      SessionRequest request = queue.getFirst();
      Map<String, Object> fields = new LinkedHashMap<>(request.nextOperation());
      sizeMax = fields.containsKey("value") ? BATCH_WITH_VALUES_MAX : sizeMax;
      if (batch.size() >= sizeMax) {
        break;
      }
      queue.remove(request);
      if (request.number() == 0) {
        request.setNumber(++lastNumber);
        unanswered.add(lastNumber);
      }
      fields.put("lock", request.number());
      String operation = Json.write(fields);
      body.add(operation);
      bytes += Names.bytes(operation);
      batch.add(new Sent(request, request.isReleasing()));
      keeps |= request.isKeeping();
    }
    String route = keeps ? "/operations?keep=async" : "/operations";
    Request message = session.request("POST", route, body.toString());
    post.start(
        (server, timeout) -> new Exchange(client, server, message, timeout),
        this::onResults,
        this::onFailure);
  }

  private void onResults(Reply reply) {
    List<LockStatus> results = reply.objects("results").stream().map(LockStatus::of).toList();
    List<Long> numbers = batch.stream().map(sent -> sent.request().number()).toList();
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
      SessionRequest request = answered.get(i).request();
      LockStatus result = results.get(i);
      if (!answered.get(i).isRelease()) {
        request.onStatus(result);
      } else if (result.error() == null || session.hasEnded()) {
        request.finish(result.state().equals("released"));
      } else {
        repeatLater(request);
      }
    }
    flush();
  }

  private void onFailure(RinglockException error) {
    if (post.exchange().mayHaveActed(error)) {
      batch.forEach(sent -> sent.request().onDoubt());
    }
    if (error.is("gone")) {
      session.lose(error);
      giveUp();
    } else if (error.isFinal()) {
      for (SessionRequest request : cancelBatch()) {
        request.onRefused(error);
        if (request.isReleasing()) {
          repeatLater(request);
        }
      }
    } else {
      pending().forEach(request -> request.onSetback(error));
    }
  }

  private void repeatLater(SessionRequest request) {
    queue.add(request);
    nextBatch.set(PAUSE_MILLIS, this::send);
  }

  private void giveUp() {
    lastChance.cancel();
    cancelBatch().stream()
        .filter(SessionRequest::isReleasing)
        .forEach(request -> request.finish(false));
  }

  /** Returns the requests that were in the batch or are in the queue. */
  private Set<SessionRequest> cancelBatch() {
    post.cancel();
    Set<SessionRequest> requests = pending();
    batch.clear();
    return requests;
  }

  private Set<SessionRequest> pending() {
    Set<SessionRequest> requests = new LinkedHashSet<>();
    batch.forEach(sent -> requests.add(sent.request()));
    requests.addAll(queue);
    return requests;
  }
}
