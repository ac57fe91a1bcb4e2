package ringlock;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/** Sends requests, and moves on to the next server when one fails. */
final class Servers {
  static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(3);
  static final long RETRY_MILLIS = 100;

  /**
   * A server that has worked for a while sets {@code alive}, which restarts the outage time-out.
   */
  interface Attempt<T> {
    T run(String server, AtomicBoolean alive) throws InterruptedException;
  }

  private final HttpClient http;
  private final List<String> urls;
  private final String token;
  private final Duration outageTimeout;
  private volatile int preferred;

  Servers(HttpClient http, List<String> urls, String token, Duration outageTimeout) {
    this.http = http;
    this.urls = urls.stream().map(url -> url.strip().replaceFirst("/+$", "")).toList();
    this.token = token.strip();
    this.outageTimeout = outageTimeout;
    if (urls.isEmpty() || !this.urls.stream().allMatch(url -> url.matches("https?://\\S+"))) {
      throw new IllegalArgumentException(
          urls + " are not URLs like http://127.0.0.1:7081; set RINGLOCK_URL or the servers");
    }
    if (!this.token.matches("[!-~]*")) {
      throw new IllegalArgumentException("the token must be ASCII without spaces");
    }
  }

  Exchange send(String method, String url, Map<String, Object> fields) {
    return send(method, url, fields, line -> {});
  }

  Exchange send(
      String method,
      String url,
      Map<String, Object> fields,
      Consumer<Map<String, String>> listener) {
    var body = new RequestBody(fields);
    var request =
        HttpRequest.newBuilder(URI.create(url))
            .method(method, body)
            .header("Content-Type", "application/json");
    if (!token.isEmpty()) {
      request.header("Authorization", "Bearer " + token);
    }
    return new Exchange(http, request.build(), body, listener);
  }

  /**
   * Tries one server after another, until one succeeds or refuses. After it has tried them all, it
   * gives up at the end of the outage time-out, or of {@code limit} unless that is null.
   */
  <T> T withFailover(Duration limit, Attempt<T> attempt) throws InterruptedException {
    long start = System.nanoTime();
    long outage = start;
    int failures = 0;
    int next = preferred;
    while (true) {
      AtomicBoolean alive = new AtomicBoolean();
      String server = urls.get(next);
      try {
        return attempt.run(server, alive);
      } catch (RinglockException e) {
        if (e.isRefusal()) {
          throw e;
        }
        next = (next + 1) % urls.size();
        preferred = next;
        if (alive.get()) {
          outage = System.nanoTime();
          failures = 0;
        }
        if (++failures < urls.size()) {
          continue;
        }
        if (left(outageTimeout, outage).isNegative()
            || limit != null && left(limit, start).isNegative()) {
          throw RinglockException.unavailable("no server works; " + server + ": " + e.getMessage());
        }
        Thread.sleep(RETRY_MILLIS);
      }
    }
  }

  static Duration left(Duration limit, long startNanos) {
    return limit.minusNanos(System.nanoTime() - startNanos);
  }
}
