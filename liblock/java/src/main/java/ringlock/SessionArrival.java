package ringlock;

import java.util.HashMap;
import java.util.Map;

/** An arrival in a session. It waits like a request for a lock, and its grant means an outcome. */
final class SessionArrival extends SessionRequest {
  private final Arrival call;
  private boolean mayHaveCounted;

  SessionArrival(Session session, Arrival call) {
    super(session);
    this.call = call;
  }

  @Override
  Map<String, Object> operation() {
    if (state == State.WITHDRAWING) {
      return Map.of("op", "withdraw");
    }
    Map<String, Object> fields = new HashMap<>(call.fields);
    fields.put("op", "arrive");
    return fields;
  }

  // ---- Requests from the call ----

  /** Leaves the barrier without breaking it. This goes on even if the call gives up. */
  void withdraw() {
    if (number() != 0 && (state == State.ASKING || state == State.QUEUED)) {
      state = State.WITHDRAWING;
      session.operations.add(this);
    } else if (state != State.WITHDRAWING) {
      leave();
    }
  }

  /** Releases the arrival. If it still waits, that breaks the barrier. */
  void leave() {
    if (isPending()) {
      release(false);
      session.outcomes.remove(this);
    }
  }

  /** Returns the error with which a call ends if it gives up now for this reason. */
  RinglockException explain(RinglockException error) {
    boolean isInDoubt = mayHaveCounted || number() != 0 && error.is("unavailable");
    return isInDoubt ? Arrival.inDoubt(error) : error;
  }

  // ---- Reports from the session ----

  @Override
  void onStatus(LockStatus status) {
    if (!session.checkValid() || !isPending() || state == State.READING) {
      return;
    }
    if (status.error() != null) {
      fail(explainRefusal(status.error()));
    } else if (status.state().equals("waiting")) {
      onWaiting();
    } else if (call.isDone()) {
      leave();
    } else if (status.state().equals("granted")) {
      state = State.READING;
      mayHaveCounted = true;
      session.events.unsubscribe(this);
      session.operations.withdraw(this);
      session.outcomes.add(this);
      call.onGranted();
    } else if (state == State.WITHDRAWING) {
      state = State.REFUSED;
      release(false);
      call.fail(Arrival.timedOut());
    } else {
      onRefused(RinglockException.unavailable("the request ended as " + status.state()));
    }
  }

  void onPassed(Barrier.Result result) {
    call.pass(result);
  }

  @Override
  void onDoubt() {
    mayHaveCounted = true;
  }

  @Override
  void onSetback(RinglockException error) {
    if (isPending() && !call.isDone()) {
      call.onSetback(error);
    }
  }

  @Override
  void onRefused(RinglockException error) {
    fail(explain(error));
  }

  @Override
  void onSessionLost() {
    if (number() == 0) {
      call.startAgain();
    } else {
      onRefused(RinglockException.unavailable("the session has expired or was revoked"));
    }
  }

  /** Ends the arrival with an answer of the cluster. */
  void fail(RinglockException error) {
    if (isPending()) {
      leave();
      call.fail(error);
    }
  }

  private boolean isPending() {
    return state != State.RELEASING && state != State.DONE;
  }

  private void onWaiting() {
    mayHaveCounted = true;
    if (state == State.ASKING) {
      state = State.QUEUED;
      session.events.start();
      call.onQueued();
    }
  }
}
