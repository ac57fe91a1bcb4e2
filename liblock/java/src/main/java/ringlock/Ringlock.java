package ringlock;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import javax.net.ssl.SSLContext;

/**
 * A client that takes distributed locks through lockd-web. Threads can share it.
 *
 * <p>A lock has no time to live. The client renews it in the background, and reports when it can no
 * longer be sure that the lock is held. Failures are thrown as {@link RinglockException}. Unit
 * tests can get a client from a {@link StandIn}.
 */
public final class Ringlock implements AutoCloseable {
  private static final Duration MINIMUM_HOLD_MAX = Duration.ofHours(24);

  private final Client client;
  private final String lockspace;

  private Ringlock(Client client, String lockspace) {
    this.client = client;
    this.lockspace = lockspace;
  }

  /** Returns a builder whose defaults come from RINGLOCK_URL, RINGLOCK_TOKEN and RINGLOCK_CA. */
  public static Builder builder() {
    return new Builder();
  }

  /** Waits for an exclusive lock. */
  public Lock lock(String name) throws InterruptedException {
    return exclusive(name).acquire();
  }

  /** Describes a lock that has one holder at a time. */
  public LockRequest exclusive(String name) {
    return request(spec(name));
  }

  /** Describes a lock that other shared holders may have at the same time. */
  public LockRequest shared(String name) {
    return exclusive(name).with("mode", "shared");
  }

  /** Describes one slot of a semaphore. */
  public LockRequest semaphore(String name, int slots) {
    return request(spec(name)).with("slots", slots);
  }

  /** Waits for 1 to 64 exclusive locks, whose order cannot cause a deadlock. */
  public LockSet lockAll(Collection<String> names) throws InterruptedException {
    return exclusiveAll(names).acquire();
  }

  /** Describes 1 to 64 exclusive locks that are taken together. */
  public LockSetRequest exclusiveAll(Collection<String> names) {
    return LockSetRequest.of(client, names, this::spec);
  }

  /** Describes 1 to 64 shared locks that are taken together. */
  public LockSetRequest sharedAll(Collection<String> names) {
    return LockSetRequest.of(client, names, name -> spec(name).with("mode", "shared"));
  }

  /** Returns the election with this name. */
  public Election election(String name) {
    return new Election(client, new Name(lockspace, name));
  }

  /** Returns the barrier with this name, which opens when this many participants have arrived. */
  public Barrier barrier(String name, int parties) {
    return new Barrier(client, new Name(lockspace, name), parties);
  }

  /**
   * Runs the job unless it is running elsewhere, or was started less than {@code atLeast} ago.
   *
   * @return whether the job ran
   */
  public <E extends Exception> boolean once(String name, Duration atLeast, Job<E> job)
      throws E, InterruptedException {
    return run(once(name, atLeast), job);
  }

  /** Runs the job in the same way, but its lock is lost after the maximum hold. */
  public <E extends Exception> boolean once(
      String name, Duration atLeast, Duration maxHold, Job<E> job) throws E, InterruptedException {
    return run(once(name, atLeast, maxHold), job);
  }

  /**
   * Takes the lock of a job, which the caller runs before it closes the lock.
   *
   * @param atLeast how long others skip the job even if it ends sooner, from zero to 24 hours
   * @return nothing if the job is running elsewhere, or was started less than {@code atLeast} ago
   */
  public Optional<Lock> once(String name, Duration atLeast) throws InterruptedException {
    return job(name, atLeast).takeUnlessBusy(Exchange.NO_TIMEOUT);
  }

  /** Takes the lock of a job in the same way, but that lock is lost after the maximum hold. */
  public Optional<Lock> once(String name, Duration atLeast, Duration maxHold)
      throws InterruptedException {
    return job(name, atLeast).maxHold(maxHold).takeUnlessBusy(Exchange.NO_TIMEOUT);
  }

  /** Returns up to 256 programs that have the lock. The list may be out of date at once. */
  public List<Holder> holders(String name) throws InterruptedException {
    Name full = new Name(lockspace, name);
    full.check();
    return client.cluster.holders(full).run();
  }

  /**
   * Replaces the token for all further requests, including the renewals of open locks. The new
   * token must belong to the same caller.
   */
  public void setToken(String token) {
    client.transport.setToken(token);
  }

  /**
   * Ends the client in good order. Calls that wait, and all later ones, fail with the code
   * "closed". Open locks are renewed until they are closed. The method returns once the application
   * has closed them all and every request is withdrawn, so an exit then leaves nothing behind in
   * the cluster.
   */
  public void shutdown() throws InterruptedException {
    client.shutDown(Exchange.NO_TIMEOUT);
  }

  /**
   * Works like {@link #shutdown()}, but waits only for a limited time.
   *
   * @return false if the time has run out; the shutdown then continues, unless you close the client
   */
  public boolean shutdown(Duration timeout) throws InterruptedException {
    return client.shutDown(EventLoop.millis(timeout));
  }

  /**
   * Ends the client's sessions, connections and threads, and waits up to three seconds for that.
   * Waiting and later calls fail with the code "closed".
   *
   * <p>A lock that is still open is reported as lost. Since its work may still be running, it is
   * freed only when it is closed too, or after its deadline.
   */
  @Override
  public void close() {
    client.close();
  }

  private LockRequest request(LockSpec spec) {
    return new LockRequest(client, spec);
  }

  private LockSpec spec(String name) {
    return LockSpec.lock(new Name(lockspace, name));
  }

  private LockRequest job(String name, Duration atLeast) {
    if (atLeast.isNegative() || atLeast.compareTo(MINIMUM_HOLD_MAX) > 0) {
      throw new RinglockException("invalid", "a minimum hold must be between zero and 24 hours");
    }
    return request(LockSpec.job(new Name(lockspace, name), atLeast.toMillis()));
  }

  private static <E extends Exception> boolean run(Optional<Lock> granted, Job<E> job)
      throws E, InterruptedException {
    try (Lock lock = granted.orElse(null)) {
      if (lock == null) {
        return false;
      }
      job.run(lock);
      return true;
    }
  }

  /** Work that runs under a lock. */
  @FunctionalInterface
  public interface Job<E extends Exception> {
    /** Does the work. It must wait for the threads and futures that it starts. */
    void run(Lock lock) throws E, InterruptedException;
  }

  /** Configures a client. */
  public static final class Builder {
    private List<String> servers =
        List.of(System.getenv().getOrDefault("RINGLOCK_URL", "").split(","));
    private String token = System.getenv().getOrDefault("RINGLOCK_TOKEN", "");
    private String lockspace = "default";
    private Duration outageTimeout = Duration.ofSeconds(10);
    private SSLContext sslContext;
    private long leaseMillis;
    private String label = "";
    private Consumer<Event> listener;

    private Builder() {}

    /** Sets the URLs to try, in order. Each address of a host name counts as a server. */
    public Builder servers(String... urls) {
      servers = List.of(urls);
      return this;
    }

    /** Sets the token that identifies the caller. */
    public Builder token(String token) {
      this.token = Objects.requireNonNull(token);
      return this;
    }

    /** Supplies a private authority or a client certificate. RINGLOCK_CA is then ignored. */
    public Builder sslContext(SSLContext context) {
      sslContext = Objects.requireNonNull(context);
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

    /**
     * Sets how long the cluster keeps the locks of this client while it is silent. If the cluster
     * cannot grant this lease, calls fail with the code "unsupported". The default is 15 seconds,
     * or the cluster's limit if that is lower.
     */
    public Builder lease(Duration lease) {
      if (EventLoop.millis(lease) == 0) {
        throw new IllegalArgumentException("the lease must be at least a millisecond");
      }
      leaseMillis = EventLoop.millis(lease);
      return this;
    }

    /**
     * Sets the text by which administrators recognise the session. It is cut to 64 bytes. The
     * default has the host name, the program and the process id.
     */
    public Builder label(String label) {
      this.label = Names.cut(label, Names.LABEL_BYTES_MAX);
      return this;
    }

    /**
     * Sets a listener for failed renewals and changes of server. It receives one event at a time,
     * in a thread of the client, and cannot delay a renewal.
     */
    public Builder onEvent(Consumer<Event> listener) {
      this.listener = Objects.requireNonNull(listener);
      return this;
    }

    /** Returns the client. It does not connect yet. */
    public Ringlock build() {
      var options =
          new Client.Options(
              checkedServers(),
              token,
              checkedContext(),
              EventLoop.millis(outageTimeout),
              leaseMillis,
              labelOrDefault(),
              listener);
      return new Ringlock(new Client(options, HttpCluster::new), lockspace);
    }

    /** Returns a client of a stand-in, which receives the label. Nothing connects to the URL. */
    Ringlock buildFor(BiFunction<Client, String, Cluster> standIn) {
      var options =
          new Client.Options(List.of("http://0.0.0.0"), "", null, 0, 0, labelOrDefault(), null);
      return new Ringlock(
          new Client(options, client -> standIn.apply(client, options.label())), lockspace);
    }

    private String labelOrDefault() {
      return label.isEmpty() ? Names.defaultLabel() : label;
    }

    private SSLContext checkedContext() {
      return sslContext != null
          ? sslContext
          : Authorities.contextFor(System.getenv().getOrDefault("RINGLOCK_CA", ""));
    }

    private List<String> checkedServers() {
      List<String> urls = servers.stream().map(Names::trim).toList();
      if (urls.isEmpty() || !urls.stream().allMatch(url -> url.matches("https?://\\S+"))) {
        throw new IllegalArgumentException(
            servers + " are not URLs like http://127.0.0.1:7081; set RINGLOCK_URL or the servers");
      }
      return urls;
    }
  }
}
