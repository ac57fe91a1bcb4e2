package ringlock;

import java.util.Optional;

/** Asks for the leader of an election. */
final class LeaderQuery extends Call<Optional<Leader>> {
  private final Request get;
  private final RepeatedRequest request;

  LeaderQuery(Client client, String query) {
    super(client);
    get = new Request("GET", "/v1/leader" + query);
    request = new RepeatedRequest(client);
  }

  static Optional<Leader> leaderIn(Reply reply) {
    return reply.is("event", "no_leader")
        ? Optional.empty()
        : Optional.of(new Leader(reply.text("value"), reply.token()));
  }

  @Override
  void start() {
    Outage outage = client.newOutage();
    request.start(
        (server, timeout) -> new Exchange(client, server, get, timeout),
        reply -> succeed(leaderIn(reply)),
        error -> failIfFinal(error, outage));
  }

  @Override
  void abandon() {
    request.abandon();
  }
}
