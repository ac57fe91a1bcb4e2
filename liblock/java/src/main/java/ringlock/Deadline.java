package ringlock;

import java.util.concurrent.TimeUnit;

/** The time that a reply promises, counted from before its request was sent. It is immutable. */
final class Deadline {
  /** This header tells the server that the client shortens its deadlines itself. */
  static final String CLOCK_HEADER = "Ringlock-Clock: shortened";

  final long validNanos;

  private final Moment sent;

  Deadline(Moment sent, Reply reply) {
    this.sent = sent;
    // A time daemon may slow the clocks and timers by a tenth.
    validNanos = TimeUnit.MILLISECONDS.toNanos(Math.max(0, reply.number("valid_ms"))) / 10 * 9;
  }

  long leftNanos() {
    return Math.max(0, validNanos - sent.elapsedNanos());
  }
}
