import { ForeignResponse, hasCode } from "../error.js";
import type { LockState } from "../exchange.js";
import type { Servers } from "../servers.js";
import type { Server } from "../site.js";
import {
  attemptTimeoutMs,
  countDown,
  MIN_ATTEMPT_TIMEOUT_MS,
  pause,
  RETRY_INTERVAL_MS,
} from "../timing.js";
import { Connection, type SessionAddress } from "./connection.js";

// A server answers within 10 s.
export const POLL_TIMEOUT_MS = 23_000;

// An event disappears when its lock is released, so a missing one may never arrive.
const MAX_RESTARTS_PER_EVENT = 3;

export interface EventReceiver {
  expectsEvents(): boolean;
  onEvent(event: LockState): void;
  onGone(error: unknown): void;
}

/** Fetches the events of a session for as long as any are expected. */
export class EventPoll {
  readonly #servers: Servers;
  readonly #address: SessionAddress;
  readonly #receiver: EventReceiver;
  readonly #connection: Connection;
  #running = false;
  #interrupted = false;
  #server?: Server;
  #after = 0;
  #missing = { event: 0, restarts: 0 };

  constructor(servers: Servers, address: SessionAddress, receiver: EventReceiver) {
    this.#servers = servers;
    this.#address = address;
    this.#receiver = receiver;
    this.#connection = new Connection(servers);
  }

  /** Starts to poll if necessary, and follows the client if it has left the poll's server. */
  update(): void {
    if (!this.#running) void this.#run();
    else if (this.#server !== this.#servers.preferred) this.interrupt();
  }

  /** Restarts a poll that does not deliver an event which the cluster has. */
  onRenewal(lastEvent: number): void {
    this.update();
    const after = this.#after;
    if (!this.#running || lastEvent <= after) return;
    if (this.#missing.event !== lastEvent) this.#missing = { event: lastEvent, restarts: 0 };
    if (this.#missing.restarts++ < MAX_RESTARTS_PER_EVENT)
      countDown(MIN_ATTEMPT_TIMEOUT_MS, () => this.#after === after && this.interrupt());
  }

  /** Closes the connection. A new poll follows if events are still expected. */
  interrupt(): void {
    this.#interrupted = true;
    this.#connection.close();
  }

  async #run(): Promise<void> {
    this.#running = true;
    for (let failures = 0; this.#receiver.expectsEvents();) {
      const server = (this.#server = this.#servers.preferred);
      this.#interrupted = false;
      try {
        await this.#poll(server, attemptTimeoutMs(failures, this.#servers.count));
        failures = 0;
      } catch (error) {
        if (hasCode(error, "gone")) this.#receiver.onGone(error);
        if (this.#interrupted) continue;
        this.#servers.leave(server);
        const rounds = Math.floor(++failures / this.#servers.count);
        await pause(Math.min(rounds * RETRY_INTERVAL_MS, MIN_ATTEMPT_TIMEOUT_MS));
      }
    }
    this.#running = false;
  }

  async #poll(server: Server, connectTimeoutMs: number): Promise<void> {
    const { events } = await this.#connection.send(server, {
      method: "GET",
      path: `${this.#address.path}/events?after=${this.#after}`,
      headers: this.#address.headers,
      timeoutMs: POLL_TIMEOUT_MS,
      connectTimeoutMs,
    });
    if (!Array.isArray(events)) throw new ForeignResponse(200);
    for (const event of events) {
      this.#receiver.onEvent(event);
      if (event.number > this.#after) this.#after = event.number;
    }
  }
}
