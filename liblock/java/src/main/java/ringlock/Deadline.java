package ringlock;

import java.util.Map;

/** The time that a reply promises, counted from before its request was sent. */
final class Deadline {
  private final Moment sent;
  private final long validNanos;

  Deadline(Moment sent, Map<String, String> reply) {
    this.sent = sent;
    validNanos = Long.parseLong(reply.getOrDefault("valid_ms", "0")) * 1_000_000;
  }

  long leftNanos() {
    return Math.max(0, validNanos - sent.elapsedNanos());
  }
}
