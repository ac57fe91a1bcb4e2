package ringlock;

import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** Connects one client to the tables of a stand-in. */
final class MemoryCluster implements Cluster {
  private final Client client;
  private final String label;
  private final MemoryLocks locks;
  private final MemoryBarriers barriers;

  MemoryCluster(Client client, String label, MemoryLocks locks, MemoryBarriers barriers) {
    this.client = client;
    this.label = label;
    this.locks = locks;
    this.barriers = barriers;
  }

  @Override
  public Hold request(Acquisition call) {
    return new MemoryHold(call, locks, call.spec.value() == null ? label : call.spec.value());
  }

  @Override
  public Call<List<Holder>> holders(Name name) {
    return answer(() -> locks.holders(name));
  }

  @Override
  public Call<Optional<Leader>> leader(Name name) {
    name.check();
    return answer(() -> leaderOf(name));
  }

  @Override
  public LeaderWatch watch(Name name) {
    name.check();
    return new LeaderWatch(client) {
      private final Runnable observer = () -> add(leaderOf(name));

      @Override
      void start() {
        locks.addObserver(observer);
      }

      @Override
      void stop() {
        locks.removeObserver(observer);
      }
    };
  }

  @Override
  public Call<Barrier.Result> arrival(Name name, int parties, String value, long waitMillis) {
    return barriers.new Participant(client, name, parties, value, waitMillis);
  }

  private Optional<Leader> leaderOf(Name name) {
    return locks.holders(name).stream()
        .filter(holder -> !holder.shared())
        .map(holder -> new Leader(holder.label(), holder.token()))
        .findAny();
  }

  private <T> Call<T> answer(Supplier<T> result) {
    return new Call<>(client) {
      @Override
      void start() {
        succeed(result.get());
      }

      @Override
      void abandon() {}
    };
  }
}
