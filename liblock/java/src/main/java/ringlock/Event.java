package ringlock;

/**
 * What the listener of {@link Ringlock.Builder#onEvent} receives.
 *
 * @param kind what has happened
 * @param server the URL, followed by the address if the URL has a host name
 * @param error the cause, or null
 */
public record Event(Kind kind, String server, RinglockException error) {
  /** The kinds of events. A later version may add others. */
  public enum Kind {
    /** One attempt has failed. The client goes on trying until the deadline. */
    RENEWAL_FAILED,
    /** The client has moved to another server, which has answered. */
    SERVER_CHANGED
  }
}
