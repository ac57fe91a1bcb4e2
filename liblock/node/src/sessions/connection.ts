import type { Exchange, Reply } from "../exchange.js";
import { type HttpRequest, Pool } from "../pool.js";
import type { Servers } from "../servers.js";
import type { Server } from "../site.js";

/** The path and the secret header of an open session. */
export type SessionAddress = Required<Pick<HttpRequest, "path" | "headers">>;

/** One connection of a session, which moves from server to server. */
export class Connection {
  readonly #pool: Pool;
  #server?: Server;
  #exchange?: Exchange;

  constructor(servers: Servers) {
    this.#pool = new Pool(servers);
  }

  get busy(): boolean {
    return this.#exchange !== undefined;
  }

  /** Sends a request in the background. It replaces one that is still in flight. */
  async send(server: Server, request: HttpRequest): Promise<Reply> {
    if (this.busy || server !== this.#server) this.close();
    this.#server = server;
    const exchange = (this.#exchange = this.#pool.send(server, { background: true, ...request }));
    try {
      return await exchange.finish();
    } catch (error) {
      // Behind a TCP proxy, only a new connection leads to another server.
      if (this.#exchange === exchange) this.close();
      throw error;
    } finally {
      if (this.#exchange === exchange) this.#exchange = undefined;
    }
  }

  /** The next request connects again. */
  close(): void {
    this.#exchange?.close();
    this.#exchange = undefined;
    if (this.#server) this.#pool.closeIdle(this.#server);
  }
}
