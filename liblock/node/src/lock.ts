import { LazyAbortController } from "./abort.js";
import type { Deadline } from "./deadline.js";
import { lossError, RinglockError } from "./error.js";
import { type MaxHoldTerms, watchLimit } from "./max-hold.js";

const RELEASED = new RinglockError("gone", "the lock was released");

/** A granted lock, semaphore slot or leadership. */
export interface Lock {
  /** The fencing token. A later conflicting holder has a higher one. */
  readonly token: bigint;
  /** Aborts when the lock may be lost, or is released. After a loss, its `reason` says why. */
  readonly signal: AbortSignal;
  /** With the option `notify`, it aborts when another request waits. The lock stays held. */
  readonly wanted: AbortSignal;
  /** How long the lock is certainly still held. Once it is zero, it stays zero. */
  validForMs(): number;
  /**
   * Releases the lock, and must also be called after a loss. It rejects with the code "lost" unless
   * the lock is known to have been held until now. Further calls give the same result.
   */
  release(): Promise<void>;
  /** Calls `release` at the end of a block with `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

type Validity = Pick<Deadline, "leftMs" | "loss">;

/** The program's view of a lock in a session or a stand-in. */
export class GrantedLock implements Lock {
  readonly #deadline: Validity;
  readonly #sendRelease: (lost: boolean) => Promise<boolean>;
  readonly #terms: MaxHoldTerms;
  readonly #ended = new LazyAbortController();
  readonly #wanted = new LazyAbortController();
  #limit?: { deadline: Deadline; stop(): void };
  #sent?: Promise<boolean>;
  #released?: Promise<void>;

  /** `sendRelease` returns whether a server has confirmed that the lock was held throughout. */
  constructor(
    readonly token: bigint,
    deadline: Validity,
    sendRelease: (lost: boolean) => Promise<boolean>,
    terms: MaxHoldTerms,
  ) {
    this.#deadline = deadline;
    this.#sendRelease = sendRelease;
    this.#terms = terms;
  }

  get signal(): AbortSignal {
    this.validForMs();
    return this.#ended.signal;
  }

  get wanted(): AbortSignal {
    return this.#wanted.signal;
  }

  readonly validForMs = (): number => {
    if (this.#ended.aborted) return 0;
    const left = this.#deadline.leftMs();
    const allowed = this.#limit?.deadline.leftMs() ?? Infinity;
    if (left === 0) this.signalLoss();
    else if (allowed === 0) this.#ended.abort(lossError("max_hold"));
    return Math.min(left, allowed);
  };

  // The signal's listeners run before the release is sent, and may call this function again.
  readonly release = (): Promise<void> => {
    const valid = this.validForMs() > 0;
    const overran = this.#limit?.deadline.leftMs() === 0;
    this.#released ??= Promise.resolve().then(async () => {
      const wasHeld = await this.#sendOnce(!valid);
      if (!valid && (overran || !wasHeld)) throw this.#ended.signal.reason;
    });
    this.#ended.abort(RELEASED);
    return this.#released;
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  /** Starts the maximum hold. */
  limitTo(deadline: Deadline): void {
    const check = () => this.validForMs() > 0;
    const release = () => void this.#sendOnce(true);
    const stops = [
      watchLimit(deadline, this.#terms.marginMs, check, release),
      this.#terms.guard?.(deadline),
    ];
    this.#limit = { deadline, stop: () => stops.forEach((stop) => stop?.()) };
  }

  signalLoss(): void {
    if (this.#ended.aborted) return;
    this.#ended.abort(this.#deadline.loss);
  }

  signalWanted(): void {
    this.#wanted.abort(new RinglockError("wanted", "another request is waiting for the lock"));
  }

  #sendOnce(lost: boolean): Promise<boolean> {
    this.#limit?.stop();
    return (this.#sent ??= this.#sendRelease(lost));
  }
}
