import { type Instant, now, SUSPEND_RESOLUTION_MS } from "./clock.js";

/** Timers stop during suspend, so a deadline must be checked at least this often. */
export const CHECK_INTERVAL_MS = 250;

const [MONOTONIC, WITH_SUSPEND, ENDED] = [0, 1, 2];

/** What is left of `validMs`, counted from before the request that returned it. */
export function remainingMs(since: Instant, validMs: number): number {
  const { monotonic, withSuspend } = now();
  const elapsed = withSuspend - since.withSuspend + SUSPEND_RESOLUTION_MS;
  return validMs - Math.max(monotonic - since.monotonic, elapsed);
}

/** The time until which locks are certainly held. Threads can share it, but only one extends it. */
export class Deadline {
  constructor(readonly cells: BigInt64Array) {}

  static after(since: Instant, validMs: number): Deadline {
    const memory = new SharedArrayBuffer(3 * BigInt64Array.BYTES_PER_ELEMENT);
    const deadline = new Deadline(new BigInt64Array(memory));
    deadline.#store(since, validMs);
    return deadline;
  }

  /** Once any thread has seen zero, it stays zero. */
  leftMs(): number {
    if (Atomics.load(this.cells, ENDED)) return 0;
    const monotonic = Number(Atomics.load(this.cells, MONOTONIC));
    const withSuspend = Number(Atomics.load(this.cells, WITH_SUSPEND));
    const left = remainingMs({ monotonic, withSuspend }, 0);
    if (left <= 0) this.end();
    return Math.max(left, 0);
  }

  extend(since: Instant, validMs: number): void {
    const left = this.leftMs();
    if (left > 0 && remainingMs(since, validMs) > left) this.#store(since, validMs);
  }

  end(): void {
    Atomics.store(this.cells, ENDED, 1n);
  }

  // A reader between the two writes takes the earlier cell, and so gets the previous deadline.
  #store(since: Instant, validMs: number): void {
    Atomics.store(this.cells, MONOTONIC, BigInt(Math.floor(since.monotonic + validMs)));
    Atomics.store(this.cells, WITH_SUSPEND, BigInt(Math.floor(since.withSuspend + validMs)));
  }
}
