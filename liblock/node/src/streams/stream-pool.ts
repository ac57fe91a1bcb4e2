import { setImmediate } from "node:timers";
import { monotonicMs } from "../clock.js";
import type { Exchange } from "../exchange.js";
import { type HttpRequest, Pool } from "../pool.js";
import type { Servers } from "../servers.js";
import type { Server } from "../site.js";
import { countDown } from "../timing.js";
import type { Workload } from "../workload.js";

const MAX_HANDSHAKES = 4;
// A handshake counts only for this long, so that lost packets do not hold up other requests.
const HANDSHAKE_PERIOD_MS = 250;
const SILENCE_MS = 300;

/** Requests about an existing stream go first, because they have a deadline. */
type Priority = "existing" | "new";

/** Starts a delayed request, or fails it with the given error. */
type Turn = (failure?: Error) => void;

interface Traffic extends Record<Priority, Turn[]> {
  handshakes: number;
  lastResponse: number;
}

/**
 * A pool that spreads out TLS handshakes, which would otherwise all time out in a burst of streams.
 * Its queues have at most one entry for each call, renewal and release in progress.
 */
export class StreamPool extends Pool {
  readonly #traffic = new WeakMap<Server, Traffic>();

  constructor(
    servers: Servers,
    readonly workload: Workload,
  ) {
    super(servers);
  }

  /** Runs `start` as soon as it can send a request on an idle connection, or begin a handshake. */
  inTurn<T>(server: Server, priority: Priority, start: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const turn: Turn = (failure) => (failure ? reject(failure) : resolve(start()));
      this.#trafficOf(server)[priority].push(turn);
      this.#advance(server);
    });
  }

  override send(server: Server, request: HttpRequest): Exchange {
    const traffic = this.#trafficOf(server);
    const exchange = super.send(server, request);
    if (server.site.url.startsWith("https:") && !exchange.request.reusedSocket)
      this.#countHandshake(server, exchange);
    exchange.request.on("response", () => (traffic.lastResponse = monotonicMs()));
    exchange.request.on("close", () => {
      if (traffic.existing.length + traffic.new.length > 0)
        setImmediate(() => this.#advance(server));
    });
    return exchange;
  }

  /** Keeps the connections to a server that is only slow, because new ones would add to its load. */
  override closeIdle(server: Server): void {
    if (monotonicMs() - this.#trafficOf(server).lastResponse > SILENCE_MS) super.closeIdle(server);
  }

  #countHandshake(server: Server, exchange: Exchange): void {
    const traffic = this.#trafficOf(server);
    const since = monotonicMs();
    let counted = true;
    const finish = () => {
      if (counted) traffic.handshakes--;
      counted = false;
      cancel();
      this.#advance(server);
    };
    const cancel = countDown(HANDSHAKE_PERIOD_MS, finish);
    traffic.handshakes++;
    // Even a background request must now keep the process alive, because calls may wait for it.
    exchange.request.on("socket", (socket) => socket.ref().once("secureConnect", finish));
    exchange.request.on("error", (error) => {
      // The queued requests need not each find out that the server is silent.
      if (exchange.timedOut && !exchange.connected && traffic.lastResponse < since)
        for (const turn of [...traffic.existing.splice(0), ...traffic.new.splice(0)]) turn(error);
      finish();
    });
  }

  #advance(server: Server): void {
    const traffic = this.#trafficOf(server);
    while (traffic.handshakes < MAX_HANDSHAKES || this.hasIdle(server)) {
      const turn = traffic.existing.shift() ?? traffic.new.shift();
      if (!turn) return;
      turn();
    }
  }

  #trafficOf(server: Server): Traffic {
    const traffic = this.#traffic.get(server) ?? {
      existing: [],
      new: [],
      handshakes: 0,
      lastResponse: 0,
    };
    this.#traffic.set(server, traffic);
    return traffic;
  }
}
