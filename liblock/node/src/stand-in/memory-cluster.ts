import { clearInterval, setInterval } from "node:timers";
import type { Call } from "../call.js";
import { type Arrival, checkName, type Claim, type Name } from "../claim.js";
import type { Cluster } from "../cluster.js";
import { lossError, RinglockError } from "../error.js";
import { GrantedLock } from "../lock.js";
import type { BarrierResult, Holder, Leader } from "../results.js";
import { MAX_DELAY_MS } from "../timing.js";
import type { Workload } from "../workload.js";
import type { Barriers } from "./barriers.js";
import type { Entry, LockTable } from "./lock-table.js";

// A cluster with the default settings gives these times after each renewal.
const VALID_MS = 13_320;
const MARGIN_MS = 200;

/** A watch that falls further behind misses the oldest changes. */
const MAX_BACKLOG = 1024;

/** Connects one client to the tables of a stand-in. */
export class MemoryCluster implements Cluster {
  readonly #table: LockTable;
  readonly #barriers: Barriers;
  readonly #workload: Workload;
  readonly #label: string;

  constructor(table: LockTable, barriers: Barriers, workload: Workload, label: string) {
    this.#table = table;
    this.#barriers = barriers;
    this.#workload = workload;
    this.#label = label;
  }

  acquire(claim: Claim, call: Call): Promise<GrantedLock> {
    return keepAlive((resolve, reject) => {
      let lock: GrantedLock | undefined;
      const entry: Entry = {
        claim,
        session: this,
        label: claim.kind === "campaign" ? claim.value : this.#label,
        onGranted: (token) => resolve((lock = this.#lockFor(entry, token))),
        onWanted: () => claim.kind === "lock" && claim.notify && lock?.signalWanted(),
        onRevoked: () => {
          this.#barriers.lose(this);
          lock?.signalLoss();
        },
      };
      call.onEnd = (error) => {
        if (!lock) this.#table.remove(entry);
        reject(error);
      };
      if (!this.#table.add(entry, call.onlyTries || claim.kind === "once"))
        throw new RinglockError("busy", "the lock is not free; wait for it, or try again later");
      if (!lock) call.queued();
    });
  }

  async holders(name: Name): Promise<Holder[]> {
    return this.#table.holders(name);
  }

  async leader(name: Name): Promise<Leader | null> {
    checkName(name);
    return this.#leaderOf(name);
  }

  async *watchLeader(name: Name, newCall: () => Call): AsyncIterable<Leader | null> {
    checkName(name);
    let last = this.#leaderOf(name);
    const backlog = [last];
    let wake = () => {};
    const observe = () => {
      const leader = this.#leaderOf(name);
      if (leader?.token === last?.token) return;
      if (backlog.push((last = leader)) > MAX_BACKLOG) backlog.shift();
      wake();
    };
    this.#table.observers.add(observe);
    try {
      for (;;) {
        const call = newCall();
        await call.run(() =>
          keepAlive<null>((resolve) => {
            call.onEnd = wake = () => resolve(null);
            if (backlog.length > 0) wake();
          }),
        );
        yield backlog.shift() ?? null;
      }
    } finally {
      this.#table.observers.delete(observe);
    }
  }

  arrive(arrival: Arrival, call: Call): Promise<BarrierResult> {
    return keepAlive((resolve, reject) => {
      this.#barriers.arrive(arrival, call, this).then(resolve, reject);
    });
  }

  #leaderOf(name: Name): Leader | null {
    const [holder] = this.#table.holders(name);
    return holder && !holder.shared ? { value: holder.label, token: holder.token } : null;
  }

  #lockFor(entry: Entry, token: bigint): GrantedLock {
    const done = this.#workload.add();
    const validity = {
      leftMs: () => (entry.isRevoked ? 0 : VALID_MS),
      get loss() {
        return lossError("revoked", "the test has revoked it");
      },
    };
    const release = async () => {
      this.#table.remove(entry);
      done();
      return !entry.isRevoked;
    };
    return new GrantedLock(token, validity, release, { marginMs: MARGIN_MS });
  }
}

/** Makes a promise that keeps the process alive until it settles, as a real call does. */
function keepAlive<T>(
  start: (resolve: (value: T) => void, reject: (error: unknown) => void) => void,
): Promise<T> {
  const timer = setInterval(() => {}, MAX_DELAY_MS);
  return new Promise<T>(start).finally(() => clearInterval(timer));
}
