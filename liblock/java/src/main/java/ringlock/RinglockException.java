package ringlock;

import java.util.Locale;

/** A refusal or a failure. */
public final class RinglockException extends RuntimeException {
  private static final long serialVersionUID = 1;

  private final String code;
  private boolean revocation;
  private transient Server server;

  RinglockException(String code, String message) {
    super(message);
    this.code = code;
  }

  static RinglockException unavailable(String message) {
    return new RinglockException("unavailable", message);
  }

  /** Explains a refusal that a server of version 0.11.0 or later gives only at a wrong URL. */
  static RinglockException unknownRequest(String cause) {
    String advice = "); check the URL, or update lockd-web if it is older than version 0.11.0";
    return new RinglockException(
        "unsupported", "the server does not know the request (" + cause + advice);
  }

  static RinglockException lost() {
    return new RinglockException(
        "lost", "the lock was lost; another holder may have run at the same time");
  }

  static RinglockException lost(Loss loss) {
    String reason = loss.reason().name().toLowerCase(Locale.ROOT);
    String message =
        "the lock was lost (" + reason + "); another holder may have run at the same time";
    return new RinglockException("lost", message).causedBy(loss.lastError());
  }

  static RinglockException ownFailure(Throwable cause) {
    return unavailable("a step of the client has failed; try again: " + cause).causedBy(cause);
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

  RinglockException revoked(boolean revoked) {
    revocation = revoked;
    return this;
  }

  boolean isRevocation() {
    return revocation;
  }

  RinglockException from(Server failed) {
    server = failed;
    return this;
  }

  /** Returns the server at which a request has failed, or null. */
  Server server() {
    return server;
  }

  RinglockException causedBy(Throwable cause) {
    initCause(cause);
    return this;
  }

  /** Returns whether another attempt at the same server would fail in the same way. */
  boolean isRefusal() {
    return !is("unavailable") && !is("gone") && !is("limit");
  }

  /**
   * Returns whether the other servers would refuse too. They may have another list of callers, or
   * another version.
   */
  boolean isFinal() {
    return isRefusal() && !is("unauthorized") && !is("unsupported");
  }

  boolean refusesCaller() {
    return is("unauthorized") || is("denied");
  }
}
