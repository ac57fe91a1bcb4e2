package ringlock;

import java.util.List;
import java.util.Optional;

/**
 * Where the calls of one client go: to the servers, or to a stand-in. Only {@link #request} belongs
 * to the event loop.
 */
interface Cluster {
  /** Starts a request for a lock. It reports to the call only after it has returned. */
  Hold request(Acquisition call);

  Call<List<Holder>> holders(Name name);

  Call<Optional<Leader>> leader(Name name);

  LeaderWatch watch(Name name);

  Call<Barrier.Result> arrival(Name name, int parties, String value, long waitMillis);
}
