package ringlock;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;

/** An election. Its leader holds an exclusive lock, and publishes a value. */
public final class Election {
  // A watch is opened again after this time, so that a frozen server is noticed.
  private static final Duration WATCH_PERIOD = Duration.ofSeconds(5);
  private static final Set<String> EVENTS = Set.of("leader", "no_leader");

  private final Servers servers;
  private final LockRequest campaign;
  private final String query;

  Election(Servers servers, String lockspace, String name) {
    this.servers = servers;
    campaign =
        new LockRequest(
            servers, "/v1/leader/campaign", Map.of("lockspace", lockspace, "name", name));
    query = "?lockspace=" + encode(lockspace) + "&name=" + encode(name);
  }

  /** Describes the leadership of a candidate. Its value has up to 64 bytes. */
  public LockRequest candidate(String value) {
    return campaign.with("value", value);
  }

  /** Returns the leader, if there is one. */
  public Optional<Leader> leader() throws InterruptedException {
    return leaderIn(
        servers.withFailover(
            null,
            (server, alive) ->
                servers
                    .send("GET", server + "/v1/leader" + query, Map.of())
                    .closeAfter(Servers.REQUEST_TIMEOUT)
                    .await()));
  }

  /**
   * Reports the present leader and each change in the calling thread, until that thread is
   * interrupted or no server works.
   */
  public void watch(Consumer<Optional<Leader>> listener) throws InterruptedException {
    Map<String, String> last = Map.of();
    while (true) {
      BlockingQueue<Map<String, String>> lines = new LinkedBlockingQueue<>();
      try (Exchange stream = servers.withFailover(null, (server, alive) -> open(server, lines))) {
        stream.ended.thenRun(() -> lines.add(Map.of()));
        for (var line = lines.take(); !line.isEmpty(); line = lines.take()) {
          if (EVENTS.contains(line.getOrDefault("event", "")) && !line.equals(last)) {
            last = line;
            listener.accept(leaderIn(line));
          }
        }
      }
    }
  }

  private Exchange open(String server, BlockingQueue<Map<String, String>> lines)
      throws InterruptedException {
    Exchange stream =
        servers.send("GET", server + "/v1/leader/watch" + query, Map.of(), lines::add);
    if (!stream.closeAfter(WATCH_PERIOD).await().containsKey("event")) {
      throw RinglockException.unavailable("the response has no event");
    }
    return stream;
  }

  private static Optional<Leader> leaderIn(Map<String, String> reply) {
    return Optional.ofNullable(reply.get("token"))
        .map(token -> new Leader(reply.get("value"), Long.parseUnsignedLong(token)));
  }

  // URLEncoder would silently replace half of a surrogate pair.
  private static String encode(String name) {
    if (!StandardCharsets.UTF_8.newEncoder().canEncode(name)) {
      throw new RinglockException("invalid", "a name must be valid Unicode");
    }
    return URLEncoder.encode(name, StandardCharsets.UTF_8);
  }
}
