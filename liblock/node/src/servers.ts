import { createSecureContext, type ConnectionOptions } from "node:tls";
import { withAuthorities } from "./authorities.js";
import { messageOf, RinglockError } from "./error.js";
import type { ClientOptions } from "./options.js";
import { type Server, Site } from "./site.js";

/** What a thread needs to reach the servers. */
export interface ServerSettings {
  /** It tells the clients of a thread apart. */
  id: number;
  urls: string[];
  token: string;
  tls: ConnectionOptions;
  /** The server to try first, in shared memory: the index of its URL, and a hash of its address. */
  preferred: Int32Array;
}

/** Learns what happens to the requests of one client. */
export interface ServerObserver {
  onRenewalFailed(server: string, error: unknown): void;
  /** The preferred server has answered. */
  onAnswer(server: string): void;
}

let lastId = 0;

/** The servers, the credentials for them, and the choice of the one to try first. */
export class Servers {
  readonly #sites: Site[];
  #tls?: ConnectionOptions;

  constructor(
    readonly settings: ServerSettings,
    readonly observer: ServerObserver,
    addresses: string[][] = [],
  ) {
    const resolves = (url: string) => !(settings.tls.lookup && url.startsWith("https:"));
    this.#sites = settings.urls.map((url, i) => new Site(url, resolves(url), addresses[i] ?? []));
  }

  static from(options: ClientOptions, observer: ServerObserver): Servers {
    const given = options.servers?.length
      ? options.servers
      : (process.env.RINGLOCK_URL ?? "").split(",");
    const urls = [...new Set(given.map((url) => url.trim().replace(/\/+$/, "")))];
    urls.forEach(checkUrl);
    const token = checkedToken(options.token ?? process.env.RINGLOCK_TOKEN ?? "");
    const preferred = new Int32Array(new SharedArrayBuffer(2 * Int32Array.BYTES_PER_ELEMENT));
    const tls = withAuthorities(options.tls);
    return new Servers({ id: ++lastId, urls, token, tls, preferred }, observer);
  }

  get all(): Server[] {
    return this.#sites.flatMap(({ servers }) => servers);
  }

  get count(): number {
    return this.#sites.reduce((sum, { servers }) => sum + servers.length, 0);
  }

  get addresses(): string[][] {
    return this.#sites.map(({ addresses }) => addresses);
  }

  get mayGrow(): boolean {
    return this.#sites.some(({ mayGrow }) => mayGrow);
  }

  /** Each thread has its own list, which may lack the address that another thread has chosen. */
  get preferred(): Server {
    for (const site of this.#sites) site.refresh();
    const { servers } = this.#sites[Atomics.load(this.settings.preferred, 0)];
    const hash = Atomics.load(this.settings.preferred, 1);
    return servers.find((server) => hashOf(server) === hash) ?? servers[0];
  }

  set preferred(server: Server) {
    Atomics.store(this.settings.preferred, 0, this.#sites.indexOf(server.site));
    Atomics.store(this.settings.preferred, 1, hashOf(server));
  }

  /** Makes later requests avoid a server that has failed, and returns the next one. */
  leave(server: Server): Server {
    server.site.refresh(true);
    const { all, preferred } = this;
    const index = all.indexOf(server);
    const next = index < 0 ? preferred : all[(index + 1) % all.length];
    if (preferred === server) this.preferred = next;
    return next;
  }

  worked(server: Server): void {
    if (server === this.preferred) this.observer.onAnswer(`${server}`);
  }

  setToken(token: string): void {
    this.settings.token = checkedToken(token);
  }

  setTls(tls: ConnectionOptions): void {
    this.#tls = withContext(tls);
    this.settings.tls = tls;
  }

  /** All connections share one context, because it costs more than a handshake. */
  get tls(): ConnectionOptions {
    return (this.#tls ??= withContext(this.settings.tls));
  }
}

function withContext(tls: ConnectionOptions): ConnectionOptions {
  try {
    return { ...tls, secureContext: tls.secureContext ?? createSecureContext(tls) };
  } catch (cause) {
    throw new RinglockError("invalid", `the tls option is wrong: ${messageOf(cause)}`, { cause });
  }
}

function checkUrl(url: string): void {
  if (/^https?:\/\/\S+$/.test(url) && URL.canParse(url)) return;
  throw new RinglockError(
    "invalid",
    `"${url}" is not a URL like http://127.0.0.1:7081; set RINGLOCK_URL or servers`,
  );
}

function checkedToken(token: string): string {
  if (typeof token !== "string" || /[^!-~]/.test(token.trim()))
    throw new RinglockError("invalid", "the token must be ASCII without spaces");
  return token.trim();
}

function hashOf({ address = "" }: Server): number {
  let hash = 0;
  for (let i = 0; i < address.length; i++) hash = Math.imul(hash ^ address.charCodeAt(i), 16777619);
  return hash;
}
