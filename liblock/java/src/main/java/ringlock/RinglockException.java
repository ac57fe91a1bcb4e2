package ringlock;

/** A refusal or a failure. */
public final class RinglockException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final String code;
  private boolean fromLockApi;

  RinglockException(String code, String message) {
    super(message);
    this.code = code;
  }

  static RinglockException unavailable(String message) {
    return new RinglockException("unavailable", message);
  }

  static RinglockException lost() {
    return new RinglockException(
        "lost", "the lock was lost; another holder may have run at the same time");
  }

  static RinglockException closed() {
    return new RinglockException("closed", "the client is closed; build a new one");
  }

  /** Returns "lost", "closed", or a code of the HTTP API such as "denied" or "unavailable". */
  public String code() {
    return code;
  }

  boolean is(String code) {
    return this.code.equals(code);
  }

  /** Marks the error as an answer of lockd-web, unlike one of a proxy or the network. */
  RinglockException fromLockApi() {
    fromLockApi = true;
    return this;
  }

  boolean isFromLockApi() {
    return fromLockApi;
  }

  RinglockException causedBy(Throwable cause) {
    initCause(cause);
    return this;
  }

  /** Returns whether an attempt at another server would fail in the same way. */
  boolean isRefusal() {
    return !is("unavailable") && !is("gone") && !is("limit");
  }
}
