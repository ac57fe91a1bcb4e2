import type { Call } from "./call.js";
import { ForeignResponse } from "./error.js";
import type { Pool } from "./pool.js";
import type { Holder } from "./results.js";
import { withFailover } from "./failover.js";
import { REQUEST_TIMEOUT_MS } from "./timing.js";

/** Asks for the holders of a lock. */
export function askForHolders(pool: Pool, query: string, call: Call): Promise<Holder[]> {
  const request = { method: "GET", path: `/v1/holders${query}`, timeoutMs: REQUEST_TIMEOUT_MS };
  return withFailover(pool, call, async (server, connectTimeoutMs) => {
    const { holders } = await pool.send(server, { ...request, connectTimeoutMs }).finish();
    if (!Array.isArray(holders)) throw new ForeignResponse(200);
    return holders.map(holderIn);
  });
}

function holderIn(entry: unknown): Holder {
  const { token, mode, label, caller, since } = Object(entry);
  if (![token, mode, label].every((field) => typeof field === "string") || !/^\d+$/.test(token))
    throw new ForeignResponse(200);
  const holder: Holder = { token: BigInt(token), shared: mode !== "exclusive", label };
  if (typeof caller === "string") holder.caller = caller;
  if (typeof since === "number" && since > 0) holder.since = new Date(since * 1000);
  return holder;
}
