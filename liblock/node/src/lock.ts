import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { Stopwatch } from "./clock.js";
import { hasCode, isRefusal, RinglockError } from "./error.js";
import type { Exchange } from "./exchange.js";
import { REQUEST_TIMEOUT_MS, RETRY_INTERVAL_MS, type Servers } from "./servers.js";

const PROBE_INTERVAL_MS = 1000;
const RELEASE_TIMEOUT_MS = 1000;
const MIN_RENEWAL_INTERVAL_MS = 20;

// Timers stop during suspend, so the deadline is checked at least this often.
const CHECK_INTERVAL_MS = 250;

const RELEASED = new RinglockError("gone", "the lock was released");

/** A granted lock, semaphore slot or leadership. */
export interface Lock {
  /** The fencing token. A later conflicting holder has a higher one. */
  readonly token: bigint;
  /** Aborts when the lock may be lost, or is released. */
  readonly signal: AbortSignal;
  /** How long the lock is certainly still held. Once it is zero, it stays zero. */
  validForMs(): number;
  /**
   * Releases the lock, and must also be called after a loss. It rejects with the code "lost" unless
   * the lock is known to have been held until now. Further calls give the same result.
   */
  release(): Promise<void>;
}

/** One request for a lock at one server, from the wait to the release. */
export class Hold implements Lock {
  token = 0n;
  /** Whether the request has failed, but may have left a granted lock behind. */
  abandoned = false;
  readonly #servers: Servers;
  readonly #url: string;
  readonly #stream: Exchange;
  readonly #controller = new AbortController();
  #deadline = { since: new Stopwatch(), validMs: 0 };
  #streamEnded?: Promise<void>;
  #released?: Promise<void>;
  #check?: NodeJS.Timeout;
  #renewal?: NodeJS.Timeout;

  constructor(servers: Servers, server: string, path: string, fields: object) {
    const id = randomUUID();
    this.#servers = servers;
    this.#url = `${server}/v1/holds/${id}`;
    this.#stream = servers.send("POST", server + path, undefined, { ...fields, id });
  }

  async granted(alive: () => void, signal?: AbortSignal): Promise<this> {
    const stopProbing = this.#probe(alive);
    signal?.addEventListener("abort", this.#stream.close);
    try {
      await this.#readGrant();
      signal?.throwIfAborted();
    } catch (error) {
      this.#stream.close();
      // The grant may be on its way. Without a release it would block others for a lease.
      if (signal?.aborted) void this.#sendRelease();
      else if (!isRefusal(error) && !(await this.#sendRelease()))
        this.abandoned = this.#stream.connected && !hasCode(error, "unavailable");
      throw error;
    } finally {
      stopProbing();
      signal?.removeEventListener("abort", this.#stream.close);
    }
    this.#streamEnded = this.#stream.finish().then(this.#lose, this.#lose);
    this.#checkDeadline();
    this.#scheduleRenewal();
    return this;
  }

  get signal(): AbortSignal {
    this.validForMs();
    return this.#controller.signal;
  }

  readonly validForMs = (): number => {
    if (this.#controller.signal.aborted) return 0;
    const left = this.#deadline.validMs - this.#deadline.since.elapsedMs();
    if (left <= 0) this.#lose();
    return Math.max(left, 0);
  };

  readonly release = (): Promise<void> => (this.#released ??= this.#release());

  /** Sets a minimum hold. It repeats the request for as long as the lock is valid. */
  async keep(atLeastMs: number): Promise<void> {
    for (let kept = false; !kept; this.signal.throwIfAborted()) {
      try {
        await this.#servers
          .send("POST", `${this.#url}/keep`, REQUEST_TIMEOUT_MS, {
            at_least_ms: Math.ceil(atLeastMs),
          })
          .finish();
        kept = true;
      } catch (error) {
        if (isRefusal(error)) throw error;
        await sleep(RETRY_INTERVAL_MS);
      }
    }
  }

  async #readGrant(): Promise<void> {
    const { value: grant } = await this.#stream.replies.next();
    if (grant?.event !== "granted" || !grant.token) throw new Error("the response has no grant");
    this.token = BigInt(grant.token);
    this.#deadline.validMs = grant.valid_ms ?? 0;
    // A long wait uses up the time that comes with the grant.
    if (this.#deadline.since.elapsedMs() > this.#deadline.validMs / 4)
      this.#deadline = await this.#askServer(REQUEST_TIMEOUT_MS);
    if (this.validForMs() === 0) throw new Error("the grant arrived after its deadline");
  }

  /** Ends the wait if the server twice fails to confirm it. Returns a function that stops this. */
  #probe(alive: () => void): () => void {
    let waiting = true;
    let answers = 0;
    const ask = () => this.#askServer(PROBE_INTERVAL_MS);
    const timer = setTimeout(async () => {
      try {
        await ask().catch(ask);
        // A server without a majority also lets a request wait, but for less than three seconds.
        if (++answers > 3) alive();
        if (waiting) timer.refresh();
      } catch {
        if (waiting) this.#stream.close();
      }
    }, PROBE_INTERVAL_MS);
    return () => {
      waiting = false;
      clearTimeout(timer);
    };
  }

  async #askServer(timeoutMs: number): Promise<{ since: Stopwatch; validMs: number }> {
    const since = new Stopwatch();
    const reply = await this.#servers.send("POST", `${this.#url}/renew`, timeoutMs).finish();
    return { since, validMs: reply.valid_ms ?? 0 };
  }

  #checkDeadline(): void {
    const left = this.validForMs();
    if (left > 0)
      this.#check = setTimeout(() => this.#checkDeadline(), Math.min(left, CHECK_INTERVAL_MS));
  }

  #scheduleRenewal(): void {
    const left = this.validForMs();
    if (left > 0)
      this.#renewal = setTimeout(
        () => this.#renew(),
        Math.round(left / 3) + MIN_RENEWAL_INTERVAL_MS,
      );
  }

  async #renew(): Promise<void> {
    try {
      const next = await this.#askServer(this.validForMs());
      if (next.validMs - next.since.elapsedMs() > this.validForMs()) this.#deadline = next;
    } catch (error) {
      if (hasCode(error, "gone")) this.#lose();
    }
    this.#scheduleRenewal();
  }

  // The stream stays open, so a server that still has the lock keeps it until the release.
  readonly #lose = (): void => {
    if (!this.#controller.signal.aborted)
      this.#controller.abort(
        new RinglockError("lost", "the lock may be lost; stop the work that needs it"),
      );
  };

  async #release(): Promise<void> {
    const valid = this.validForMs() > 0;
    this.#controller.abort(RELEASED);
    clearTimeout(this.#check);
    clearTimeout(this.#renewal);
    const wasHeld = await this.#sendRelease();
    // A stream that ends by itself leaves a reusable connection.
    const timer = setTimeout(this.#stream.close, wasHeld ? RELEASE_TIMEOUT_MS : 0);
    await this.#streamEnded;
    clearTimeout(timer);
    if (!valid && !wasHeld) throw this.#controller.signal.reason;
  }

  // It tries twice, because the server may have closed an idle connection.
  async #sendRelease(): Promise<boolean> {
    const send = () => this.#servers.send("DELETE", this.#url, RELEASE_TIMEOUT_MS).finish();
    try {
      return (await send().catch(send)).was_held === true;
    } catch {
      return false;
    }
  }
}
