import dns from "node:dns";
import { isIP } from "node:net";
import { monotonicMs } from "./clock.js";

const ADDRESS_LIFETIME_MS = 30_000;
const MIN_LOOKUP_INTERVAL_MS = 1000;
/** Further addresses of a name are ignored. */
const MAX_ADDRESSES = 32;

/** One address of a site. It has none if the site needs no lookup, or none has succeeded yet. */
export class Server {
  constructor(
    readonly site: Site,
    public address?: string,
  ) {}

  toString(): string {
    return this.address ? `${this.site.url} (${this.address})` : this.site.url;
  }
}

/**
 * One URL and its servers. The name is looked up in the background, and a failed lookup leaves the
 * addresses as they are. Only a request to a name that was never resolved waits for a lookup.
 */
export class Site {
  servers: Server[] = [new Server(this)];
  /** It is undefined if the URL has an address, or the program has its own resolver. */
  readonly name?: string;
  #lookup?: Promise<void>;
  #lookupTime = -Infinity;

  constructor(
    readonly url: string,
    resolves: boolean,
    known: string[],
  ) {
    const { hostname } = new URL(url);
    if (resolves && !isIP(hostname.replace(/^\[|\]$/g, ""))) this.name = hostname;
    if (known.length === 0) return;
    this.#setAddresses(known);
    this.#lookupTime = monotonicMs();
  }

  get addresses(): string[] {
    return this.servers.flatMap(({ address }) => address ?? []);
  }

  /** Whether a recent lookup may still add a server that is worth trying. */
  get mayGrow(): boolean {
    return !!this.#lookup && monotonicMs() - this.#lookupTime < MIN_LOOKUP_INTERVAL_MS / 2;
  }

  /** Starts a lookup unless the last one is recent. After a failure, the name may have moved. */
  refresh(afterFailure = false): void {
    const maxAgeMs = afterFailure ? MIN_LOOKUP_INTERVAL_MS : ADDRESS_LIFETIME_MS;
    if (this.name && monotonicMs() - this.#lookupTime >= maxAgeMs) this.#lookUp().catch(() => {});
  }

  async addressOf(server: Server): Promise<string> {
    while (!server.address) await this.#lookUp();
    return server.address;
  }

  #lookUp(): Promise<void> {
    return (this.#lookup ??= new Promise<void>((resolve, reject) => {
      this.#lookupTime = monotonicMs();
      dns.lookup(this.name ?? "", { all: true, hints: dns.ADDRCONFIG }, (error, found) => {
        if (error || !found.length) return reject(error ?? new Error("the name has no address"));
        resolve(this.#setAddresses(found.map(({ address }) => address)));
      });
    }).finally(() => (this.#lookup = undefined)));
  }

  // The known servers keep their order, because name servers rotate their answers.
  #setAddresses(found: string[]): void {
    this.servers[0].address ??= found[0];
    const missing = new Set(found);
    const known = this.servers.filter(({ address = "" }) => missing.delete(address));
    const added = [...missing].map((address) => new Server(this, address));
    this.servers = [...known, ...added].slice(0, MAX_ADDRESSES);
  }
}
