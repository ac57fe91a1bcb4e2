package ringlock;

import java.util.List;
import java.util.Optional;

/** Passes each call to the session, or sends it as a single request. */
record HttpCluster(Client client) implements Cluster {
  @Override
  public Hold request(Acquisition call) {
    Session session = client.session();
    return session.add(new SessionHold(session, call));
  }

  @Override
  public Call<List<Holder>> holders(Name name) {
    return new HoldersQuery(client, name.query());
  }

  @Override
  public Call<Optional<Leader>> leader(Name name) {
    return new LeaderQuery(client, name.query());
  }

  @Override
  public LeaderWatch watch(Name name) {
    return new LeaderStream(client, name.query());
  }

  @Override
  public Call<Barrier.Result> arrival(Name name, int parties, String value, long waitMillis) {
    return new Arrival(client, name, parties, value, waitMillis);
  }
}
