import { clearTimeout, setTimeout } from "node:timers";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Call, CallContext } from "../call.js";
import { monotonicMs, now } from "../clock.js";
import { CHECK_INTERVAL_MS, Deadline, validMsOf } from "../deadline.js";
import { errorFrom, ForeignResponse, hasCode, isFinal } from "../error.js";
import type { MaxHoldTerms } from "../max-hold.js";
import type { Servers } from "../servers.js";
import type { Server } from "../site.js";
import {
  attemptTimeoutMs,
  MAX_ATTEMPT_TIMEOUT_MS,
  MIN_ATTEMPT_TIMEOUT_MS,
  pause,
  RETRY_INTERVAL_MS,
} from "../timing.js";
import type { Workload } from "../workload.js";
import { Connection, type SessionAddress } from "./connection.js";
import { EventPoll } from "./event-poll.js";
import { OutcomeReader } from "./outcome-reader.js";
import { type Renewal, startRenewal } from "./renewal-thread.js";
import { type Outcome, type Request, Requests, type SessionClaim } from "./requests.js";

export interface SessionOptions {
  /** Without it, the cluster chooses the lease. */
  leaseMs?: number;
  label: string;
}

interface Opened {
  address: SessionAddress;
  deadline: Deadline;
  leaseMs: number;
  marginMs: number;
  poll: EventPoll;
  outcomes: OutcomeReader<Request>;
  renewal: Renewal;
}

/** Opens a session, sends its batches, and closes it. reference/http-sessions.md has the rules. */
export class Session {
  readonly #servers: Servers;
  readonly #workload: Workload;
  readonly #done: () => void;
  readonly #options: SessionOptions;
  readonly #connection: Connection;
  readonly #requests = new Requests(
    () => this.#update(),
    (lock) => this.#termsOf(lock),
  );
  #opened?: Opened;
  /** An ended session takes no new requests. A closed one needs no DELETE either. */
  #state: "usable" | "ended" | "closed" = "usable";
  #sending = false;
  #failing = false;
  #closing = false;
  #lastUsed = monotonicMs();
  #lastResponseMs = 0;
  #timer?: NodeJS.Timeout;

  constructor({ servers, workload }: CallContext, options: SessionOptions) {
    this.#servers = servers;
    this.#workload = workload;
    this.#done = workload.add(() => this.#update());
    this.#options = options;
    this.#connection = new Connection(servers);
  }

  get isUsable(): boolean {
    return this.#state === "usable";
  }

  acquire(claim: SessionClaim, call: Call): Promise<Outcome> {
    call.isInLine = () => !this.#failing;
    return this.#requests.add(claim, call);
  }

  #termsOf(lock: number): MaxHoldTerms {
    if (!this.#opened) throw new Error("a session has granted a lock before it was open");
    const { marginMs, renewal } = this.#opened;
    return { marginMs, guard: ({ cells }) => renewal.addLimit({ lock, cells, marginMs }) };
  }

  /** Starts whatever the requests now need. Only the timer keeps the process alive. */
  #update(): void {
    if (this.isUsable) this.#opened?.outcomes.update();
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
    if (!this.isUsable || !this.#opened || this.#workload.isClosing) return false;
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
        this.#failing = false;
        this.#servers.worked(server);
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

  async #attempt(server: Server, failures: number): Promise<void> {
    const timeoutMs = Math.max(
      attemptTimeoutMs(failures, this.#servers.count),
      Math.min(2 * this.#lastResponseMs, MAX_ATTEMPT_TIMEOUT_MS),
    );
    const start = monotonicMs();
    if (this.#opened) await this.#sendBatch(this.#opened, server, timeoutMs);
    else await this.#open(server, timeoutMs);
    this.#lastResponseMs = monotonicMs() - start;
  }

  async #open(server: Server, timeoutMs: number): Promise<void> {
    const body = JSON.stringify({ lease_ms: this.#options.leaseMs, label: this.#options.label });
    const request = { method: "POST", path: "/v1/sessions", body, timeoutMs };
    const since = now();
    const reply = await this.#connection.send(server, request);
    const { id, secret, lease_ms, valid_ms } = reply;
    if (!id || !secret || !lease_ms || typeof valid_ms !== "number") throw new ForeignResponse(200);
    const address = {
      path: `/v1/sessions/${encodeURIComponent(id)}`,
      headers: { "Ringlock-Secret": secret },
    };
    const deadline = Deadline.after(since, validMsOf(reply));
    const poll = new EventPoll(this.#servers, address, {
      expectsEvents: () => this.#requests.expectsEvents,
      onEvent: (event) => {
        this.#checkDeadline();
        this.#requests.onEvent(event, deadline);
      },
      onGone: (error) => this.#lose(error),
    });
    const onGone = (error: unknown) => this.#lose(error);
    const outcomes = new OutcomeReader<Request>(this.#servers, address, this.#requests, onGone);
    const marginMs = Math.max(0, lease_ms - valid_ms);
    const onRenewal = (lastEvent: number) => poll.onRenewal(lastEvent);
    const renewal = startRenewal({ servers: this.#servers, address, deadline, onRenewal });
    this.#opened = { address, deadline, leaseMs: lease_ms, marginMs, poll, outcomes, renewal };
  }

  async #sendBatch(
    { address, deadline }: Opened,
    server: Server,
    timeoutMs: number,
  ): Promise<void> {
    const batch = this.#requests.nextBatch();
    const keeps = batch.entries.some(([, { op }]) => op === "keep");
    const { results = [] } = await this.#connection.send(server, {
      method: "POST",
      path: `${address.path}/operations${keeps ? "?keep=async" : ""}`,
      headers: address.headers,
      body: batch.body,
      timeoutMs,
    });
    const gone = results.find(({ error }) => error === "gone");
    if (gone) deadline.lose(errorFrom("gone", gone.message ?? "gone", gone.reason));
    this.#checkDeadline();
    this.#requests.onResults(batch, results, deadline);
  }

  /** Returns the server for the next attempt. */
  #onFailure(server: Server, error: unknown, ms: number): Server {
    const next = hasCode(error, "gone") ? server : this.#servers.leave(server);
    this.#failing = true;
    if (this.#opened && hasCode(error, "gone")) {
      this.#lose(error);
      this.#state = "closed";
      this.#requests.dropReleases();
    } else if (isFinal(error)) {
      for (const call of this.#requests.calls("asking", "withdrawing", "keeping")) call.end(error);
    } else {
      for (const call of this.#requests.calls("asking", "withdrawing"))
        call.failed(server, error, ms);
    }
    return next;
  }

  #checkDeadline(): void {
    if (this.#opened?.deadline.leftMs() === 0) this.#lose();
  }

  // A loss counts towards the outage time-out, so that a call does not open sessions for ever.
  #lose(error?: unknown): void {
    if (!this.isUsable) return;
    if (error) this.#opened?.deadline.lose(error);
    const calls = this.#requests.calls("asking", "waiting");
    this.#end();
    const cause = new Error("the session was lost");
    for (const call of calls) call.failed(this.#servers.preferred, cause, RETRY_INTERVAL_MS);
  }

  #end(): void {
    if (!this.isUsable) return;
    this.#state = "ended";
    this.#opened?.deadline.end();
    this.#requests.lose();
    this.#opened?.renewal.stop();
    this.#opened?.poll.interrupt();
    this.#opened?.outcomes.close();
  }

  // The program has no lock in the session. If the one attempt fails, the session expires.
  async #close(): Promise<void> {
    if (this.#closing) return;
    this.#closing = true;
    const address = this.#state !== "closed" && this.#opened?.address;
    this.#end();
    this.#state = "closed";
    if (address) {
      // A lock remains only if its release was given up after a loss.
      const path = `${address.path}?lost=true`;
      const request = { method: "DELETE", ...address, path, timeoutMs: MIN_ATTEMPT_TIMEOUT_MS };
      await this.#connection.send(this.#servers.preferred, request).catch(() => undefined);
    }
    if (!this.#connection.busy) this.#connection.close();
    this.#done();
  }
}
