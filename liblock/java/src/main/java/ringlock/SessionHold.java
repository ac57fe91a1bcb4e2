package ringlock;

import java.util.HashMap;
import java.util.Map;

/** One request for a lock in a session. */
final class SessionHold extends SessionRequest implements Hold {
  private final Acquisition call;
  private final boolean isCampaign;
  private long token;
  private Lock lock;

  SessionHold(Session session, Acquisition call) {
    super(session);
    this.call = call;
    isCampaign = call.spec.value() != null;
  }

  @Override
  Map<String, Object> operation() {
    if (state == State.KEEPING) {
      return Map.of("op", "keep", "at_least_ms", call.spec.keepMillis());
    }
    Map<String, Object> fields = new HashMap<>(call.spec.fields());
    fields.put("op", isCampaign ? "campaign" : "lock");
    if (isCampaign) {
      fields.put("value", call.spec.value());
    }
    if (call.spec.isJob()) {
      fields.put("once", true);
    } else if (call.isTry()) {
      fields.put("try", true);
    }
    return fields;
  }

  @Override
  void onStatus(LockStatus status) {
    if (!session.checkValid()) {
      return;
    }
    if (status.error() != null) {
      onRefused(isCampaign ? explainRefusal(status.error()) : status.error());
    } else if (state == State.ASKING || state == State.QUEUED) {
      onAnswer(status);
    } else if (state == State.KEEPING && status.state().equals("kept")) {
      handOver();
    } else if (state == State.KEEPING && status.state().equals("waiting")) {
      session.events.start(); // An event follows when a majority has stored the minimum hold.
    } else if (state == State.KEEPING && !status.state().equals("granted")) {
      call.onRefused(RinglockException.lost());
    }
    if (state == State.HELD && status.wanted()) {
      session.events.unsubscribe(this);
      lock.onWanted();
    }
  }

  // A job whose minimum hold may be set goes on while the session lasts, as nobody else can run it.
  @Override
  void onSetback(RinglockException error) {
    if (state == State.ASKING) {
      call.onSetback(error);
    }
  }

  // The number is still released, because another copy of the request may have succeeded.
  @Override
  void onRefused(RinglockException error) {
    if (isPending()) {
      call.onRefused(error);
    }
  }

  // The lease has signalled a lock that is held.
  @Override
  void onSessionLost() {
    if (call.spec.isJob() && mayBeGranted()) {
      onRefused(
          RinglockException.unavailable(
              "the job may not have run: the session ended while its lock was being taken"));
    } else if (isPending()) {
      call.onBroken(RinglockException.unavailable("the session has expired or was revoked"));
    }
  }

  @Override
  public long marginMillis() {
    return session.marginMillis();
  }

  // The request stays if the application has its lock.
  @Override
  void recover() {
    if (state != State.HELD || !call.hasSucceeded() || lock.isClosed()) {
      release(lock != null && lock.wasClosedLate());
    }
  }

  private boolean isPending() {
    return state == State.ASKING || state == State.QUEUED || state == State.KEEPING;
  }

  private void onAnswer(LockStatus status) {
    switch (status.state()) {
      case "granted" -> {
        token = status.token();
        if (call.spec.keepMillis() == 0) {
          handOver();
        } else {
          state = State.KEEPING;
          call.onKeeping();
          session.operations.add(this);
        }
      }
      case "waiting" -> {
        state = State.QUEUED;
        session.events.start();
        call.onQueued();
      }
      case "busy" -> {
        state = State.REFUSED;
        call.onRefused(new RinglockException("busy", "the lock is in use"));
      }
      case "retry" -> {
        state = State.REFUSED;
        call.onRetry();
      }
      default ->
          call.onBroken(RinglockException.unavailable("the request ended as " + status.state()));
    }
  }

  private void handOver() {
    lock = new Lock(session.client.loop, this, token, session.lease(), session.lease().locks);
    state = State.HELD;
    if (call.spec.fields().containsKey("notify")) {
      session.events.start();
    } else {
      session.events.unsubscribe(this);
    }
    call.onGranted(lock);
  }
}
