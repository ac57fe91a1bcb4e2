package ringlock;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The barriers of a stand-in. It has an entry for each call that waits. The event loops of several
 * clients share it.
 */
final class MemoryBarriers {
  private final Map<Name, List<Participant>> waiting = new HashMap<>();

  /** One arrival at a barrier. */
  final class Participant extends Call<Barrier.Result> {
    private final Name name;
    private final int parties;
    private final String value;
    private final long waitMillis;
    private final EventLoop.Timer limit;

    Participant(Client client, Name name, int parties, String value, long waitMillis) {
      super(client);
      Arrival.check(name, parties, value);
      this.name = name;
      this.parties = parties;
      this.value = value;
      this.waitMillis = waitMillis;
      limit = client.loop.timer();
    }

    @Override
    void start() {
      limit.set(waitMillis, this::timeOut);
      if (!arrive(this)) {
        fail(new RinglockException("conflict", "the others wait for another number of parties"));
      }
    }

    @Override
    void abandon() {
      limit.cancel();
      breakFor(this);
    }

    private void timeOut() {
      if (withdraw(this)) {
        fail(Arrival.timedOut());
      }
    }

    private void pass(Barrier.Result result) {
      limit.cancel();
      succeed(result);
    }
  }

  /** Ends the arrivals of these clients, which breaks their barriers. */
  synchronized void revoke(Set<Client> clients) {
    var error = Arrival.inDoubt(RinglockException.unavailable("the session was revoked"));
    List<Participant> revoked =
        waiting.values().stream()
            .flatMap(List::stream)
            .filter(each -> clients.contains(each.client))
            .toList();
    revoked.forEach(each -> each.client.loop.execute(() -> each.fail(error)));
    revoked.forEach(this::breakFor);
  }

  /** Returns false if the others have named another number of parties. */
  private synchronized boolean arrive(Participant participant) {
    List<Participant> all = waiting.computeIfAbsent(participant.name, name -> new ArrayList<>());
    if (!all.isEmpty() && all.getFirst().parties != participant.parties) {
      return false;
    }
    all.add(participant);
    if (all.size() == participant.parties) {
      waiting.remove(participant.name);
      List<String> values = all.stream().map(each -> each.value).toList();
      for (Participant each : all) {
        var result = new Barrier.Result(all.indexOf(each), values);
        each.client.loop.execute(() -> each.pass(result));
      }
    }
    return true;
  }

  /** Returns whether the participant was still waiting. */
  private synchronized boolean withdraw(Participant participant) {
    List<Participant> all = waiting.get(participant.name);
    boolean wasWaiting = all != null && all.remove(participant);
    if (wasWaiting && all.isEmpty()) {
      waiting.remove(participant.name);
    }
    return wasWaiting;
  }

  private synchronized void breakFor(Participant participant) {
    if (withdraw(participant) && waiting.containsKey(participant.name)) {
      var error = new RinglockException("broken", "a participant has left the barrier");
      for (Participant other : waiting.remove(participant.name)) {
        other.client.loop.execute(() -> other.fail(error));
      }
    }
  }
}
