package ringlock;

/** A refusal or a failure. */
public final class RinglockException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final String code;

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

  /** Returns "lost", or an error code of the HTTP API such as "denied" or "unavailable". */
  public String code() {
    return code;
  }

  /** Returns whether another attempt would fail in the same way. */
  boolean isRefusal() {
    return !code.equals("unavailable") && !code.equals("gone");
  }
}
