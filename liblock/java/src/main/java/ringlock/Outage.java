package ringlock;

import java.security.cert.CertificateException;

/** Counts the consecutive failures of one call, and decides when it gives up. */
final class Outage {
  private final long start = EventLoop.now();
  private final int servers;
  private final long timeoutMillis;
  private int failures;
  private int limits;
  private RinglockException reason;

  Outage(int servers, long timeoutMillis) {
    this.servers = servers;
    this.timeoutMillis = timeoutMillis;
  }

  /** Counts a failure, and returns whether to give up. Every server is tried at least once. */
  boolean isFinal(RinglockException failure) {
    failures++;
    limits = failure.is("limit") ? limits + 1 : 0;
    if (!isBadCertificate(reason)) {
      reason = failure;
    }
    boolean hopeless = limits >= servers || isBadCertificate(reason);
    return rounds() > 0 && (hopeless || EventLoop.now() - start >= timeoutMillis);
  }

  int rounds() {
    return failures / servers;
  }

  /** Returns the error with which the call ends, or null if nothing has failed. */
  RinglockException error() {
    return reason == null || limits >= servers ? reason : noServerWorks(reason);
  }

  static RinglockException noServerWorks(RinglockException reason) {
    String summary =
        isBadCertificate(reason)
            ? "a server's certificate failed verification; check the URL and the sslContext; "
            : "no server works; ";
    return RinglockException.unavailable(summary + reason.getMessage()).causedBy(reason.getCause());
  }

  private static boolean isBadCertificate(Throwable error) {
    return error != null
        && (error instanceof CertificateException || isBadCertificate(error.getCause()));
  }
}
