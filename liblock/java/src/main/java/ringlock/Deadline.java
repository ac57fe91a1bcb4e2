package ringlock;

import java.util.concurrent.TimeUnit;

/** The time that a reply promises, counted from before its request was sent. It is immutable. */
final class Deadline {
  private final Moment sent;
  private final long validNanos;

  Deadline(Moment sent, Reply reply) {
    this.sent = sent;
    validNanos = TimeUnit.MILLISECONDS.toNanos(Math.max(0, reply.number("valid_ms")));
  }

  long leftNanos() {
    return Math.max(0, validNanos - sent.elapsedNanos());
  }
}
