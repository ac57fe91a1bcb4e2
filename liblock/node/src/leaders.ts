import { onAbort } from "./abort.js";
import type { Call } from "./call.js";
import { ForeignResponse } from "./error.js";
import type { Exchange, Reply } from "./exchange.js";
import type { Pool } from "./pool.js";
import type { Server } from "./site.js";
import { REQUEST_TIMEOUT_MS } from "./timing.js";
import { withFailover } from "./failover.js";
import type { Workload } from "./workload.js";

// A watch is opened again after this time, so that a frozen server is noticed.
const WATCH_PERIOD_MS = 5000;

export function queryOf(name: string, lockspace: string): string {
  return `?name=${encodeURIComponent(name)}&lockspace=${encodeURIComponent(lockspace)}`;
}

/** Asks one server for the leader. */
export async function askForLeader(
  pool: Pool,
  server: Server,
  query: string,
  connectTimeoutMs: number,
): Promise<Reply> {
  const request = { method: "GET", path: `/v1/leader${query}`, timeoutMs: REQUEST_TIMEOUT_MS };
  const reply = await pool.send(server, { ...request, connectTimeoutMs }).finish();
  if (!reply.event) throw new ForeignResponse(200);
  return reply;
}

/** Yields the line for the present leader, and one for each change. */
export async function* watchLeader(
  pool: Pool,
  workload: Workload,
  query: string,
  newCall: () => Call,
  signal?: AbortSignal,
): AsyncGenerator<Reply, void> {
  const request = { method: "GET", path: `/v1/leader/watch${query}`, timeoutMs: WATCH_PERIOD_MS };
  let last: Reply | undefined;
  let stream: Exchange | undefined;
  const open = async (server: Server, connectTimeoutMs: number) => {
    stream = pool.send(server, { ...request, connectTimeoutMs });
    try {
      const { value } = await stream.replies.next();
      if (!value?.event) throw new ForeignResponse(200);
      return value;
    } catch (error) {
      stream.close();
      if (signal?.aborted) pool.servers.leave(server);
      throw error;
    }
  };
  // A stream that breaks is opened again, and a lasting error shows then.
  const next = async () => (await stream?.replies.next().catch(() => undefined))?.value;
  const unsubscribe = signal && onAbort(signal, () => stream?.close());
  const done = workload.add(() => {
    stream?.close();
    done();
  });
  try {
    for (;;) {
      const call = newCall();
      const first = await call.run(() => withFailover(pool, call, open));
      for (let reply: Reply | undefined = first; reply; reply = await next()) {
        if (reply.event !== "leader" && reply.event !== "no_leader") continue;
        if (!last || reply.token !== last.token) yield reply;
        last = reply;
      }
    }
  } finally {
    stream?.close();
    unsubscribe?.();
    done();
  }
}
