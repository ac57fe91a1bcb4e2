import http from "node:http";
import https from "node:https";
import { setTimeout as sleep } from "node:timers/promises";
import type { SecureContextOptions } from "node:tls";
import { isRefusal, RinglockError } from "./error.js";
import { Exchange } from "./exchange.js";

export const REQUEST_TIMEOUT_MS = 3000;
export const RETRY_INTERVAL_MS = 100;

export interface ClientOptions {
  /** The URLs to try, in order. The default is the comma-separated RINGLOCK_URL. */
  servers?: string[];
  /** Identifies the caller. The default is RINGLOCK_TOKEN. */
  token?: string;
  /** A private authority (`ca`), or a client certificate (`cert` and `key`). */
  tls?: SecureContextOptions;
  /** Separates the names of applications. The default is "default". */
  lockspace?: string;
  /** How long a call keeps trying while no server works. The default is 10,000. */
  outageTimeoutMs?: number;
}

/** Sends requests, and moves on to the next server when one fails. */
export class Servers {
  readonly #urls: string[];
  readonly #headers: Record<string, string> = { "Content-Type": "application/json" };
  readonly #outageTimeoutMs: number;
  readonly #plain: http.Agent;
  readonly #secure: https.Agent;
  #preferred = 0;

  constructor(options: ClientOptions) {
    const urls = options.servers?.length
      ? options.servers
      : (process.env.RINGLOCK_URL ?? "").split(",");
    this.#urls = urls.map((url) => url.trim().replace(/\/+$/, ""));
    for (const url of this.#urls) {
      if (!/^https?:\/\/\S+$/.test(url))
        throw new RinglockError(
          "invalid",
          `"${url}" is not a URL like http://127.0.0.1:7081; set RINGLOCK_URL or servers`,
        );
    }
    const token = (options.token ?? process.env.RINGLOCK_TOKEN ?? "").trim();
    if (/[^!-~]/.test(token))
      throw new RinglockError("invalid", "the token must be ASCII without spaces");
    if (token) this.#headers.Authorization = `Bearer ${token}`;
    this.#outageTimeoutMs = options.outageTimeoutMs ?? 10_000;
    this.#plain = new http.Agent({ keepAlive: true });
    this.#secure = new https.Agent({ keepAlive: true, ...options.tls });
  }

  send(method: string, url: string, timeoutMs?: number, fields?: object): Exchange {
    const options = { method, headers: this.#headers };
    const request = url.startsWith("https:")
      ? https.request(url, { ...options, agent: this.#secure })
      : http.request(url, { ...options, agent: this.#plain });
    return new Exchange(request.end(fields && JSON.stringify(fields)), timeoutMs);
  }

  /**
   * Tries one server after another, until one succeeds or refuses. After it has tried them all, it
   * gives up at the time `until`, or at the end of the outage time-out. `alive` restarts the latter.
   */
  async withFailover<T>(
    attempt: (server: string, alive: () => void) => Promise<T>,
    signal?: AbortSignal,
    until = Infinity,
  ): Promise<T> {
    let outage = performance.now();
    let failures = 0;
    const alive = () => {
      outage = performance.now();
      failures = 0;
    };
    for (let i = this.#preferred; ;) {
      signal?.throwIfAborted();
      const server = this.#urls[i];
      try {
        return await attempt(server, alive);
      } catch (cause) {
        signal?.throwIfAborted();
        if (isRefusal(cause)) throw cause;
        this.#preferred = i = (i + 1) % this.#urls.length;
        if (++failures < this.#urls.length) continue;
        if (performance.now() >= Math.min(until, outage + this.#outageTimeoutMs)) {
          throw new RinglockError("unavailable", `no server works; ${server}: ${cause}`, { cause });
        }
        await sleep(RETRY_INTERVAL_MS);
      }
    }
  }
}
