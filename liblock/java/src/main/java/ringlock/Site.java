package ringlock;

import java.net.InetAddress;
import java.net.URI;
import java.net.UnknownHostException;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/**
 * One URL and its servers. The name is looked up in the background, and a failed lookup leaves the
 * addresses as they are. Only a request to a name that was never resolved waits for a lookup.
 */
final class Site {
  private static final long ADDRESS_LIFETIME_MILLIS = 30_000;
  private static final long LOOKUP_INTERVAL_MILLIS = 1000;

  // Further addresses of a name are ignored.
  private static final int ADDRESSES_MAX = 32;

  final String url;
  final boolean usesTls;
  final boolean isName;
  final String host;
  final int port;
  final String hostHeader;
  final String pathPrefix;

  private final EventLoop loop;
  private List<Server> servers;
  private List<Consumer<Throwable>> waiters = new ArrayList<>();
  private long lookupTime = -ADDRESS_LIFETIME_MILLIS;
  private volatile boolean lookingUp;

  /** Any thread may call this. */
  Site(EventLoop loop, String text) {
    this.loop = loop;
    url = text.replaceFirst("/+$", "");
    URI parsed = URI.create(URI.create(url).toASCIIString());
    if (parsed.getHost() == null || parsed.getPort() > 0xffff) {
      throw new IllegalArgumentException(url + " has no valid host name and port");
    }
    usesTls = url.startsWith("https:");
    isName = !parsed.getHost().matches("(\\d+\\.){3}\\d+|\\[.*]");
    host = parsed.getHost().replaceAll("^\\[|]$|\\.$", "");
    port = parsed.getPort() >= 0 ? parsed.getPort() : usesTls ? 443 : 80;
    hostHeader = parsed.getHost() + (parsed.getPort() >= 0 ? ":" + port : "");
    pathPrefix = parsed.getRawPath();
    servers = List.of(new Server(this, isName ? null : literal(parsed.getHost())));
  }

  List<Server> servers() {
    return servers;
  }

  /** Returns whether a recent lookup may still add a server that is worth trying. */
  boolean mayGrow() {
    return lookingUp && EventLoop.now() - lookupTime < LOOKUP_INTERVAL_MILLIS / 2;
  }

  /** Starts a lookup unless the last one is recent. After a failure, the name may have moved. */
  void refresh(boolean afterFailure) {
    long ageMax = afterFailure ? LOOKUP_INTERVAL_MILLIS : ADDRESS_LIFETIME_MILLIS;
    if (isName && EventLoop.now() - lookupTime >= ageMax) {
      startLookup();
    }
  }

  /** The waiter receives the error of the next lookup, or null if that succeeds. */
  void awaitLookup(Consumer<Throwable> waiter) {
    waiters.add(waiter);
    startLookup();
  }

  private void startLookup() {
    if (lookingUp) {
      return;
    }
    Runnable lookup = this::lookUp;
    lookupTime = EventLoop.now();
    lookingUp = true;
    if (!Threads.tryStart(lookup)) {
      lookingUp = false;
      notifyWaiters(new UnknownHostException("no thread is available to look up " + host));
    }
  }

  // This runs in a worker. The host keeps its final dot, which turns off the search domains.
  private void lookUp() {
    try {
      try {
        InetAddress[] found = InetAddress.getAllByName(hostHeader.replaceFirst(":\\d+$", ""));
        loop.execute(() -> finishLookup(found, null));
      } catch (UnknownHostException e) {
        loop.execute(() -> finishLookup(null, e));
      }
    } catch (RuntimeException | Error e) {
      lookingUp = false; // The waiters time out.
    }
  }

  private void finishLookup(InetAddress[] found, Throwable error) {
    lookingUp = false;
    if (found != null) {
      setAddresses(found);
    }
    notifyWaiters(error);
  }

  private void notifyWaiters(Throwable error) {
    List<Consumer<Throwable>> notified = waiters;
    waiters = new ArrayList<>();
    notified.forEach(waiter -> waiter.accept(error));
  }

  // The known servers keep their order, because name servers rotate their answers.
  private void setAddresses(InetAddress[] found) {
    if (servers.getFirst().address == null) {
      servers.getFirst().address = found[0];
    }
    Set<InetAddress> missing = new LinkedHashSet<>(List.of(found));
    List<Server> updated = new ArrayList<>(servers);
    updated.retainAll(servers.stream().filter(known -> missing.remove(known.address)).toList());
    missing.forEach(address -> updated.add(new Server(this, address)));
    servers = List.copyOf(updated.subList(0, Math.min(updated.size(), ADDRESSES_MAX)));
  }

  private InetAddress literal(String address) {
    try {
      return InetAddress.getByName(address);
    } catch (UnknownHostException e) {
      throw new IllegalArgumentException(url + " has no valid address", e);
    }
  }
}
