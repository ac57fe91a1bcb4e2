package ringlock;

import java.security.cert.CertificateException;
import java.util.HashMap;
import java.util.Map;

/** Counts the consecutive failures of one call, and decides when it gives up. */
final class Outage {
  private final long start = EventLoop.now();
  private final Servers servers;
  private final long timeoutMillis;
  private final Map<Server, RinglockException> latest = new HashMap<>();
  private int failures;
  private int limits;
  private RinglockException reason;

  Outage(Servers servers, long timeoutMillis) {
    this.servers = servers;
    this.timeoutMillis = timeoutMillis;
  }

  private void add(RinglockException failure) {
    failures++;
    limits = failure.is("limit") ? limits + 1 : 0;
    if (failure.server() != null) {
      failure.server().site.refresh(true);
      latest.put(failure.server(), failure);
    }
    latest.keySet().retainAll(servers.all());
    if (!isBadCertificate(reason)) {
      reason = failure;
    }
  }

  /** Counts a failure, and returns whether to give up. Every server is tried at least once. */
  boolean isFinal(RinglockException failure) {
    add(failure);
    boolean hopeless = isAtLimit() || isBadCertificate(reason) || refusal() != null;
    return hopeless && isComplete() || hasTimedOut();
  }

  /** Returns whether the call has used up its time for outages. */
  boolean hasTimedOut() {
    return rounds() > 0 && EventLoop.now() - start >= timeoutMillis;
  }

  /** Returns whether every server has been tried. */
  private boolean isComplete() {
    return !servers.mayGrow() && latest.keySet().containsAll(servers.all());
  }

  int rounds() {
    return failures / servers.count();
  }

  /** Returns the error with which the call ends, or null if nothing has failed. */
  RinglockException error() {
    RinglockException refusal = refusal();
    if (refusal != null) {
      return refusal;
    }
    return reason == null || isAtLimit() ? reason : noServerWorks(reason);
  }

  static RinglockException noServerWorks(RinglockException reason) {
    String summary =
        isBadCertificate(reason)
            ? "a server's certificate failed verification; " + Authorities.adviceFor(reason) + "; "
            : "no server works; ";
    return RinglockException.unavailable(summary + reason.getMessage()).causedBy(reason.getCause());
  }

  /** Returns a refusal that counts only after all servers have been asked, or null. */
  private RinglockException refusal() {
    RinglockException unauthorized = find("unauthorized");
    return unauthorized != null ? unauthorized : find("unsupported");
  }

  private RinglockException find(String code) {
    return latest.values().stream().filter(error -> error.is(code)).findAny().orElse(null);
  }

  private boolean isAtLimit() {
    return limits >= servers.count();
  }

  private static boolean isBadCertificate(Throwable error) {
    return error != null
        && (error instanceof CertificateException || isBadCertificate(error.getCause()));
  }
}
