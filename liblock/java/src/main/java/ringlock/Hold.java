package ringlock;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;

/** One request for a lock at one server, and the calls that refer to it. */
final class Hold {
  private static final Duration SHORT_TIMEOUT = Duration.ofSeconds(1);

  private final Moment sent = new Moment();
  private final Servers servers;
  private final String url;
  private final Exchange stream;

  Hold(Servers servers, String server, String path, Map<String, Object> fields) {
    Map<String, Object> body = new HashMap<>(fields);
    body.put("id", UUID.randomUUID());
    this.servers = servers;
    url = server + "/v1/holds/" + body.get("id");
    stream = servers.send("POST", server + path, body);
  }

  // A failure sets `abandoned` if it may have left a granted lock behind.
  Lock granted(AtomicBoolean alive, AtomicBoolean abandoned) throws InterruptedException {
    try {
      return lockOf(awaitGrant(alive));
    } catch (InterruptedException e) {
      // The grant may be on its way. Without a release it would block others for a lease.
      stream.close();
      release();
      throw e;
    } catch (RinglockException e) {
      stream.closeAfter(SHORT_TIMEOUT);
      if (!e.isRefusal() && !release().join() && stream.mayHaveSucceeded()) {
        abandoned.set(true);
      }
      throw e;
    }
  }

  // It gives up if the server twice fails to confirm that the request is waiting.
  private Map<String, String> awaitGrant(AtomicBoolean alive) throws InterruptedException {
    CompletableFuture<?> probe = CompletableFuture.completedFuture(null);
    int answers = 0;
    while (!probe.isCompletedExceptionally()) {
      try {
        return stream.first.get(1, TimeUnit.SECONDS);
      } catch (ExecutionException e) {
        return stream.await();
      } catch (TimeoutException e) {
        if (probe.isDone() && !probe.isCompletedExceptionally()) {
          // A server without a majority also lets a request wait, but for less than three seconds.
          alive.set(answers++ > 3);
          probe = sendTwice("POST", "/renew");
        }
      }
    }
    throw RinglockException.unavailable("the server does not answer");
  }

  private Lock lockOf(Map<String, String> grant) throws InterruptedException {
    if (!"granted".equals(grant.get("event"))) {
      throw RinglockException.unavailable("the response has no grant");
    }
    Deadline deadline = new Deadline(sent, grant);
    // A long wait uses up the time that comes with the grant.
    if (deadline.leftNanos() < 3 * sent.elapsedNanos()) {
      deadline = new Deadline(new Moment(), renew(Servers.REQUEST_TIMEOUT).await());
    }
    if (deadline.leftNanos() == 0) {
      throw RinglockException.unavailable("the grant arrived after its deadline");
    }
    return Lock.start(this, Long.parseUnsignedLong(grant.get("token")), deadline, stream.ended);
  }

  Exchange renew(Duration timeout) {
    return servers.send("POST", url + "/renew", Map.of()).closeAfter(timeout);
  }

  Exchange keep(Duration atLeast) {
    return servers
        .send("POST", url + "/keep", Map.of("at_least_ms", atLeast.toMillis()))
        .closeAfter(Servers.REQUEST_TIMEOUT);
  }

  /** The result says whether the server confirms that the lock was held until now. */
  CompletableFuture<Boolean> release() {
    return sendTwice("DELETE", "")
        .handle(
            (reply, error) -> {
              // A stream that ends by itself leaves a reusable connection.
              stream.closeAfter(error == null ? SHORT_TIMEOUT : Duration.ZERO);
              return error == null && "true".equals(reply.get("was_held"));
            });
  }

  // The first request fails if the server has just closed an idle connection.
  private CompletableFuture<Map<String, String>> sendTwice(String method, String path) {
    return send(method, path).exceptionallyCompose(error -> send(method, path));
  }

  private CompletableFuture<Map<String, String>> send(String method, String path) {
    return servers.send(method, url + path, Map.of()).closeAfter(SHORT_TIMEOUT).first;
  }
}
