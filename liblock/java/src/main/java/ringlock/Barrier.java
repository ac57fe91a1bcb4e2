package ringlock;

import java.time.Duration;
import java.util.List;
import java.util.Objects;

/**
 * A barrier that opens when a fixed number of participants have arrived. It is reusable, and each
 * call is a participant, so several threads can share it.
 *
 * <p>An arrival belongs to the client's session. It survives the failure of a server, and breaks
 * the barrier if the session is lost.
 */
public final class Barrier {
  private final Client client;
  private final Name name;
  private final int parties;

  /**
   * What the participants learn when the barrier opens.
   *
   * @param index the position of this participant's value
   * @param values the values of all participants, in the same order for each of them
   */
  public record Result(int index, List<String> values) {}

  Barrier(Client client, Name name, int parties) {
    this.client = client;
    this.name = name;
    this.parties = parties;
  }

  /**
   * Arrives with a value, and waits for the others. An interrupt breaks the barrier for them.
   *
   * @throws RinglockException with the code "broken" if a participant has failed, or "unavailable"
   *     if the outcome is unknown, in which case the others may have passed
   */
  public Result await(String value) throws InterruptedException {
    return arrive(value, Exchange.NO_TIMEOUT);
  }

  /**
   * Arrives with a value, and waits for the others for a limited time. If the barrier opens before
   * the arrival can be withdrawn, the call returns normally.
   *
   * @throws RinglockException with the code "timeout" if the arrival was withdrawn after that time
   */
  public Result await(String value, Duration wait) throws InterruptedException {
    return arrive(value, EventLoop.millis(wait));
  }

  private Result arrive(String value, long waitMillis) throws InterruptedException {
    return client.cluster.arrival(name, parties, Objects.requireNonNull(value), waitMillis).run();
  }
}
