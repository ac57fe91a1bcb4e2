package ringlock;

import java.util.Map;
import java.util.function.Consumer;

/** One numbered request in a session. Its state decides which operation it sends. */
abstract class SessionRequest {
  enum State {
    ASKING,
    QUEUED,
    KEEPING,
    HELD,
    WITHDRAWING,
    READING,
    REFUSED,
    RELEASING,
    DONE
  }

  final Session session;

  State state = State.ASKING;

  private long number; // It is 0 until the request is sent.
  private boolean lost;
  private Consumer<Boolean> onReleased = _ -> {};

  SessionRequest(Session session) {
    this.session = session;
  }

  /** Returns the fields of the next operation, apart from its number, unless that is a release. */
  abstract Map<String, Object> operation();

  /** Handles an event, or the result of an operation. They arrive in any order. */
  abstract void onStatus(LockStatus status);

  /** A server has failed, and the request goes on to the next one. */
  abstract void onSetback(RinglockException error);

  abstract void onRefused(RinglockException error);

  abstract void onSessionLost();

  /** An attempt has failed in such a way that its operation may have been executed. */
  void onDoubt() {}

  /** The client checks each candidacy and arrival, so only an old server calls one invalid. */
  static RinglockException explainRefusal(RinglockException error) {
    return error.is("invalid") ? RinglockException.unknownRequest(error.getMessage()) : error;
  }

  final long number() {
    return number;
  }

  final void setNumber(long assigned) {
    number = assigned;
    session.events.subscribe(this);
  }

  final boolean isKeeping() {
    return state == State.KEEPING;
  }

  final boolean isReleasing() {
    return state == State.RELEASING;
  }

  final Map<String, Object> nextOperation() {
    if (!isReleasing()) {
      return operation();
    }
    return lost ? Map.of("op", "release", "lost", true) : Map.of("op", "release");
  }

  public final boolean mayBeGranted() {
    return number != 0 && state != State.REFUSED && state != State.DONE;
  }

  public final void release(boolean lost, Consumer<Boolean> onReleased) {
    this.lost = lost;
    this.onReleased = onReleased;
    session.events.unsubscribe(this);
    if (mayBeGranted()) {
      state = State.RELEASING;
      session.operations.add(this);
    } else {
      finish(false);
    }
  }

  /** Releases the request. If it was released before, the earlier callback stays. */
  final void release(boolean lost) {
    release(this.lost || lost, onReleased);
  }

  /** Releases the request after a failure of the event loop. */
  void recover() {
    release(false);
  }

  /** Ends the request, because its release is answered, unnecessary or no longer possible. */
  final void finish(boolean confirmed) {
    state = State.DONE;
    session.operations.withdraw(this);
    session.remove(this);
    onReleased.accept(confirmed);
  }
}
