import type { Call, CallContext } from "./call.js";
import type { Arrival, Claim, Name } from "./claim.js";
import type { Cluster } from "./cluster.js";
import type { Reply } from "./exchange.js";
import { askForHolders } from "./holders.js";
import type { GrantedLock } from "./lock.js";
import type { ClientOptions } from "./options.js";
import { Pool } from "./pool.js";
import type { BarrierResult, Holder, Leader } from "./results.js";
import { Sessions } from "./sessions/sessions.js";
import type { Server } from "./site.js";
import { withFailover } from "./failover.js";
import { askForLeader, queryOf, watchLeader } from "./leaders.js";
import type { Workload } from "./workload.js";

/** Passes each call to the session, or sends it as a single request. */
export class HttpCluster implements Cluster {
  readonly #pool: Pool;
  readonly #workload: Workload;
  readonly #sessions: Sessions;

  constructor(context: CallContext, options: ClientOptions) {
    this.#pool = new Pool(context.servers);
    this.#workload = context.workload;
    this.#sessions = new Sessions(context, options);
  }

  acquire(claim: Claim, call: Call): Promise<GrantedLock> {
    return this.#sessions.ask<GrantedLock>(claim, call);
  }

  holders({ name, lockspace }: Name, call: Call): Promise<Holder[]> {
    return askForHolders(this.#pool, queryOf(name, lockspace), call);
  }

  async leader({ name, lockspace }: Name, call: Call): Promise<Leader | null> {
    const query = queryOf(name, lockspace);
    const ask = (server: Server, ms: number) => askForLeader(this.#pool, server, query, ms);
    return leaderIn(await withFailover(this.#pool, call, ask));
  }

  async *watchLeader(
    { name, lockspace }: Name,
    newCall: () => Call,
    signal?: AbortSignal,
  ): AsyncIterable<Leader | null> {
    const query = queryOf(name, lockspace);
    for await (const line of watchLeader(this.#pool, this.#workload, query, newCall, signal))
      yield leaderIn(line);
  }

  arrive(arrival: Arrival, call: Call): Promise<BarrierResult> {
    return this.#sessions.ask<BarrierResult>({ ...arrival, kind: "arrive" }, call);
  }
}

function leaderIn({ token, value = "" }: Reply): Leader | null {
  return token ? { value, token: BigInt(token) } : null;
}
