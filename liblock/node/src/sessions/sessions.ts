import { hostname } from "node:os";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Call, CallContext } from "../call.js";
import { checkNumber, MAX_LABEL_BYTES } from "../claim.js";
import type { ClientOptions } from "../options.js";
import { MAX_DELAY_MS, RETRY_INTERVAL_MS } from "../timing.js";
import type { Outcome, SessionClaim } from "./requests.js";
import { Session, type SessionOptions } from "./session.js";

/** Passes the requests of a client to its session, and replaces a session that has ended. */
export class Sessions {
  readonly #context: CallContext;
  readonly #options: SessionOptions;
  #current?: Session;

  constructor(context: CallContext, { leaseMs, label }: ClientOptions) {
    if (leaseMs !== undefined) checkNumber("leaseMs", leaseMs, 1, MAX_DELAY_MS);
    this.#context = context;
    this.#options = { leaseMs, label: labelFrom(label) };
  }

  /** Returns a lock, or the result of a barrier if the claim is an arrival. */
  async ask<T extends Outcome>(claim: SessionClaim, call: Call): Promise<T> {
    while (!call.ended) {
      if (!this.#current?.isUsable) this.#current = new Session(this.#context, this.#options);
      const outcome = await this.#current.acquire(claim, call);
      call.isInLine = undefined;
      if (outcome !== "again") return outcome as T;
      if (!call.ended) await sleep(RETRY_INTERVAL_MS);
    }
    throw new Error("the call has given up");
  }
}

/** Returns the label for the value of the option. */
export function labelFrom(option?: string): string {
  if (option) return fit(option, MAX_LABEL_BYTES);
  const pid = ` ${process.pid}`;
  // Without a script, the second word is the first argument, which may be a secret.
  const isInline = process.execArgv.some((word) => /^(-e|-p|-pe|--eval|--print)(=|$)/.test(word));
  const script = isInline || process.argv[1] === "-" ? undefined : process.argv[1];
  const program = basename(script ?? process.execPath);
  return fit(`${hostname()} ${program}`, MAX_LABEL_BYTES - pid.length) + pid;
}

/** Replaces what a label must not contain, and cuts it between two characters. */
function fit(text: string, bytes: number): string {
  const readable = text.replace(/\p{Cc}/gu, "?");
  const buffer = Buffer.alloc(bytes);
  return buffer.toString("utf8", 0, buffer.write(readable));
}
