const subscriptions = new WeakMap<AbortSignal, { callbacks: Set<() => void>; all: () => void }>();

/**
 * Subscribes to a signal, and returns a function that unsubscribes. All subscribers share one
 * listener, because Node.js warns about a signal that has more than ten.
 */
export function onAbort(signal: AbortSignal, callback: () => void): () => void {
  let subscription = subscriptions.get(signal);
  if (!subscription) {
    const callbacks = new Set<() => void>();
    subscription = { callbacks, all: () => callbacks.forEach((each) => each()) };
    subscriptions.set(signal, subscription);
  }
  const { callbacks, all } = subscription;
  if (callbacks.size === 0) signal.addEventListener("abort", all);
  callbacks.add(callback);
  return () => {
    callbacks.delete(callback);
    if (callbacks.size === 0) signal.removeEventListener("abort", all);
  };
}

/** Creates its signal on demand, because a signal costs more than the rest of a lock. */
export class LazyAbortController {
  #controller?: AbortController;
  #reason?: Error;

  get aborted(): boolean {
    return this.#reason !== undefined;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.#reason) this.#controller.abort(this.#reason);
    return this.#controller.signal;
  }

  abort(reason: Error): void {
    this.#reason ??= reason;
    this.#controller?.abort(this.#reason);
  }
}
