package ringlock;

import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Function;
import javax.net.ssl.SSLContext;

/** What the parts of one client share, and what has to stop or restart together. */
final class Client implements EventLoop.Supervisor {
  /** A caller waits at most this long for a release, and so does a session that has ended. */
  static final long RELEASE_MILLIS = 3000;

  /** The settings of the builder. The context and the listener may be null, and the lease 0. */
  record Options(
      List<String> urls,
      String token,
      SSLContext context,
      long outageMillis,
      long leaseMillis,
      String label,
      Consumer<Event> listener) {}

  /** A call, a session or a maximum hold that is not finished. */
  interface Activity {
    void onClientClosed();

    default void onShutdown() {}

    /**
     * Restarts the work after a step has failed at any point. All timers are cancelled, and all
     * requests are closed. It may fail too, and is then called again.
     */
    void recover(RinglockException error);
  }

  final EventLoop loop = new EventLoop(this);
  final Reporter reporter;
  final Transport transport;
  final Servers servers;
  final Cluster cluster;
  final Roster<Lease> leases = new Roster<>();

  /** The threads of the application add their calls. */
  final Set<Activity> activities = Collections.synchronizedSet(new LinkedHashSet<>());

  private final Options options;
  private final CountDownLatch quiet = new CountDownLatch(1);
  private final CountDownLatch finished = new CountDownLatch(1);
  private Session session;
  private volatile boolean shuttingDown;
  private volatile boolean closed;

  Client(Options options, Function<Client, Cluster> connect) {
    List<Site> sites = options.urls().stream().map(url -> new Site(loop, url)).toList();
    boolean usesTls = sites.stream().anyMatch(site -> site.usesTls);
    reporter = new Reporter(options.listener());
    transport = new Transport(loop, options.token(), options.context(), usesTls);
    servers = new Servers(sites, reporter);
    this.options = options;
    cluster = connect.apply(this);
  }

  Outage newOutage() {
    return new Outage(servers, options.outageMillis());
  }

  /** Returns whether the client accepts no more calls. */
  boolean isShuttingDown() {
    return shuttingDown;
  }

  boolean isClosed() {
    return closed;
  }

  // ---- The application's threads ----

  /** Returns whether all locks and requests have ended within the time. */
  boolean shutDown(long millis) throws InterruptedException {
    shuttingDown = true;
    return !requestStop() || finished.await(millis, TimeUnit.MILLISECONDS);
  }

  /** An interrupt stays pending. */
  void close() {
    closed = true;
    shuttingDown = true;
    boolean interrupted = Thread.interrupted();
    try {
      if (requestStop()) {
        quiet.await(RELEASE_MILLIS, TimeUnit.MILLISECONDS);
      }
    } catch (InterruptedException e) {
      interrupted = true;
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  /** Returns false if the event loop cannot be started, which also means that it has no work. */
  private boolean requestStop() {
    try {
      loop.execute(this::stop);
    } catch (RinglockException e) {
      return false;
    } catch (OutOfMemoryError e) {
      loop.reportFailure(e);
    }
    return true;
  }

  // ---- The event loop ----

  /** Returns the session for new requests, and replaces it if it has ended. */
  Session session() {
    if (session == null || !session.checkValid()) {
      session = new Session(this, options.leaseMillis(), options.label());
    }
    return session;
  }

  @Override
  public void signalLosses(Throwable failure) {
    for (Roster<Lease> entry = leases.next; entry != leases; entry = entry.next) {
      entry.item.noteFailure(failure);
      entry.item.signalIfEnded();
    }
  }

  @Override
  public void recover(Throwable failure) {
    transport.reset();
    RinglockException error = RinglockException.ownFailure(failure);
    callsFirst().forEach(activity -> activity.recover(error));
    if (shuttingDown) {
      stop();
    }
  }

  @Override
  public void onIdle() {
    if (closed) {
      quiet.countDown();
    }
    if (shuttingDown && activities.isEmpty()) {
      finished.countDown();
    }
  }

  private void stop() {
    transport.shutDown();
    callsFirst().forEach(closed ? Activity::onClientClosed : Activity::onShutdown);
  }

  // Calls end first, so that they report their own reason instead of the end of their session.
  private List<Activity> callsFirst() {
    return List.of(activities.toArray(new Activity[0])).stream()
        .sorted(Comparator.comparing(activity -> !(activity instanceof Call)))
        .toList();
  }
}
