import { clearTimeout, setTimeout } from "node:timers";
import { onAbort } from "./abort.js";
import { checkWait } from "./claim.js";
import { monotonicMs } from "./clock.js";
import { hasCode, messageOf, RinglockError, UntrustedCertificate } from "./error.js";
import type { WaitOptions } from "./options.js";
import { Round } from "./round.js";
import type { Servers } from "./servers.js";
import type { Server } from "./site.js";
import { countDown, MAX_ATTEMPT_TIMEOUT_MS, MAX_DELAY_MS } from "./timing.js";
import type { Workload } from "./workload.js";

// Even the shortest wait allows for one silent server and the response of the next.
const FIRST_RESPONSE_MS = 1500;
// A response that is on its way at the end of a wait takes a moment to arrive.
const LAST_RESPONSE_MS = 300;
// A participant whose wait is over tries for this long to leave its barrier intact.
const WITHDRAWAL_MS = 3000;

/** What all calls of a client share. */
export interface CallContext {
  servers: Servers;
  workload: Workload;
  outageTimeoutMs: number;
}

interface Outage {
  round: Round;
  failures: number;
  limits: number;
  ms: number;
  server: Server;
  cause: unknown;
}

/** Decides when one call gives up: by its signal, its wait limit, an outage or a shutdown. */
export class Call {
  /** Whether the call has given up. The program has then received its error. */
  ended = false;
  /** Withdraws the current attempt when the call gives up. */
  onEnd?: (error: unknown) => void;
  /** Starts a withdrawal at the wait limit, instead of ending the call. */
  onLimit?: () => void;
  /** Whether the request only waits for its turn in a batch, while the servers work. */
  isInLine?: () => boolean;
  /** Others may already be skipping the job, so a shutdown must let it run. */
  isCommitted = false;
  readonly #context: CallContext;
  readonly #waitMs: number;
  #until: number;
  readonly #signal?: AbortSignal;
  #isQueued = false;
  #outage?: Outage;
  #reject?: (error: unknown) => void;
  #stopTimer?: () => void;
  #unsubscribe?: () => void;

  constructor(context: CallContext, options: WaitOptions) {
    const { waitMs = Infinity, signal } = options;
    checkWait(waitMs);
    this.#context = context;
    this.#waitMs = waitMs;
    this.#until = monotonicMs() + waitMs;
    this.#signal = signal;
  }

  get onlyTries(): boolean {
    return this.#waitMs === 0;
  }

  /** Returns the result of `work`, unless the call gives up first. `discard` gets a late result. */
  run<T>(work: () => Promise<T>, discard?: (late: T) => void): Promise<T> {
    return new Promise((resolve, reject) => {
      const signal = this.#signal;
      signal?.throwIfAborted();
      const { workload } = this.#context;
      if (workload.isClosing) throw closedError();
      this.#reject = reject;
      const done = workload.add(() => this.isCommitted || this.end(closedError()));
      if (signal) this.#unsubscribe = onAbort(signal, () => this.end(signal.reason));
      if (this.#waitMs > 0 && this.#waitMs < Infinity) this.#watchLimit();
      work().then(
        (result) => {
          done();
          if (this.ended) return discard?.(result);
          this.#stopWatching();
          resolve(result);
        },
        (error) => {
          done();
          this.end(error);
        },
      );
    });
  }

  end(error: unknown): void {
    if (this.ended) return;
    this.ended = true;
    this.#stopWatching();
    this.onEnd?.(error);
    this.#reject?.(error);
  }

  /** Records that the request is queued. */
  queued(): void {
    this.#isQueued = true;
    if (monotonicMs() >= this.#until) this.#expire();
  }

  /** Lets the call go on beyond its wait limit. */
  liftLimit(): void {
    this.#stopTimer?.();
    this.#until = Infinity;
  }

  timeOut(): void {
    this.end(new RinglockError("timeout", `the wait has reached its limit of ${this.#waitMs} ms`));
  }

  /** Restarts the outage time-out. */
  serverWorks(): void {
    this.#outage = undefined;
  }

  /** Records a failed attempt that took `ms`. The call tries every server before it gives up. */
  failed(server: Server, cause: unknown, ms: number): void {
    const { servers, outageTimeoutMs } = this.#context;
    this.#isQueued = false;
    this.#outage ??= { round: new Round(servers), failures: 0, limits: 0, ms: 0, server, cause };
    const outage = this.#outage;
    outage.round.add(server, cause);
    if (!(outage.cause instanceof UntrustedCertificate)) Object.assign(outage, { server, cause });
    // A longer attempt has spent its time in a queue, or in a blocked event loop.
    outage.ms += Math.min(ms, MAX_ATTEMPT_TIMEOUT_MS);
    outage.limits = hasCode(cause, "limit") ? outage.limits + 1 : 0;
    const isOver = outage.ms >= outageTimeoutMs;
    if (++outage.failures < servers.count || !(isOver || outage.round.isComplete)) return;
    const refusal = outage.round.find("unauthorized") ?? outage.round.find("unsupported");
    if (refusal || outage.limits >= servers.count) return this.end(refusal ?? cause);
    // One more attempt is allowed, because the first may have used a stale connection.
    const overdue = outage.failures > servers.count && monotonicMs() >= this.#until;
    const untrusted = outage.cause instanceof UntrustedCertificate;
    if (overdue || untrusted || isOver) this.end(this.#unavailable());
  }

  #watchLimit(): void {
    const left = Math.ceil(this.#until - monotonicMs());
    if (left > 0) {
      const timer = setTimeout(() => this.#watchLimit(), Math.min(left, MAX_DELAY_MS));
      this.#stopTimer = () => clearTimeout(timer);
    } else if (this.#isQueued) {
      this.#expire();
    } else {
      const grace = Math.max(FIRST_RESPONSE_MS - this.#waitMs, LAST_RESPONSE_MS);
      this.#stopTimer = countDown(grace, () => this.#expire());
    }
  }

  #expire(): void {
    if (!this.#isQueued && this.isInLine?.()) {
      this.#stopTimer = countDown(LAST_RESPONSE_MS, () => this.#expire(), 1);
      return;
    }
    if (!this.#isQueued) return this.end(this.#unavailable());
    if (!this.onLimit) return this.timeOut();
    this.#stopTimer?.();
    this.#isQueued = false;
    this.#until = monotonicMs() + WITHDRAWAL_MS;
    this.#stopTimer = countDown(WITHDRAWAL_MS, () => this.#expire());
    this.onLimit();
  }

  #unavailable(): RinglockError {
    if (!this.#outage) return new RinglockError("unavailable", "no server has answered in time");
    const { server, cause } = this.#outage;
    const message = `no server works; ${server}: ${messageOf(cause)}`;
    return new RinglockError("unavailable", message, { cause });
  }

  #stopWatching(): void {
    this.#stopTimer?.();
    this.#unsubscribe?.();
  }
}

function closedError(): RinglockError {
  return new RinglockError("closed", "the client is shut down; make a new one");
}
