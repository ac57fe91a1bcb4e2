package ringlock;

/**
 * Why a lock was lost.
 *
 * @param reason the kind of loss
 * @param lastError the last error of a renewal, or null for {@code PAUSED} and {@code MAX_HOLD}
 */
public record Loss(Reason reason, Throwable lastError) {
  /** The kinds of loss. A later version may add others. */
  public enum Reason {
    /** An administrator has revoked the lock. */
    REVOKED,
    /** The cluster no longer has the lock. */
    EXPIRED,
    /** The servers did not accept the client's credentials until the deadline. */
    REFUSED,
    /** No server renewed the lock in time. */
    UNREACHABLE,
    /** The program did not run, so it could not renew the lock. */
    PAUSED,
    /** The client was closed while the lock was open. */
    CLOSED,
    /** The client's own work failed until the deadline, for example for lack of memory. */
    FAILED,
    /** The program has had the lock for its maximum hold. */
    MAX_HOLD
  }

  static Loss after(Throwable lastError) {
    return new Loss(reasonOf(lastError), lastError);
  }

  private static Reason reasonOf(Throwable lastError) {
    if (!(lastError instanceof RinglockException error)) {
      return lastError == null ? Reason.PAUSED : Reason.FAILED;
    }
    if (error.is("gone")) {
      return error.isRevocation() ? Reason.REVOKED : Reason.EXPIRED;
    }
    if (error.is("closed")) {
      return Reason.CLOSED;
    }
    return error.refusesCaller() ? Reason.REFUSED : Reason.UNREACHABLE;
  }
}
