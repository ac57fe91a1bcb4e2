import http from "node:http";
import https from "node:https";
import { isIP, type LookupFunction, type Socket } from "node:net";
import type { ConnectionOptions } from "node:tls";
import { CLOCK_HEADER } from "./deadline.js";
import { Exchange, type ExchangeOptions } from "./exchange.js";
import type { Servers } from "./servers.js";
import type { Server } from "./site.js";

const HEADERS = { "Content-Type": "application/json", ...CLOCK_HEADER };

export interface HttpRequest extends ExchangeOptions {
  method: string;
  path: string;
  headers?: Record<string, string>;
  body?: string;
}

/** Sends requests, and keeps up to 256 idle connections to each server. */
export class Pool {
  readonly #agents = new WeakMap<Server, { agent: http.Agent; tls?: ConnectionOptions }>();

  constructor(readonly servers: Servers) {}

  send(server: Server, request: HttpRequest): Exchange {
    const { url } = server.site;
    const secure = url.startsWith("https:");
    const { token } = this.servers.settings;
    const headers: Record<string, string> = { ...HEADERS, ...request.headers };
    if (token) headers.Authorization = `Bearer ${token}`;
    const options = { method: request.method, headers, agent: this.#agentFor(server, secure) };
    return new Exchange(
      (secure ? https : http).request(url + request.path, options).end(request.body),
      request,
    );
  }

  // An agent connects to one address, and takes Host and the name for TLS from the URL.
  #agentFor(server: Server, secure: boolean): http.Agent {
    const tls = secure ? this.servers.tls : undefined;
    const known = this.#agents.get(server);
    if (known && known.tls === tls) return known.agent;
    for (const socket of this.#idle(server)) socket.destroy();
    const lookup = server.site.name && { lookup: lookupOf(server) };
    const agent = new (secure ? https : http).Agent({ keepAlive: true, ...tls, ...lookup });
    // The default name contains the certificates, and is built several times for each request.
    agent.getName = () => server.site.url;
    this.#agents.set(server, { agent, tls });
    return agent;
  }

  /** Makes the next request use a new connection, since idle ones often die together. */
  closeIdle(server: Server): void {
    for (const socket of this.#idle(server)) socket.destroy();
  }

  #idle(server: Server): Socket[] {
    return Object.values(this.#agents.get(server)?.agent.freeSockets ?? {})[0] ?? [];
  }
}

function lookupOf(server: Server): LookupFunction {
  return (_name, { all }, callback) =>
    server.site.addressOf(server).then(
      (address) => {
        const family = isIP(address);
        callback(null, all ? [{ address, family }] : address, family);
      },
      (error) => callback(error, ""),
    );
}
