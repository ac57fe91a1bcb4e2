import { LazyAbortController } from "./abort.js";
import type { Deadline } from "./deadline.js";
import { RinglockError } from "./error.js";

const RELEASED = new RinglockError("gone", "the lock was released");

// Node.js before 18.18 lacks the symbol, and compilers use this substitute for `await using`.
const ASYNC_DISPOSE: typeof Symbol.asyncDispose =
  Symbol.asyncDispose ?? (Symbol.for("Symbol.asyncDispose") as never);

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

/** The program's view of a lock in a session or a stream. */
export class GrantedLock implements Lock {
  readonly #deadline: Deadline;
  readonly #sendRelease: (lost: boolean) => Promise<boolean>;
  readonly #ended = new LazyAbortController();
  readonly #wanted = new LazyAbortController();
  #released?: Promise<void>;

  /** `sendRelease` returns whether a server has confirmed that the lock was held throughout. */
  constructor(
    readonly token: bigint,
    deadline: Deadline,
    sendRelease: (lost: boolean) => Promise<boolean>,
  ) {
    this.#deadline = deadline;
    this.#sendRelease = sendRelease;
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
    if (left === 0) this.signalLoss();
    return left;
  };

  // The signal's listeners run before the release is sent, and may call this function again.
  readonly release = (): Promise<void> => {
    const valid = this.validForMs() > 0;
    this.#released ??= Promise.resolve().then(async () => {
      if (!(await this.#sendRelease(!valid)) && !valid) throw this.#ended.signal.reason;
    });
    this.#ended.abort(RELEASED);
    return this.#released;
  };

  [ASYNC_DISPOSE](): Promise<void> {
    return this.release();
  }

  signalLoss(): void {
    if (this.#ended.aborted) return;
    this.#ended.abort(this.#deadline.loss);
  }

  signalWanted(): void {
    this.#wanted.abort(new RinglockError("wanted", "another request is waiting for the lock"));
  }
}
