package ringlock;

import java.net.http.HttpClient;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import javax.net.ssl.SSLContext;

/**
 * A client that takes distributed locks through lockd-web. Threads can share it.
 *
 * <p>A lock has no time to live. The client renews it in the background, and reports when it can no
 * longer be sure that the lock is held. Failures are thrown as {@link RinglockException}.
 */
public final class Ringlock {
  private final Servers servers;
  private final String lockspace;

  private Ringlock(Builder builder) {
    servers =
        new Servers(builder.http.build(), builder.servers, builder.token, builder.outageTimeout);
    lockspace = builder.lockspace;
  }

  /** Returns a builder whose defaults come from RINGLOCK_URL and RINGLOCK_TOKEN. */
  public static Builder builder() {
    return new Builder();
  }

  /** Waits for an exclusive lock. */
  public Lock lock(String name) throws InterruptedException {
    return exclusive(name).acquire();
  }

  /** Describes a lock that has one holder at a time. */
  public LockRequest exclusive(String name) {
    return request("/v1/locks", name);
  }

  /** Describes a lock that other shared holders may have at the same time. */
  public LockRequest shared(String name) {
    return exclusive(name).with("mode", "shared");
  }

  /** Describes one slot of a semaphore. */
  public LockRequest semaphore(String name, int slots) {
    return request("/v1/semaphores", name).with("slots", slots);
  }

  /** Returns the election with this name. */
  public Election election(String name) {
    return new Election(servers, lockspace, name);
  }

  /**
   * Runs the job unless it is running elsewhere, or was started less than {@code atLeast} ago.
   *
   * @return whether the job ran
   */
  public <E extends Exception> boolean once(String name, Duration atLeast, Job<E> job)
      throws E, InterruptedException {
    try (Lock lock = request("/v1/once", name).takeJob().orElse(null)) {
      if (lock == null) {
        return false;
      }
      lock.keep(atLeast);
      job.run(lock);
      return true;
    }
  }

  private LockRequest request(String path, String name) {
    return new LockRequest(servers, path, Map.of("lockspace", lockspace, "name", name));
  }

  /** Work that runs under a lock. */
  @FunctionalInterface
  public interface Job<E extends Exception> {
    /** Does the work. It must wait for the threads and futures that it starts. */
    void run(Lock lock) throws E, InterruptedException;
  }

  /** Configures a client. */
  public static final class Builder {
    private final HttpClient.Builder http =
        HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            .proxy(HttpClient.Builder.NO_PROXY);
    private List<String> servers =
        List.of(System.getenv().getOrDefault("RINGLOCK_URL", "").split(","));
    private String token = System.getenv().getOrDefault("RINGLOCK_TOKEN", "");
    private String lockspace = "default";
    private Duration outageTimeout = Duration.ofSeconds(10);

    private Builder() {}

    /** Sets the URLs to try, in order. */
    public Builder servers(String... urls) {
      servers = List.of(urls);
      return this;
    }

    /** Sets the token that identifies the caller. */
    public Builder token(String token) {
      this.token = Objects.requireNonNull(token);
      return this;
    }

    /** Supplies a private authority or a client certificate. */
    public Builder sslContext(SSLContext context) {
      http.sslContext(context);
      return this;
    }

    /** Sets the lockspace, which separates the names of applications. */
    public Builder lockspace(String lockspace) {
      this.lockspace = Objects.requireNonNull(lockspace);
      return this;
    }

    /** Sets how long a call keeps trying while no server works. The default is 10 seconds. */
    public Builder outageTimeout(Duration timeout) {
      outageTimeout = Objects.requireNonNull(timeout);
      return this;
    }

    /** Returns the client. It does not connect yet. */
    public Ringlock build() {
      return new Ringlock(this);
    }
  }
}
