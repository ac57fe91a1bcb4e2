import { clearInterval, setInterval } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";

/** The time-out for requests that a server without a quorum takes two seconds to refuse. */
export const REQUEST_TIMEOUT_MS = 3000;
export const RETRY_INTERVAL_MS = 100;
export const MIN_ATTEMPT_TIMEOUT_MS = 1000;
export const MAX_ATTEMPT_TIMEOUT_MS = 4000;

/** The limit of a timer. */
export const MAX_DELAY_MS = 2 ** 31 - 1;

/** The time-out doubles whenever all servers have failed, so that overload causes few handshakes. */
export function attemptTimeoutMs(failures: number, servers: number): number {
  const rounds = Math.floor(failures / servers);
  return Math.min(MIN_ATTEMPT_TIMEOUT_MS * 2 ** rounds, MAX_ATTEMPT_TIMEOUT_MS);
}

/**
 * Starts a time-out, and returns a function that cancels it. A blocked event loop uses up only one
 * of its steps, so that a response that has arrived meanwhile is read first.
 */
export function countDown(ms: number, expire: () => void, steps = 10): () => void {
  const step = () => {
    if (--steps > 0) return;
    clearInterval(timer);
    expire();
  };
  const timer = setInterval(step, Math.ceil(ms / steps)).unref();
  return () => clearInterval(timer);
}

/** Waits without keeping the process alive. */
export function pause(ms: number): Promise<void> {
  return sleep(ms, undefined, { ref: false });
}
