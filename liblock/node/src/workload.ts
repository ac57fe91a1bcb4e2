import { clearInterval, setInterval } from "node:timers";
import { onAbort } from "./abort.js";
import { MAX_DELAY_MS } from "./timing.js";

/** What a shutdown waits for: the calls, the sessions, the watches and the locks of a stand-in. */
export class Workload {
  isClosing = false;
  readonly #parts = new Set<{ onClose?: () => void }>();
  readonly #waiters = new Set<() => void>();

  /** Adds a part, and returns the function that ends it. `onClose` starts its shutdown. */
  add(onClose?: () => void): () => void {
    const part = { onClose };
    this.#parts.add(part);
    return () => {
      this.#parts.delete(part);
      if (this.#parts.size === 0) this.#waiters.forEach((resolve) => resolve());
    };
  }

  async close(signal?: AbortSignal): Promise<void> {
    this.isClosing = true;
    for (const { onClose } of [...this.#parts]) onClose?.();
    if (this.#parts.size === 0) return;
    signal?.throwIfAborted();
    // The last requests run in the background, and would not keep the process alive.
    const timer = setInterval(() => {}, MAX_DELAY_MS);
    let unsubscribe: (() => void) | undefined;
    await new Promise<void>((resolve, reject) => {
      this.#waiters.add(resolve);
      unsubscribe = signal && onAbort(signal, () => reject(signal.reason));
    }).finally(() => {
      clearInterval(timer);
      unsubscribe?.();
    });
  }
}
