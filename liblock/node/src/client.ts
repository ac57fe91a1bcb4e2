import type { ConnectionOptions } from "node:tls";
import { types } from "node:util";
import { withAuthorities } from "./authorities.js";
import { Call, type CallContext } from "./call.js";
import { checkArrival, checkClaim, checkName, checkWait, type Claim, type Name } from "./claim.js";
import { CLUSTER, type Cluster, type InternalOptions } from "./cluster.js";
import { hasCode, RinglockError } from "./error.js";
import { Reporter } from "./events.js";
import { HttpCluster } from "./http-cluster.js";
import type { GrantedLock, Lock } from "./lock.js";
import { GrantedSet, inLockOrder, type LockSet, takeAll } from "./lock-set.js";
import { limitAfter } from "./max-hold.js";
import {
  type BarrierOptions,
  type ClientOptions,
  type HoldOptions,
  type LockOptions,
  type LockSetOptions,
  refuseRemovedOptions,
  type WaitOptions,
} from "./options.js";
import type { BarrierResult, Holder, Leader } from "./results.js";
import { Servers } from "./servers.js";
import { updateCredentials } from "./sessions/renewal-thread.js";
import { Workload } from "./workload.js";

export type Work<T, Held = Lock> = (lock: Held) => T | Promise<T>;
export type OnceResult<T> = { ran: true; value: T } | { ran: false };

/** Takes distributed locks through lockd-web. An idle client does not keep the process alive. */
export class Client {
  readonly #cluster: Cluster;
  readonly #lockspace: string;
  readonly #context: CallContext;

  constructor(options: ClientOptions = {}) {
    refuseRemovedOptions(options);
    const reporter = new Reporter(options.onEvent);
    const [servers, workload] = [Servers.from(options, reporter), new Workload()];
    this.#context = { servers, workload, outageTimeoutMs: options.outageTimeoutMs ?? 10_000 };
    this.#cluster =
      (options as InternalOptions)[CLUSTER]?.(this.#context) ??
      new HttpCluster(this.#context, options);
    this.#lockspace = options.lockspace ?? "default";
  }

  /** Replaces the token, also for the locks that are held. It must belong to the same caller. */
  setToken(token: string): void {
    this.#context.servers.setToken(token);
    updateCredentials(this.#context.servers, false);
  }

  /** Replaces the option `tls`, such as a renewed client certificate, for all further requests. */
  setTls(tls: ConnectionOptions): void {
    this.#context.servers.setTls(withAuthorities(tls));
    updateCredentials(this.#context.servers, true);
  }

  /**
   * Ends the client in good order. Calls that wait, and all later ones, fail with the code "closed".
   * Locks are renewed until they are released. The promise resolves once the program has released
   * them all and every request is withdrawn, so an exit then leaves nothing behind in the cluster.
   * If the signal aborts first, it rejects with the signal's reason, and the shutdown continues.
   */
  shutdown({ signal }: { signal?: AbortSignal } = {}): Promise<void> {
    return this.#context.workload.close(signal);
  }

  /** Runs the work under a lock, and rejects with the code "lost" if the lock did not last. */
  async withLock<T>(name: string, work: Work<T>, options?: LockOptions): Promise<T> {
    refuseGenerator(work);
    return runAndRelease(await this.lock(name, options), work);
  }

  /** Waits for a lock, which the caller must release. Locks are not reentrant. */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    const claim: Claim = {
      kind: "lock",
      name,
      lockspace: this.#lockspace,
      mode: options.shared ? "shared" : undefined,
      slots: options.slots,
      notify: options.notify ? true : undefined,
      maxHoldMs: options.maxHoldMs,
    };
    return this.#acquire(claim, options);
  }

  /** Like `withLock`, but for the several names of `lockAll`. */
  async withLocks<T>(
    names: Iterable<string>,
    work: Work<T, LockSet>,
    options?: LockSetOptions,
  ): Promise<T> {
    refuseGenerator(work);
    return runAndRelease(await this.lockAll(names, options), work);
  }

  /**
   * Waits for 1 to 64 locks, whose order cannot cause a deadlock. `waitMs` limits the whole call,
   * and after a failure the program has none of them.
   */
  async lockAll(names: Iterable<string>, options: LockSetOptions = {}): Promise<LockSet> {
    const { shared, waitMs = Infinity, signal, maxHoldMs } = options;
    const mode = shared ? "shared" : undefined;
    const claimOf = (name: string): Claim => ({
      kind: "lock",
      ...this.#name(name),
      mode,
      maxHoldMs,
    });
    checkWait(waitMs);
    const ordered = inLockOrder(names, (name) => checkClaim(claimOf(name)));
    const parts = await takeAll(ordered, waitMs, (name, ms) =>
      this.#take(claimOf(name), { waitMs: ms, signal }),
    );
    if (maxHoldMs) {
      const limit = limitAfter(maxHoldMs);
      for (const part of parts.values()) part.limitTo(limit);
    }
    return new GrantedSet(parts);
  }

  /** Returns up to 256 programs that have the lock. The list may be out of date at once. */
  async holders(name: string): Promise<Holder[]> {
    checkName(this.#name(name));
    const call = this.#newCall({});
    return call.run(() => this.#cluster.holders(this.#name(name), call));
  }

  /**
   * Runs the job unless it is running elsewhere, or was started less than `atLeastMs` ago. That
   * minimum hold is at most 24 hours, and 0 sets none.
   */
  async once<T>(
    name: string,
    atLeastMs: number,
    job: Work<T>,
    options?: HoldOptions,
  ): Promise<OnceResult<T>> {
    refuseGenerator(job);
    const lock = await this.lockOnce(name, atLeastMs, options);
    return lock ? { ran: true, value: await runAndRelease(lock, job) } : { ran: false };
  }

  /** Like `once`, but returns the lock for the caller to release, or null to skip the job. */
  async lockOnce(name: string, atLeastMs: number, options?: HoldOptions): Promise<Lock | null> {
    try {
      const job = { name, lockspace: this.#lockspace, atLeastMs: Math.ceil(atLeastMs ?? NaN) };
      return await this.#acquire({ kind: "once", ...job, maxHoldMs: options?.maxHoldMs }, {});
    } catch (error) {
      if (hasCode(error, "busy")) return null;
      throw error;
    }
  }

  /**
   * Waits until this caller leads. Others can read the value, which has up to 64 bytes. The
   * candidacy shares the client's session, so revoking the leader ends all its locks.
   */
  campaign(name: string, value: string, options: WaitOptions & HoldOptions = {}): Promise<Lock> {
    const { maxHoldMs } = options;
    return this.#acquire({ kind: "campaign", ...this.#name(name), value, maxHoldMs }, options);
  }

  /** Returns the leader, or null if there is none. */
  async leader(name: string): Promise<Leader | null> {
    const call = this.#newCall({});
    return call.run(() => this.#cluster.leader(this.#name(name), call));
  }

  /** Yields the present leader and each change, or null while there is no leader. */
  async *watchLeader(
    name: string,
    { signal }: { signal?: AbortSignal } = {},
  ): AsyncGenerator<Leader | null, void> {
    yield* this.#cluster.watchLeader(this.#name(name), () => this.#newCall({ signal }), signal);
  }

  /**
   * Waits until `parties` participants have arrived, of which each call is one. It rejects with the
   * code "broken" if one of them cancels or loses its session. After "unavailable", the arrival may
   * or may not have been counted.
   */
  async barrier(
    name: string,
    parties: number,
    options: BarrierOptions = {},
  ): Promise<BarrierResult> {
    const { value, waitMs, signal } = options;
    const arrival = { name, lockspace: this.#lockspace, parties, value };
    checkArrival(arrival);
    const call = this.#newCall({ waitMs: waitMs === 0 ? 1 : waitMs, signal });
    return call.run(() => this.#cluster.arrive(arrival, call));
  }

  async #acquire(claim: Claim, options: WaitOptions): Promise<Lock> {
    checkClaim(claim);
    const lock = await this.#take(claim, options);
    if (claim.maxHoldMs) lock.limitTo(limitAfter(claim.maxHoldMs));
    return lock;
  }

  #take(claim: Claim, options: WaitOptions): Promise<GrantedLock> {
    const call = this.#newCall(options);
    return call.run(
      () => this.#cluster.acquire(claim, call),
      (late) => late.release().catch(() => undefined),
    );
  }

  #name(name: string): Name {
    return { name, lockspace: this.#lockspace };
  }

  #newCall(options: WaitOptions): Call {
    return new Call(this.#context, options);
  }
}

async function runAndRelease<T, Held extends Lock | LockSet>(
  lock: Held,
  work: Work<T, Held>,
): Promise<T> {
  let value: T;
  try {
    value = refuseGenerator(await work(lock));
  } catch (error) {
    await lock.release().catch(() => undefined); // A loss must not hide the work's own error.
    throw error;
  }
  await lock.release();
  return value;
}

function refuseGenerator<T>(value: T): T {
  if (!types.isGeneratorFunction(value) && !types.isGeneratorObject(value)) return value;
  throw new RinglockError(
    "invalid",
    "a generator would run after the lock has been released; iterate over it inside the callback",
  );
}
