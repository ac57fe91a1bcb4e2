const WINDOW = 1024;
const MAX_BATCH_OPERATIONS = 64;
const MAX_BATCH_WITH_VALUES = 32;
const MAX_BATCH_BYTES = 32_768 - 64; // The rest is for the enclosing object.

export interface Operation {
  op: "lock" | "campaign" | "arrive" | "keep" | "withdraw" | "release";
  /** The outbox sets this to the number of the request. */
  lock: number;
  [field: string]: unknown;
}

/** Whether the operation starts a candidacy or an arrival. */
export function hasValue({ op }: Operation): boolean {
  return op === "campaign" || op === "arrive";
}

export interface Batch<Request> {
  body: string;
  entries: [Request, Operation][];
}

/**
 * Numbers the requests of a session, and keeps the next operation of each until it is answered.
 *
 * Numbered requests go first, so that a burst of new ones does not delay releases.
 */
export class Outbox<Request extends { number: number }> {
  readonly #numbered = new Map<Request, Operation>();
  readonly #unnumbered = new Map<Request, Operation>();
  readonly #unanswered = new Set<number>();
  #lastNumber = 0;

  get isEmpty(): boolean {
    return this.#numbered.size + this.#unnumbered.size === 0;
  }

  /** Replaces any earlier operation of the request. */
  put(request: Request, operation: Operation): void {
    (request.number ? this.#numbered : this.#unnumbered).set(request, operation);
  }

  /** Drops the operation of a request that has a result, or was never sent. */
  remove(request: Request): void {
    (request.number ? this.#numbered : this.#unnumbered).delete(request);
    this.#unanswered.delete(request.number);
  }

  has(request: Request, operation: Operation): boolean {
    return this.#numbered.get(request) === operation;
  }

  nextBatch(): Batch<Request> {
    const [firstUnanswered = this.#lastNumber + 1] = this.#unanswered;
    const entries: [Request, Operation][] = [];
    const texts: string[] = [];
    let bytes = 0;
    let most = MAX_BATCH_OPERATIONS;
    const add = (request: Request, operation: Operation) => {
      operation.lock = request.number || this.#lastNumber + 1;
      const text = JSON.stringify(operation);
      bytes += Buffer.byteLength(text) + 1;
      if (hasValue(operation)) most = MAX_BATCH_WITH_VALUES;
      if (entries.length >= most || bytes > MAX_BATCH_BYTES) return false;
      entries.push([request, operation]);
      texts.push(text);
      return true;
    };
    for (const [request, operation] of this.#numbered) if (!add(request, operation)) break;
    for (const [request, operation] of this.#unnumbered) {
      if (this.#lastNumber + 1 - firstUnanswered >= WINDOW || !add(request, operation)) break;
      this.#unnumbered.delete(request);
      this.#unanswered.add((request.number = ++this.#lastNumber));
      this.#numbered.set(request, operation);
    }
    const body = `{"acknowledged":${firstUnanswered - 1},"operations":[${texts.join()}]}`;
    return { body, entries };
  }
}
