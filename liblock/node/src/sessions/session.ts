import { clearTimeout, setTimeout } from "node:timers";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Call } from "../call.js";
import type { Claim } from "../claim.js";
import { monotonicMs, now } from "../clock.js";
import { CHECK_INTERVAL_MS, Deadline } from "../deadline.js";
import {
  ForeignResponse,
  hasCode,
  isNotFound,
  isRefusal,
  messageOf,
  RinglockError,
} from "../error.js";
import type { Servers } from "../servers.js";
import {
  attemptTimeoutMs,
  MAX_ATTEMPT_TIMEOUT_MS,
  MIN_ATTEMPT_TIMEOUT_MS,
  pause,
  RETRY_INTERVAL_MS,
} from "../timing.js";
import { Connection, type SessionAddress } from "./connection.js";
import { EventPoll } from "./event-poll.js";
import { renewInThread } from "./renewal-thread.js";
import { type Outcome, Requests } from "./requests.js";

export interface SessionOptions {
  leaseMs: number;
  label: string;
  /** The session is closed as soon as its only request ends. */
  singleUse: boolean;
  /** If this is given, a session that is not supported calls it instead of failing its calls. */
  onUnsupported?: () => void;
}

interface Opened {
  address: SessionAddress;
  deadline: Deadline;
  leaseMs: number;
  poll: EventPoll;
  stopRenewing?: () => void;
}

/** Opens a session, sends its batches, and closes it. docs/http-sessions.md has the rules. */
export class Session {
  readonly #servers: Servers;
  readonly #options: SessionOptions;
  readonly #connection: Connection;
  readonly #requests = new Requests(() => this.#update());
  #opened?: Opened;
  /** An ended session takes no new requests. A closed one needs no DELETE either. */
  #state: "usable" | "ended" | "closed" = "usable";
  #sending = false;
  #lastUsed = monotonicMs();
  #lastResponseMs = 0;
  #timer?: NodeJS.Timeout;

  constructor(servers: Servers, options: SessionOptions) {
    this.#servers = servers;
    this.#options = options;
    this.#connection = new Connection(servers);
  }

  get isUsable(): boolean {
    return this.#state === "usable";
  }

  acquire(claim: Claim, call: Call): Promise<Outcome> {
    return this.#requests.add(claim, call);
  }

  /** Starts whatever the requests now need. Only the timer keeps the process alive. */
  #update(): void {
    if (!this.#sending) {
      if (this.#requests.hasOperations) void this.#sendAll();
      else if (this.#requests.isEmpty && !this.#isWorthKeeping()) void this.#close();
      else if (!this.isUsable) this.#connection.close();
    }
    const keepsAlive = this.#requests.keepsProcessAlive;
    if (!keepsAlive && !this.isUsable) {
      clearTimeout(this.#timer);
      this.#timer = undefined;
      return;
    }
    this.#timer ??= setTimeout(
      () => this.#tick(),
      Math.min(this.#opened?.deadline.leftMs() || Infinity, CHECK_INTERVAL_MS),
    );
    if (keepsAlive) this.#timer.ref();
    else this.#timer.unref();
  }

  #isWorthKeeping(): boolean {
    if (!this.isUsable || !this.#opened || this.#options.singleUse) return false;
    return monotonicMs() - this.#lastUsed < this.#opened.leaseMs / 3;
  }

  #tick(): void {
    this.#timer = undefined;
    this.#checkDeadline();
    this.#requests.tick();
    this.#update();
  }

  async #sendAll(): Promise<void> {
    this.#sending = true;
    let server = this.#servers.preferred;
    for (let failures = 0, since = monotonicMs(); ;) {
      // Calls that the program makes in the same turn of the event loop share a batch.
      await nextTurn();
      this.#checkDeadline();
      if (!this.#requests.hasOperations) break;
      try {
        await this.#attempt(server, failures);
        if (failures > 0) this.#servers.preferred = server;
        [server, failures, since] = [this.#servers.preferred, 0, monotonicMs()];
        this.#opened?.poll.update();
      } catch (error) {
        const next = this.#onFailure(server, error, monotonicMs() - since);
        [server, since] = [next, monotonicMs()];
        if (++failures >= this.#servers.count) await pause(RETRY_INTERVAL_MS);
      }
    }
    this.#sending = false;
    this.#lastUsed = monotonicMs();
    this.#update();
  }

  async #attempt(server: string, failures: number): Promise<void> {
    const timeoutMs = Math.max(
      attemptTimeoutMs(failures, this.#servers.count),
      Math.min(2 * this.#lastResponseMs, MAX_ATTEMPT_TIMEOUT_MS),
    );
    const start = monotonicMs();
    if (this.#opened) await this.#sendBatch(this.#opened, server, timeoutMs);
    else await this.#open(server, timeoutMs);
    this.#lastResponseMs = monotonicMs() - start;
  }

  async #open(server: string, timeoutMs: number): Promise<void> {
    const body = JSON.stringify({ lease_ms: this.#options.leaseMs, label: this.#options.label });
    const request = { method: "POST", path: "/v1/sessions", body, timeoutMs };
    const since = now();
    const { id, secret, lease_ms, valid_ms } = await this.#connection.send(server, request);
    if (!id || !secret || !lease_ms || typeof valid_ms !== "number") throw new ForeignResponse(200);
    const address = {
      path: `/v1/sessions/${encodeURIComponent(id)}`,
      headers: { "Ringlock-Secret": secret },
    };
    const deadline = Deadline.after(since, valid_ms);
    const poll = new EventPoll(this.#servers, address, {
      expectsEvents: () => this.#requests.expectsEvents,
      onEvent: (event) => {
        this.#checkDeadline();
        this.#requests.onEvent(event, deadline);
      },
      onGone: () => this.#lose(),
    });
    this.#opened = { address, deadline, leaseMs: lease_ms, poll };
    this.#opened.stopRenewing = renewInThread(this.#servers, address, deadline, (renewal) =>
      poll.onRenewal(renewal),
    );
  }

  async #sendBatch(
    { address, deadline }: Opened,
    server: string,
    timeoutMs: number,
  ): Promise<void> {
    const batch = this.#requests.nextBatch();
    const { results = [] } = await this.#connection.send(server, {
      method: "POST",
      path: `${address.path}/operations`,
      headers: address.headers,
      body: batch.body,
      timeoutMs,
    });
    if (results.some(({ error }) => error === "gone")) deadline.end();
    this.#checkDeadline();
    this.#requests.onResults(batch, results, deadline);
  }

  /** Returns the server for the next attempt. */
  #onFailure(server: string, error: unknown, ms: number): string {
    const isOpen = this.#opened?.stopRenewing !== undefined;
    if (!isOpen && (isNotFound(error) || hasCode(error, "unsupported"))) {
      this.#onUnsupported(server, error);
      return server;
    }
    if (isOpen && hasCode(error, "gone")) {
      this.#lose();
      this.#state = "closed";
      this.#requests.dropReleases();
      return server;
    }
    // An old server or node does not know the session, but the next one may.
    if (isRefusal(error) && !hasCode(error, "not_found", "unsupported"))
      for (const call of this.#requests.calls("asking", "keeping")) call.end(error);
    else for (const call of this.#requests.calls("asking")) call.failed(server, error, ms);
    return this.#servers.leave(server);
  }

  #onUnsupported(server: string, cause: unknown): void {
    if (this.#options.onUnsupported) {
      this.#options.onUnsupported();
    } else {
      const message = `${server} has no sessions (${messageOf(cause)}); update it, or remove leaseMs`;
      const error = isNotFound(cause) ? new RinglockError("unsupported", message) : cause;
      for (const call of this.#requests.calls("asking")) call.end(error);
    }
    this.#end();
  }

  #checkDeadline(): void {
    if (this.#opened?.deadline.leftMs() === 0) this.#lose();
  }

  // A loss counts towards the outage time-out, so that a call does not open sessions for ever.
  #lose(): void {
    if (!this.isUsable) return;
    const calls = this.#requests.calls("asking", "waiting");
    this.#end();
    const cause = new Error("the session was lost");
    for (const call of calls) call.failed(this.#servers.preferred, cause, RETRY_INTERVAL_MS);
  }

  #end(): void {
    if (!this.isUsable) return;
    this.#state = "ended";
    this.#opened?.deadline.end();
    this.#opened?.stopRenewing?.();
    this.#requests.lose();
    this.#opened?.poll.interrupt();
  }

  // The program has no lock in the session. If the one attempt fails, the session expires.
  async #close(): Promise<void> {
    const address = this.#state !== "closed" && this.#opened?.address;
    this.#end();
    this.#state = "closed";
    if (address) {
      const options = { timeoutMs: MIN_ATTEMPT_TIMEOUT_MS, background: !this.#options.singleUse };
      // A lock remains only if its release was given up after a loss.
      const path = `${address.path}?lost=true`;
      const request = { method: "DELETE", ...address, path, ...options };
      await this.#connection.send(this.#servers.preferred, request).catch(() => undefined);
    }
    if (!this.#connection.busy) this.#connection.close();
  }
}
