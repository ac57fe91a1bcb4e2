import { uptime } from "node:os";

const UPTIME_RESOLUTION_MS = 10;

function clockWithSuspend(): number {
  return process.platform === "linux" ? uptime() * 1000 : Date.now();
}

/** Measures with two clocks, because performance.now() stops during suspend. */
export class Stopwatch {
  readonly #monotonic = performance.now();
  readonly #withSuspend = clockWithSuspend() - UPTIME_RESOLUTION_MS;

  /** The longest time that may have passed since the start. */
  elapsedMs(): number {
    return Math.max(performance.now() - this.#monotonic, clockWithSuspend() - this.#withSuspend);
  }
}
