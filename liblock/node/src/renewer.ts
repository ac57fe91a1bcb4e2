import { clearTimeout, setTimeout } from "node:timers";
import { now } from "./clock.js";
import { type Deadline, validMsOf } from "./deadline.js";
import { hasCode } from "./error.js";
import type { Reply } from "./exchange.js";
import type { ServerObserver } from "./servers.js";
import type { Server } from "./site.js";
import { attemptTimeoutMs, MIN_ATTEMPT_TIMEOUT_MS, RETRY_INTERVAL_MS } from "./timing.js";

const MIN_INTERVAL_MS = 20;
const MIN_REPEAT_INTERVAL_MS = 150;
const JITTER = 0.1;

/** The session that is renewed. `failures` counts the attempts since the last success. */
export interface Renewable {
  serverCount(): number;
  serverFor(failures: number): Server;
  send(server: Server, failures: number): Promise<Reply>;
}

/** Extends a deadline until it ends. A slow attempt is repeated, but its response still counts. */
export class Renewer {
  readonly #deadline: Deadline;
  readonly #target: Renewable;
  readonly #observer: ServerObserver;
  #attempts = 0;
  #timer?: NodeJS.Timeout;
  #stopped = false;

  constructor(deadline: Deadline, target: Renewable, observer: ServerObserver) {
    this.#deadline = deadline;
    this.#target = target;
    this.#observer = observer;
    this.#rest();
  }

  /** It does not end the deadline, which another thread may take over. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  #rest(): void {
    this.#attempts = 0;
    const third = this.#deadline.leftMs() / 3;
    this.#schedule(Math.max(third * (1 - JITTER * Math.random()), MIN_INTERVAL_MS));
  }

  #schedule(ms: number, silent?: Server): NodeJS.Timeout {
    clearTimeout(this.#timer);
    const renew = () => {
      if (silent) this.#fail(silent, new Error("the server does not answer"));
      void this.#renew();
    };
    return (this.#timer = setTimeout(renew, Math.floor(ms)).unref());
  }

  async #renew(): Promise<void> {
    const left = this.#deadline.leftMs();
    if (left === 0 || this.#stopped) return;
    const failures = this.#attempts++;
    const [server, count] = [this.#target.serverFor(failures), this.#target.serverCount()];
    // Attempts become more frequent near the deadline, so that one follows the end of an outage.
    const limit = Math.max(left / 4, MIN_REPEAT_INTERVAL_MS);
    const repeat = this.#schedule(Math.min(attemptTimeoutMs(failures, count), limit), server);
    const since = now();
    try {
      this.#deadline.extend(since, validMsOf(await this.#target.send(server, failures)));
      this.#rest();
    } catch (error) {
      if (hasCode(error, "gone")) return this.#deadline.lose(error);
      if (this.#timer !== repeat) return;
      this.#fail(server, error);
      const rounds = Math.floor(this.#attempts / count);
      this.#schedule(Math.min(rounds * RETRY_INTERVAL_MS, MIN_ATTEMPT_TIMEOUT_MS, limit / 2));
    }
  }

  #fail(server: Server, error: unknown): void {
    if (!this.#stopped && this.#deadline.fail(error, `${server}`))
      this.#observer.onRenewalFailed(`${server}`, error);
  }
}
