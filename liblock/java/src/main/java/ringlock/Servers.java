package ringlock;

import java.util.ArrayList;
import java.util.List;

/** The list of servers, and the one that new requests try first. */
final class Servers {
  private final List<Site> sites;
  private final Reporter reporter;
  private Server preferred;
  private Server working;
  private RinglockException recentFailure;

  Servers(List<Site> sites, Reporter reporter) {
    this.sites = sites;
    this.reporter = reporter;
    preferred = sites.getFirst().servers().getFirst();
  }

  List<Server> all() {
    List<Server> all = new ArrayList<>();
    for (Site site : sites) {
      all.addAll(site.servers());
    }
    return all;
  }

  int count() {
    return all().size();
  }

  boolean mayGrow() {
    return sites.stream().anyMatch(Site::mayGrow);
  }

  /** Makes later requests avoid the server, and returns the next one. */
  Server leave(Server server) {
    server.site.refresh(true);
    List<Server> all = all();
    int index = all.indexOf(server);
    Server next = index < 0 ? preferred() : all.get((index + 1) % all.size());
    if (preferred == server) {
      preferred = next;
    }
    return next;
  }

  /** Returns the last failure, or null if a server has answered since. */
  RinglockException recentFailure() {
    return recentFailure;
  }

  Rotation rotation() {
    for (Site site : sites) {
      site.refresh(false);
    }
    return new Rotation(preferred());
  }

  // The name may no longer have the preferred address.
  private Server preferred() {
    if (!preferred.site.servers().contains(preferred)) {
      preferred = preferred.site.servers().getFirst();
    }
    return preferred;
  }

  /** The way of one request through the list. Time-outs and pauses grow with each round. */
  final class Rotation {
    private Server server;
    private int failures;

    private Rotation(Server server) {
      this.server = server;
    }

    Server server() {
      return server;
    }

    long timeoutMillis() {
      return failures == 0 ? 1000 : 1000L << Math.min(failures / count(), 2);
    }

    /** Moves to the next server, and returns the pause before the next attempt. */
    long advance(RinglockException failure) {
      recentFailure = failure;
      server = leave(server);
      return ++failures % count() == 0 ? 100L * Math.min(failures / count(), 5) : 0;
    }

    void onAnswer(Server from) {
      recentFailure = null;
      if (failures > 0) {
        preferred = from;
      }
      if (from == preferred && from != working) {
        if (working != null) {
          reporter.report(Event.Kind.SERVER_CHANGED, from, null);
        }
        working = from;
      }
    }
  }
}
