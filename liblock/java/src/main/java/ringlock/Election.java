package ringlock;

import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;

/** An election. Its leader holds an exclusive lock, and publishes a value. */
public final class Election {
  private final Client client;
  private final Name name;

  Election(Client client, Name name) {
    this.client = client;
    this.name = name;
  }

  /**
   * Describes the leadership of a candidate. Its value has up to 64 bytes.
   *
   * <p>A candidate shares the client's session. If an administrator revokes a leader, the client
   * therefore loses all its locks and leaderships.
   */
  public LockRequest candidate(String value) {
    Objects.requireNonNull(value, "value");
    return new LockRequest(client, LockSpec.candidate(name, value));
  }

  /** Returns the leader, if there is one. */
  public Optional<Leader> leader() throws InterruptedException {
    return client.cluster.leader(name).run();
  }

  /**
   * Reports the present leader and each change in the calling thread, until that thread is
   * interrupted, the client is closed or no server works.
   */
  public void watch(Consumer<Optional<Leader>> listener) throws InterruptedException {
    client.cluster.watch(name).report(listener);
  }
}
