package ringlock;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;

/** An election. Its leader holds an exclusive lock, and publishes a value. */
public final class Election {
  private final Client client;
  private final Map<String, Object> fields;
  private final String query;

  Election(Client client, String lockspace, String name) {
    this.client = client;
    fields = Map.of("lockspace", lockspace, "name", name);
    query = "?lockspace=" + encode(lockspace) + "&name=" + encode(name);
  }

  /** Describes the leadership of a candidate. Its value has up to 64 bytes. */
  public LockRequest candidate(String value) {
    Objects.requireNonNull(value, "value");
    return new LockRequest(client, new LockSpec("/v1/leader/campaign", fields, value, 0));
  }

  /** Returns the leader, if there is one. */
  public Optional<Leader> leader() throws InterruptedException {
    return new LeaderQuery(client, query).run();
  }

  /**
   * Reports the present leader and each change in the calling thread, until that thread is
   * interrupted, the client is closed or no server works.
   */
  public void watch(Consumer<Optional<Leader>> listener) throws InterruptedException {
    new LeaderWatch(client, query).report(listener);
  }

  // URLEncoder would silently replace half of a surrogate pair.
  private static String encode(String name) {
    if (!StandardCharsets.UTF_8.newEncoder().canEncode(name)) {
      throw new RinglockException("invalid", "a name must be valid Unicode");
    }
    return URLEncoder.encode(name, StandardCharsets.UTF_8);
  }
}
