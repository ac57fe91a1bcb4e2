import { clearTimeout, setTimeout } from "node:timers";
import { now } from "./clock.js";
import type { Deadline } from "./deadline.js";
import { hasCode } from "./error.js";
import { attemptTimeoutMs, MIN_ATTEMPT_TIMEOUT_MS, RETRY_INTERVAL_MS } from "./timing.js";

const MIN_INTERVAL_MS = 20;
const MIN_REPEAT_INTERVAL_MS = 150;
const JITTER = 0.1;

/** Extends a deadline until it ends. A slow attempt is repeated, but its response still counts. */
export class Renewer {
  readonly #deadline: Deadline;
  readonly #serverCount: number;
  readonly #send: (failures: number) => Promise<number>;
  #attempts = 0;
  #timer?: NodeJS.Timeout;

  /** `send` gets the number of attempts since the last success, and returns `valid_ms`. */
  constructor(
    deadline: Deadline,
    serverCount: number,
    send: (failures: number) => Promise<number>,
  ) {
    this.#deadline = deadline;
    this.#serverCount = serverCount;
    this.#send = send;
    this.#rest();
  }

  /** Ends the deadline too. */
  stop(): void {
    this.#deadline.end();
    clearTimeout(this.#timer);
  }

  #rest(): void {
    this.#attempts = 0;
    const third = this.#deadline.leftMs() / 3;
    this.#schedule(Math.max(third * (1 - JITTER * Math.random()), MIN_INTERVAL_MS));
  }

  #schedule(ms: number): NodeJS.Timeout {
    clearTimeout(this.#timer);
    return (this.#timer = setTimeout(() => this.#renew(), Math.floor(ms)).unref());
  }

  async #renew(): Promise<void> {
    const left = this.#deadline.leftMs();
    if (left === 0) return;
    const failures = this.#attempts++;
    // Attempts become more frequent near the deadline, so that one follows the end of an outage.
    const limit = Math.max(left / 4, MIN_REPEAT_INTERVAL_MS);
    const repeat = this.#schedule(Math.min(attemptTimeoutMs(failures, this.#serverCount), limit));
    const since = now();
    try {
      this.#deadline.extend(since, await this.#send(failures));
      this.#rest();
    } catch (error) {
      if (hasCode(error, "gone")) return this.stop();
      if (this.#timer !== repeat) return;
      const rounds = Math.floor(this.#attempts / this.#serverCount);
      this.#schedule(Math.min(rounds * RETRY_INTERVAL_MS, MIN_ATTEMPT_TIMEOUT_MS, limit / 2));
    }
  }
}
