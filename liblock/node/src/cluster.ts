import type { Call, CallContext } from "./call.js";
import type { Arrival, Claim, Name } from "./claim.js";
import type { GrantedLock } from "./lock.js";
import type { ClientOptions } from "./options.js";
import type { BarrierResult, Holder, Leader } from "./results.js";

/** Where the calls of one client go: to the servers, or to a stand-in. */
export interface Cluster {
  acquire(claim: Claim, call: Call): Promise<GrantedLock>;
  holders(name: Name, call: Call): Promise<Holder[]>;
  leader(name: Name, call: Call): Promise<Leader | null>;
  watchLeader(name: Name, newCall: () => Call, signal?: AbortSignal): AsyncIterable<Leader | null>;
  arrive(arrival: Arrival, call: Call): Promise<BarrierResult>;
}

/** The key of an option that only the stand-in can set. */
export const CLUSTER = Symbol("cluster");

export interface InternalOptions extends ClientOptions {
  [CLUSTER]?: (context: CallContext) => Cluster;
}
