import { types } from "node:util";
import { hasCode, RinglockError } from "./error.js";
import type { Reply } from "./exchange.js";
import { Hold, type Lock } from "./lock.js";
import { type ClientOptions, REQUEST_TIMEOUT_MS, Servers } from "./servers.js";

// A watch is opened again after this time, so that a frozen server is noticed.
const WATCH_PERIOD_MS = 5000;

export interface WaitOptions {
  /** Limits the time in the queue. The error's code is then "timeout", or "busy" for a limit of 0. */
  waitMs?: number;
  /** Ends the wait. It has no effect on a granted lock. */
  signal?: AbortSignal;
}

export interface LockOptions extends WaitOptions {
  /** Other shared holders may have the lock at the same time. */
  shared?: boolean;
  /** Makes the name a semaphore with this many slots, and takes one of them. */
  slots?: number;
}

export interface Leader {
  value: string;
  token: bigint;
}

export type Work<T> = (lock: Lock) => T | Promise<T>;
export type OnceResult<T> = { ran: true; value: T } | { ran: false };

/** Takes distributed locks through lockd-web. An idle client does not keep the process alive. */
export class Client {
  readonly #servers: Servers;
  readonly #lockspace: string;

  constructor(options: ClientOptions = {}) {
    this.#servers = new Servers(options);
    this.#lockspace = options.lockspace ?? "default";
  }

  /** Runs the work under a lock, and rejects with the code "lost" if the lock did not last. */
  async withLock<T>(name: string, work: Work<T>, options?: LockOptions): Promise<T> {
    refuseGenerator(work);
    return runAndRelease(await this.lock(name, options), work);
  }

  /** Waits for a lock, which the caller must release. Locks are not reentrant. */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    const { slots, shared } = options;
    const path = slots === undefined ? "/v1/locks" : "/v1/semaphores";
    return this.#acquire(path, { name, slots, mode: shared ? "shared" : undefined }, options);
  }

  /** Runs the job unless it is running elsewhere, or was started less than `atLeastMs` ago. */
  async once<T>(name: string, atLeastMs: number, job: Work<T>): Promise<OnceResult<T>> {
    refuseGenerator(job);
    let hold: Hold;
    let abandoned = false;
    try {
      hold = await this.#acquire("/v1/once", { name }, {}, () => (abandoned = true));
    } catch (error) {
      if (!hasCode(error, "busy")) throw error;
      if (!abandoned) return { ran: false };
      throw new RinglockError(
        "unavailable",
        "the job may not have run: its lock is taken, " +
          "possibly by an earlier attempt whose response was lost",
      );
    }
    return runAndRelease(hold, async () => {
      await hold.keep(atLeastMs);
      return { ran: true, value: refuseGenerator(await job(hold)) };
    });
  }

  /** Waits until this caller leads. Others can read the value, which has up to 64 bytes. */
  campaign(name: string, value: string, options: WaitOptions = {}): Promise<Lock> {
    return this.#acquire("/v1/leader/campaign", { name, value }, options);
  }

  /** Returns the leader, or null if there is none. */
  async leader(name: string): Promise<Leader | null> {
    const path = `/v1/leader${this.#query(name)}`;
    return leaderIn(
      await this.#servers.withFailover((server) =>
        this.#servers.send("GET", server + path, REQUEST_TIMEOUT_MS).finish(),
      ),
    );
  }

  /** Yields the present leader and each change, or null while there is no leader. */
  async *watchLeader(
    name: string,
    { signal }: { signal?: AbortSignal } = {},
  ): AsyncGenerator<Leader | null, void> {
    const path = `/v1/leader/watch${this.#query(name)}`;
    let last: Reply | undefined;
    let close = () => {};
    const onAbort = () => close();
    signal?.addEventListener("abort", onAbort);
    try {
      for (;;) {
        const { first, replies } = await this.#servers.withFailover(async (server) => {
          const stream = this.#servers.send("GET", server + path, WATCH_PERIOD_MS);
          close = stream.close;
          const { value } = await stream.replies.next();
          if (!value?.event) throw new Error("the response has no event");
          return { first: value, replies: stream.replies };
        }, signal);
        // A stream that breaks is opened again, and a lasting error shows then.
        const next = async () => (await replies.next().catch(() => undefined))?.value;
        for (let reply: Reply | undefined = first; reply; reply = await next()) {
          if (reply.event !== "leader" && reply.event !== "no_leader") continue;
          if (!last || reply.token !== last.token) yield leaderIn(reply);
          last = reply;
        }
      }
    } finally {
      close();
      signal?.removeEventListener("abort", onAbort);
    }
  }

  async #acquire(
    path: string,
    fields: object,
    { waitMs = Infinity, signal }: WaitOptions,
    onAbandoned?: () => void,
  ): Promise<Hold> {
    if (typeof waitMs !== "number" || !(waitMs >= 0))
      throw new RinglockError("invalid", "waitMs must be a number, and not negative");
    const until = performance.now() + waitMs;
    const attempt = (server: string, alive: () => void) => {
      const left = waitMs === 0 ? 0 : Math.max(1, Math.ceil(until - performance.now()));
      const all = {
        ...fields,
        lockspace: this.#lockspace,
        wait_ms: left === Infinity ? undefined : left,
      };
      const hold = new Hold(this.#servers, server, path, all);
      return hold.granted(alive, signal).finally(() => hold.abandoned && onAbandoned?.());
    };
    return this.#servers.withFailover(attempt, signal, until);
  }

  #query(name: string): string {
    return `?name=${encodeURIComponent(name)}&lockspace=${encodeURIComponent(this.#lockspace)}`;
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
