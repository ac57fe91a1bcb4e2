import { hostname } from "node:os";
import { basename } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { Call } from "../call.js";
import { checkNumber, type Claim, MAX_LABEL_BYTES } from "../claim.js";
import { monotonicMs } from "../clock.js";
import { RinglockError } from "../error.js";
import type { Lock } from "../lock.js";
import type { ClientOptions } from "../options.js";
import type { Servers } from "../servers.js";
import { MAX_DELAY_MS, RETRY_INTERVAL_MS } from "../timing.js";
import { isPlainData } from "./renewal-thread.js";
import { Session } from "./session.js";

const DEFAULT_LEASE_MS = 15_000;
const FALLBACK_PERIOD_MS = 60_000;

/** Chooses the session for each request of a client, or decides that it must use a stream. */
export class Sessions {
  readonly #servers: Servers;
  readonly #leaseMs?: number;
  readonly #label: string;
  #streamsUntil = 0;
  #shared?: Session;

  constructor(servers: Servers, { leaseMs, label, streams }: ClientOptions) {
    if (leaseMs !== undefined) checkNumber("leaseMs", leaseMs, 1, MAX_DELAY_MS);
    this.#servers = servers;
    this.#leaseMs = leaseMs;
    this.#label = label ? fit(label, MAX_LABEL_BYTES) : defaultLabel();
    if (!streams && isPlainData(servers.settings.tls)) return;
    this.#streamsUntil = Infinity;
    if (!streams && leaseMs !== undefined)
      throw new RinglockError(
        "unsupported",
        "the thread that renews sessions cannot use a function or a secureContext in tls; " +
          "use options such as ca and servername, or remove leaseMs",
      );
  }

  /** Returns nothing if the request needs a stream, or the call has given up. */
  async acquire(claim: Claim, call: Call): Promise<Lock | undefined> {
    while (this.#shouldAsk(call)) {
      const outcome = await this.#sessionFor(claim).acquire(claim, call);
      if (outcome !== "again") return outcome;
      if (this.#shouldAsk(call)) await sleep(RETRY_INTERVAL_MS);
    }
    return undefined;
  }

  #shouldAsk(call: Call): boolean {
    return !call.ended && monotonicMs() >= this.#streamsUntil;
  }

  // A leader's value is the label of its session.
  #sessionFor(claim: Claim): Session {
    if (claim.kind === "campaign") return this.#newSession(claim.value, true);
    if (!this.#shared?.isUsable) this.#shared = this.#newSession(this.#label, false);
    return this.#shared;
  }

  #newSession(label: string, singleUse: boolean): Session {
    const fallBack = () => (this.#streamsUntil = monotonicMs() + FALLBACK_PERIOD_MS);
    return new Session(this.#servers, {
      leaseMs: this.#leaseMs ?? DEFAULT_LEASE_MS,
      label,
      singleUse,
      onUnsupported: this.#leaseMs === undefined ? fallBack : undefined,
    });
  }
}

function defaultLabel(): string {
  const pid = ` ${process.pid}`;
  const program = basename(process.argv[1] ?? process.execPath);
  return fit(`${hostname()} ${program}`, MAX_LABEL_BYTES - pid.length) + pid;
}

/** Replaces what a label must not contain, and cuts it between two characters. */
function fit(text: string, bytes: number): string {
  const readable = text.replace(/\p{Cc}/gu, "?");
  const buffer = Buffer.alloc(bytes);
  return buffer.toString("utf8", 0, buffer.write(readable));
}
