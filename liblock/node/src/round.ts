import { hasCode } from "./error.js";
import type { Servers } from "./servers.js";
import type { Server } from "./site.js";

/** The latest error of each server, while none of them works. */
export class Round {
  readonly #servers: Servers;
  readonly #errors = new WeakMap<Server, unknown>();

  constructor(servers: Servers) {
    this.#servers = servers;
  }

  add(server: Server, error: unknown): void {
    this.#errors.set(server, error);
  }

  /** Whether every server has been tried. */
  get isComplete(): boolean {
    return !this.#servers.mayGrow && this.#errorsNow().every((error) => error !== undefined);
  }

  /** Returns an error with this code, if a server has answered with it. */
  find(code: string): unknown {
    return this.#errorsNow().find((error) => hasCode(error, code));
  }

  #errorsNow(): unknown[] {
    return this.#servers.all.map((server) => this.#errors.get(server));
  }
}
