import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { Exchange, type ExchangeOptions } from "./exchange.js";
import type { Servers } from "./servers.js";

export interface HttpRequest extends ExchangeOptions {
  method: string;
  path: string;
  headers?: Record<string, string>;
  body?: string;
}

/** Sends requests, and keeps up to 256 idle connections to each server. */
export class Pool {
  readonly #agents = new Map<string, http.Agent>();

  constructor(readonly servers: Servers) {}

  send(server: string, request: HttpRequest): Exchange {
    const secure = server.startsWith("https:");
    const protocol = secure ? https : http;
    let agent = this.#agents.get(server);
    if (!agent) {
      agent = new protocol.Agent({ keepAlive: true, ...(secure && this.servers.tls) });
      // The default name contains the certificates, and is built several times for each request.
      agent.getName = () => server;
      this.#agents.set(server, agent);
    }
    const headers = { ...this.servers.settings.headers, ...request.headers };
    const options = { method: request.method, headers, agent };
    return new Exchange(
      protocol.request(server + request.path, options).end(request.body),
      request,
    );
  }

  /** Makes the next request use a new connection, since idle ones often die together. */
  closeIdle(server: string): void {
    for (const socket of this.#idle(server)) socket.destroy();
  }

  hasIdle(server: string): boolean {
    return this.#idle(server).some((socket) => !socket.destroyed);
  }

  #idle(server: string): Socket[] {
    return Object.values(this.#agents.get(server)?.freeSockets ?? {})[0] ?? [];
  }
}
