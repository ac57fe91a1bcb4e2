import { setTimeout as sleep } from "node:timers/promises";
import type { Call } from "./call.js";
import { monotonicMs } from "./clock.js";
import { isFinal } from "./error.js";
import type { Pool } from "./pool.js";
import type { Server } from "./site.js";
import { attemptTimeoutMs, RETRY_INTERVAL_MS } from "./timing.js";

/** Tries one server after another, until one succeeds or refuses, or the call gives up. */
export async function withFailover<T>(
  pool: Pool,
  call: Call,
  attempt: (server: Server, connectTimeoutMs: number) => Promise<T>,
): Promise<T> {
  const { servers } = pool;
  let server = servers.preferred;
  let since = monotonicMs();
  for (let failures = 0; !call.ended;) {
    try {
      const result = await attempt(server, attemptTimeoutMs(failures, servers.count));
      servers.worked(server);
      return result;
    } catch (error) {
      if (call.ended || isFinal(error)) throw error;
      server.site.refresh(true);
      call.failed(server, error, monotonicMs() - since);
    }
    since = monotonicMs();
    pool.closeIdle(server);
    server = servers.leave(server);
    if (++failures >= servers.count) await sleep(RETRY_INTERVAL_MS);
  }
  throw new Error("the call has given up");
}
