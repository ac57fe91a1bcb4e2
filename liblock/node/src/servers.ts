import { createSecureContext, type ConnectionOptions } from "node:tls";
import { messageOf, RinglockError } from "./error.js";
import type { ClientOptions } from "./options.js";

/** What a thread needs to reach the servers. */
export interface ServerSettings {
  urls: string[];
  headers: Record<string, string>;
  tls: ConnectionOptions;
  /** The index of the server to try first, in shared memory. */
  preferred: Int32Array;
}

/** The servers' URLs, the credentials for them, and the choice of the one to try first. */
export class Servers {
  #tls?: ConnectionOptions;

  constructor(readonly settings: ServerSettings) {}

  static from(options: ClientOptions): Servers {
    const given = options.servers?.length
      ? options.servers
      : (process.env.RINGLOCK_URL ?? "").split(",");
    const urls = [...new Set(given.map((url) => url.trim().replace(/\/+$/, "")))];
    for (const url of urls) {
      if (!/^https?:\/\/\S+$/.test(url))
        throw new RinglockError(
          "invalid",
          `"${url}" is not a URL like http://127.0.0.1:7081; set RINGLOCK_URL or servers`,
        );
    }
    const token = (options.token ?? process.env.RINGLOCK_TOKEN ?? "").trim();
    if (/[^!-~]/.test(token))
      throw new RinglockError("invalid", "the token must be ASCII without spaces");
    const headers: Record<string, string> = { "Content-Type": "application/json" };
    if (token) headers.Authorization = `Bearer ${token}`;
    const preferred = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    return new Servers({ urls, headers, tls: { ...options.tls }, preferred });
  }

  get count(): number {
    return this.settings.urls.length;
  }

  get preferred(): string {
    return this.settings.urls[Atomics.load(this.settings.preferred, 0)];
  }

  set preferred(server: string) {
    Atomics.store(this.settings.preferred, 0, this.settings.urls.indexOf(server));
  }

  /** Makes later requests avoid a server that has failed, and returns the next one. */
  leave(server: string): string {
    const index = this.settings.urls.indexOf(server);
    const next = (index + 1) % this.count;
    Atomics.compareExchange(this.settings.preferred, 0, index, next);
    return this.settings.urls[next];
  }

  /** All connections share one context, because it costs more than a handshake. */
  get tls(): ConnectionOptions {
    const { tls } = this.settings;
    try {
      this.#tls ??= { ...tls, secureContext: tls.secureContext ?? createSecureContext(tls) };
    } catch (cause) {
      throw new RinglockError("invalid", `the tls option is wrong: ${messageOf(cause)}`, { cause });
    }
    return this.#tls;
  }
}
