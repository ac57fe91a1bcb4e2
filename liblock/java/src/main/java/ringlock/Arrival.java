package ringlock;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;

/** One call at a barrier. It never repeats an arrival that may have been counted. */
final class Arrival extends Call<Barrier.Result> {
  private static final int PARTIES_MAX = 4096;
  private static final int VALUE_BYTES_MAX = 256;
  private static final long RETRY_MILLIS = 100;

  final Map<String, Object> fields;

  private final long end;
  private final EventLoop.Timer limit;
  private final EventLoop.Timer pause;
  private Outage outage;
  private SessionArrival inSession;

  Arrival(Client client, Name name, int parties, String value, long waitMillis) {
    super(client);
    check(name, parties, value);
    fields = new HashMap<>(name.fields());
    fields.put("parties", parties);
    fields.put("value", value);
    end = EventLoop.now() + waitMillis;
    limit = client.loop.timer();
    pause = client.loop.timer();
  }

  /** Refuses arguments that would spoil a batch, or make a server look too old. */
  static void check(Name name, int parties, String value) {
    name.check();
    if (parties < 1
        || parties > PARTIES_MAX
        || Names.bytes(value) > VALUE_BYTES_MAX
        || !StandardCharsets.UTF_8.newEncoder().canEncode(value)) {
      String message = "a barrier has 1 to %s parties, and a value at most %s bytes of valid UTF-8";
      throw new RinglockException("invalid", message.formatted(PARTIES_MAX, VALUE_BYTES_MAX));
    }
  }

  static Barrier.Result resultIn(Reply reply) {
    return new Barrier.Result((int) reply.number("index"), reply.texts("values"));
  }

  static RinglockException timedOut() {
    return new RinglockException("timeout", "the other participants have not arrived in time");
  }

  static RinglockException inDoubt(RinglockException error) {
    return RinglockException.unavailable(
        "the arrival may have been counted, so it is not repeated; " + error.getMessage());
  }

  @Override
  void start() {
    outage = client.newOutage();
    limit.set(leftMillis(), this::endWait);
    request();
  }

  @Override
  void abandon() {
    limit.cancel();
    pause.cancel();
    leaveSession();
  }

  private long leftMillis() {
    return Math.max(0, end - EventLoop.now());
  }

  // ---- Reports from the request ----

  void pass(Barrier.Result result) {
    succeed(result);
    limit.cancel();
    leaveSession();
  }

  void onQueued() {
    if (leftMillis() == 0) {
      endWait();
    }
  }

  /** The others may have passed, so the wait no longer limits the call. */
  void onGranted() {
    limit.cancel();
    outage = client.newOutage();
  }

  void onSetback(RinglockException error) {
    boolean isFinal = outage.isFinal(error);
    boolean isGranted = inSession.state == SessionRequest.State.READING;
    if (isGranted ? outage.hasTimedOut() : isFinal || isLate()) {
      giveUp();
    }
  }

  /** The session has ended before the arrival was sent. */
  void startAgain() {
    onSetback(RinglockException.unavailable("the session has expired or was revoked"));
    if (!isDone()) {
      leaveSession();
      pause.set(RETRY_MILLIS, this::request);
    }
  }

  private void request() {
    Session session = client.session();
    inSession = session.add(new SessionArrival(session, this));
  }

  // Even the shortest wait arrives first, because this participant may be the last.
  private void endWait() {
    if (inSession != null && inSession.state == SessionRequest.State.QUEUED) {
      outage = client.newOutage();
      inSession.withdraw();
    }
    if (isLate()) {
      giveUp();
    } else if (EventLoop.now() < end + ANSWER_MILLIS) {
      limit.set(end + ANSWER_MILLIS - EventLoop.now(), this::endWait);
    }
  }

  // As long as a server has not failed, an answer may be on its way.
  private boolean isLate() {
    return EventLoop.now() >= end + ANSWER_MILLIS && outage.rounds() > 0;
  }

  // An outage is no reason to break the barrier, so the withdrawal outlives the call.
  private void giveUp() {
    SessionArrival left = inSession;
    inSession = null;
    fail(left == null ? outage.error() : left.explain(outage.error()));
    if (left != null) {
      left.withdraw();
    }
  }

  private void leaveSession() {
    SessionArrival left = inSession;
    inSession = null;
    if (left != null) {
      left.leave();
    }
  }
}
