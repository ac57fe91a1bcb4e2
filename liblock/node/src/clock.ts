import { uptime } from "node:os";
import { runInThisContext } from "node:vm";

// All threads must read the same clocks, so these are not the ones that Jest's fake timers replace.
const globals: typeof globalThis = runInThisContext("globalThis");
const { hrtime } = globals.process;
const wallClock = globals.Date.now;

/** How far `withSuspend` may lag behind. */
export const SUSPEND_RESOLUTION_MS = 11;

/** A reading of two clocks in milliseconds, because the monotonic one stops during suspend. */
export interface Instant {
  monotonic: number;
  withSuspend: number;
}

export function monotonicMs(): number {
  const [seconds, nanoseconds] = hrtime();
  return seconds * 1000 + nanoseconds / 1e6;
}

let cached = { monotonic: 0, wall: 0, uptime: 0 };

export function now(): Instant {
  const monotonic = monotonicMs();
  const wall = wallClock();
  if (process.platform !== "linux") return { monotonic, withSuspend: wall };
  // The uptime comes from a file, so it is reused for a millisecond. A suspend moves the wall clock.
  if (wall !== cached.wall || monotonic - cached.monotonic >= 1)
    cached = { monotonic, wall, uptime: uptime() * 1000 };
  return { monotonic, withSuspend: cached.uptime };
}
