package ringlock;

import java.util.concurrent.TimeUnit;

/** A time that counts from a moment, such as the one before a request. It is immutable. */
final class Deadline {
  /** This header tells the server that the client shortens its deadlines itself. */
  static final String CLOCK_HEADER = "Ringlock-Clock: shortened";

  private final long validNanos;

  private final Moment sent;

  // A time daemon may slow the clocks and timers by a tenth.
  Deadline(Moment sent, Reply reply) {
    this(sent, TimeUnit.MILLISECONDS.toNanos(Math.max(0, reply.number("valid_ms"))) / 10 * 9);
  }

  Deadline(Moment sent, long validNanos) {
    this.sent = sent;
    this.validNanos = validNanos;
  }

  long leftNanos() {
    return Math.max(0, validNanos - sent.elapsedNanos());
  }
}
