package ringlock;

import java.time.Instant;
import java.util.List;

/** Asks for the holders of a lock. */
final class HoldersQuery extends Call<List<Holder>> {
  private final Request get;
  private final RepeatedRequest request;

  HoldersQuery(Client client, String query) {
    super(client);
    get = new Request("GET", "/v1/holders" + query);
    request = new RepeatedRequest(client);
  }

  @Override
  void start() {
    Outage outage = client.newOutage();
    request.start(
        (server, timeout) -> new Exchange(client, server, get, timeout),
        reply -> succeed(reply.objects("holders").stream().map(HoldersQuery::holderIn).toList()),
        error -> failIfFinal(error, outage));
  }

  @Override
  void abandon() {
    request.abandon();
  }

  private static Holder holderIn(Reply entry) {
    long since = entry.number("since");
    return new Holder(
        entry.token(),
        !entry.text("mode").equals("exclusive"),
        entry.text("label"),
        entry.has("caller") ? entry.text("caller") : null,
        since > 0 && since < Instant.MAX.getEpochSecond() ? Instant.ofEpochSecond(since) : null);
  }
}
