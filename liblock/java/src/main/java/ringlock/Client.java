package ringlock;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;

/** What the parts of one client share, and what has to stop when it is closed. */
final class Client {
  /** A caller waits at most this long for a release, and so does a session that has ended. */
  static final long RELEASE_MILLIS = 3000;

  /** Something that is in progress. */
  interface Activity {
    void onClientClosed();
  }

  final EventLoop loop = new EventLoop();
  final Transport transport;
  final Servers servers;
  final Sessions sessions;
  final Set<Activity> activities = new LinkedHashSet<>();

  private final long outageMillis;
  private final CountDownLatch quiet = new CountDownLatch(1);
  private boolean closed;

  Client(Servers servers, Transport transport, long outageMillis, Sessions.Options options) {
    this.transport = transport;
    this.servers = servers;
    this.outageMillis = outageMillis;
    sessions = new Sessions(this, options);
  }

  Outage newOutage() {
    return new Outage(servers.count(), outageMillis);
  }

  boolean isClosed() {
    return closed;
  }

  /** Closes the client from a thread of the application. An interrupt stays pending. */
  void close() {
    loop.execute(this::stop);
    boolean interrupted = Thread.interrupted();
    try {
      quiet.await(RELEASE_MILLIS, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      interrupted = true;
    }
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }

  private void stop() {
    closed = true;
    loop.whenIdle(
        () -> {
          transport.shutDown();
          quiet.countDown();
        });
    // Calls end first, so that they report "closed" instead of the end of their session.
    List<Activity> calls = activities.stream().filter(Call.class::isInstance).toList();
    calls.forEach(Activity::onClientClosed);
    List.copyOf(activities).forEach(Activity::onClientClosed);
  }
}
