import type { ConnectionOptions } from "node:tls";
import { types } from "node:util";
import { Call, type CallContext } from "./call.js";
import { checkClaim, type Claim } from "./claim.js";
import { hasCode, RinglockError } from "./error.js";
import { Reporter } from "./events.js";
import type { Reply } from "./exchange.js";
import type { Lock } from "./lock.js";
import type { BarrierOptions, ClientOptions, LockOptions, WaitOptions } from "./options.js";
import { Servers } from "./servers.js";
import { updateCredentials } from "./sessions/renewal-thread.js";
import { Sessions } from "./sessions/sessions.js";
import type { Server } from "./site.js";
import { arrive } from "./streams/barrier.js";
import { withFailover } from "./streams/failover.js";
import { acquireStream } from "./streams/hold.js";
import { askForLeader, queryOf, watchLeader } from "./streams/leaders.js";
import { StreamPool } from "./streams/stream-pool.js";
import { Workload } from "./workload.js";

export interface Leader {
  value: string;
  token: bigint;
}

export interface BarrierResult {
  /** The position of this participant in `values`. */
  index: number;
  /** The values of all participants, in the same order for each of them. */
  values: string[];
}

export type Work<T> = (lock: Lock) => T | Promise<T>;
export type OnceResult<T> = { ran: true; value: T } | { ran: false };

/** Takes distributed locks through lockd-web. An idle client does not keep the process alive. */
export class Client {
  readonly #pool: StreamPool;
  readonly #sessions: Sessions;
  readonly #lockspace: string;
  readonly #context: CallContext;

  constructor(options: ClientOptions = {}) {
    const reporter = new Reporter(options.onEvent);
    const [servers, workload] = [Servers.from(options, reporter), new Workload()];
    this.#context = { servers, workload, outageTimeoutMs: options.outageTimeoutMs ?? 10_000 };
    this.#pool = new StreamPool(servers, workload);
    this.#sessions = new Sessions(this.#context, reporter, options);
    this.#lockspace = options.lockspace ?? "default";
  }

  /** Whether new locks are tied to connections, by choice or because no session is available. */
  get usesStreams(): boolean {
    return this.#sessions.useStreams;
  }

  /** Replaces the token, also for the locks that are held. It must belong to the same caller. */
  setToken(token: string): void {
    this.#context.servers.setToken(token);
    updateCredentials(this.#context.servers, false);
  }

  /** Replaces the option `tls`, such as a renewed client certificate, for all further requests. */
  setTls(tls: ConnectionOptions): void {
    this.#sessions.checkTls(tls);
    this.#context.servers.setTls(tls);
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
    };
    return this.#acquire(claim, options);
  }

  /**
   * Runs the job unless it is running elsewhere, or was started less than `atLeastMs` ago. That
   * minimum hold is at most 24 hours, and 0 sets none.
   */
  async once<T>(name: string, atLeastMs: number, job: Work<T>): Promise<OnceResult<T>> {
    refuseGenerator(job);
    const lock = await this.lockOnce(name, atLeastMs);
    return lock ? { ran: true, value: await runAndRelease(lock, job) } : { ran: false };
  }

  /** Like `once`, but returns the lock for the caller to release, or null to skip the job. */
  async lockOnce(name: string, atLeastMs: number): Promise<Lock | null> {
    try {
      const job = { name, lockspace: this.#lockspace, atLeastMs: Math.ceil(atLeastMs ?? NaN) };
      return await this.#acquire({ kind: "once", ...job }, {});
    } catch (error) {
      if (hasCode(error, "busy")) return null;
      throw error;
    }
  }

  /** Waits until this caller leads. Others can read the value, which has up to 64 bytes. */
  campaign(name: string, value: string, options: WaitOptions = {}): Promise<Lock> {
    return this.#acquire({ kind: "campaign", name, lockspace: this.#lockspace, value }, options);
  }

  /** Returns the leader, or null if there is none. */
  async leader(name: string): Promise<Leader | null> {
    const query = queryOf(name, this.#lockspace);
    const ask = (server: Server, ms: number) => askForLeader(this.#pool, server, query, ms);
    const call = this.#newCall({});
    return leaderIn(await call.run(() => withFailover(this.#pool, call, ask)));
  }

  /** Yields the present leader and each change, or null while there is no leader. */
  async *watchLeader(
    name: string,
    { signal }: { signal?: AbortSignal } = {},
  ): AsyncGenerator<Leader | null, void> {
    const query = queryOf(name, this.#lockspace);
    const newCall = () => this.#newCall({ signal });
    for await (const line of watchLeader(this.#pool, query, newCall, signal)) yield leaderIn(line);
  }

  /**
   * Waits until `parties` participants have arrived. It rejects with the code "broken" if one of
   * them disconnects. After "unavailable", the arrival may or may not have been counted.
   */
  async barrier(
    name: string,
    parties: number,
    options: BarrierOptions = {},
  ): Promise<BarrierResult> {
    const { value, waitMs, signal } = options;
    const arrival = { name, lockspace: this.#lockspace, parties, value };
    const call = this.#newCall({ waitMs: waitMs === 0 ? 1 : waitMs, signal });
    return call.run(() => arrive(this.#pool, arrival, call));
  }

  async #acquire(claim: Claim, options: WaitOptions): Promise<Lock> {
    checkClaim(claim);
    const call = this.#newCall(options);
    return call.run(
      async () =>
        (await this.#sessions.acquire(claim, call)) ?? acquireStream(this.#pool, claim, call),
      (late) => late.release().catch(() => undefined),
    );
  }

  #newCall(options: WaitOptions): Call {
    return new Call(this.#context, options);
  }
}

async function runAndRelease<T>(lock: Lock, work: Work<T>): Promise<T> {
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

function leaderIn({ token, value = "" }: Reply): Leader | null {
  return token ? { value, token: BigInt(token) } : null;
}
