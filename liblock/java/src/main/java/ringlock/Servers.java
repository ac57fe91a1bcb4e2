package ringlock;

import java.util.List;

/** The list of servers, and the one that new requests try first. */
final class Servers {
  private final List<Server> all;
  private Server preferred;
  private RinglockException recentFailure;

  Servers(List<Server> all) {
    this.all = all;
    preferred = all.get(0);
  }

  int count() {
    return all.size();
  }

  Server preferred() {
    return preferred;
  }

  /** Makes later requests avoid the server, and returns the next one. */
  Server leave(Server server) {
    Server next = all.get((all.indexOf(server) + 1) % all.size());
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
    return new Rotation();
  }

  /** The way of one request through the list. Time-outs and pauses grow with each round. */
  final class Rotation {
    private Server server = preferred;
    private int failures;

    Server server() {
      return server;
    }

    long timeoutMillis() {
      return 1000L << Math.min(failures / count(), 2);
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
    }
  }
}
