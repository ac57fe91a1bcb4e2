import { LazyAbortController, onAbort } from "./abort.js";
import { monotonicMs } from "./clock.js";
import { hasCode, RinglockError } from "./error.js";
import type { GrantedLock, Lock } from "./lock.js";

const MAX_NAMES = 64;
const FIRST_PATIENCE_MS = 1000;
const MAX_PATIENCE_MS = 32_000;

/** Several locks that were taken in one call. It is lost as soon as one of them is. */
export interface LockSet extends Omit<Lock, "token" | "wanted"> {
  /** The fencing token of each name. */
  readonly tokens: ReadonlyMap<string, bigint>;
}

type Parts = Map<string, GrantedLock>;

/** Removes duplicates, and puts the names into the order that the clients of all languages use. */
export function inLockOrder(names: Iterable<string>, check: (name: string) => void): string[] {
  const isList = typeof names === "object" && Symbol.iterator in Object(names);
  const unique = isList ? [...new Set(names)] : [];
  if (unique.length === 0 || unique.length > MAX_NAMES)
    throw new RinglockError("invalid", `names must be a list of 1 to ${MAX_NAMES} names`);
  unique.forEach((name) => check(name));
  return unique.sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
}

/**
 * Takes the names in turn. Other programs may use another order, so it never keeps some names for
 * long while it waits for another, but releases them and starts again.
 */
export async function takeAll(
  names: string[],
  waitMs: number,
  take: (name: string, waitMs: number) => Promise<GrantedLock>,
): Promise<Parts> {
  const until = monotonicMs() + waitMs;
  for (let patience = FIRST_PATIENCE_MS; ;) {
    const parts: Parts = new Map();
    let isCutShort = false;
    try {
      for (const name of names) {
        const rest = Math.max(0, until - monotonicMs());
        isCutShort = parts.size > 0 && patience < rest;
        parts.set(name, await take(name, isCutShort ? patience : rest));
      }
      if ([...parts.values()].every((part) => part.validForMs() > 0)) return parts;
      await releaseAll(parts);
    } catch (error) {
      await releaseAll(parts);
      // A short wait also gives up on an outage that the caller would have sat out.
      const isOutage = hasCode(error, "unavailable") && patience < MAX_PATIENCE_MS;
      if (isCutShort && (hasCode(error, "timeout") || isOutage))
        patience = Math.min(2 * patience, MAX_PATIENCE_MS);
      else if (waitMs > 0 && hasCode(error, "busy", "timeout"))
        throw new RinglockError("timeout", `the wait has reached its limit of ${waitMs} ms`);
      else throw error;
    }
  }
}

export class GrantedSet implements LockSet {
  readonly tokens: ReadonlyMap<string, bigint>;
  readonly #parts: Parts;
  readonly #ended = new LazyAbortController();

  constructor(parts: Parts) {
    this.#parts = parts;
    this.tokens = new Map([...parts].map(([name, { token }]) => [name, token]));
    for (const { signal } of parts.values()) {
      if (signal.aborted) this.#ended.abort(signal.reason);
      else onAbort(signal, () => this.#ended.abort(signal.reason));
    }
  }

  get signal(): AbortSignal {
    this.validForMs();
    return this.#ended.signal;
  }

  readonly validForMs = (): number =>
    Math.min(...[...this.#parts.values()].map((part) => part.validForMs()));

  readonly release = async (): Promise<void> => {
    this.validForMs(); // A loss that nobody has noticed yet becomes the signal's reason.
    for (const result of await releaseAll(this.#parts))
      if (result.status === "rejected") throw result.reason;
  };

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

function releaseAll(parts: Parts): Promise<PromiseSettledResult<void>[]> {
  return Promise.allSettled([...parts.values()].reverse().map((part) => part.release()));
}
