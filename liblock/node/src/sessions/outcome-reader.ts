import type { Call } from "../call.js";
import { monotonicMs } from "../clock.js";
import { hasCode, isFinal } from "../error.js";
import type { BarrierResult } from "../results.js";
import type { Servers } from "../servers.js";
import type { Server } from "../site.js";
import { MAX_ATTEMPT_TIMEOUT_MS, pause, REQUEST_TIMEOUT_MS, RETRY_INTERVAL_MS } from "../timing.js";
import { Connection, type SessionAddress } from "./connection.js";
import { POLL_TIMEOUT_MS } from "./event-poll.js";

export interface FinishedArrival {
  readonly number: number;
  readonly call: Call;
}

export interface OutcomeReceiver<Arrival> {
  /** The arrivals whose outcome is still wanted, oldest first. */
  readonly unread: ReadonlySet<Arrival>;
  onPassed(arrival: Arrival, result: BarrierResult): void;
}

/** Reads how the barriers of a session have ended, one at a time. Errors end the calls. */
export class OutcomeReader<Arrival extends FinishedArrival> {
  readonly #servers: Servers;
  readonly #address: SessionAddress;
  readonly #receiver: OutcomeReceiver<Arrival>;
  readonly #onGone: (error: unknown) => void;
  readonly #connection: Connection;
  #running = false;

  constructor(
    servers: Servers,
    address: SessionAddress,
    receiver: OutcomeReceiver<Arrival>,
    onGone: (error: unknown) => void,
  ) {
    this.#servers = servers;
    this.#address = address;
    this.#receiver = receiver;
    this.#onGone = onGone;
    this.#connection = new Connection(servers);
  }

  update(): void {
    if (!this.#running && this.#receiver.unread.size > 0) void this.#run();
  }

  close(): void {
    this.#connection.close();
  }

  async #run(): Promise<void> {
    this.#running = true;
    const { unread } = this.#receiver;
    let server = this.#servers.preferred;
    for (let failures = 0, since = monotonicMs(); unread.size > 0;) {
      const [arrival] = unread;
      try {
        this.#receiver.onPassed(arrival, await this.#read(server, arrival, failures));
        for (const { call } of failures > 0 ? unread : []) call.serverWorks();
        [failures, since] = [0, monotonicMs()];
      } catch (error) {
        const ms = monotonicMs() - since;
        since = monotonicMs();
        if (hasCode(error, "gone")) this.#onGone(error);
        if (isFinal(error)) {
          arrival.call.end(error);
        } else if (unread.size > 0) {
          for (const { call } of [...unread]) call.failed(server, error, ms);
          server = this.#servers.leave(server);
          if (++failures >= this.#servers.count) await pause(RETRY_INTERVAL_MS);
        }
      }
    }
    this.#running = false;
  }

  async #read(server: Server, { number }: Arrival, failures: number): Promise<BarrierResult> {
    const { index, values } = await this.#connection.send(server, {
      method: "GET",
      path: `${this.#address.path}/barriers/${number}`,
      headers: this.#address.headers,
      // The first round passes silent servers quickly, and later ones allow for a large outcome.
      timeoutMs: failures < this.#servers.count ? REQUEST_TIMEOUT_MS : POLL_TIMEOUT_MS,
      connectTimeoutMs: MAX_ATTEMPT_TIMEOUT_MS,
    });
    if (index === undefined || !Array.isArray(values))
      throw new Error("the server does not have the outcome of the barrier");
    return { index, values };
  }
}
