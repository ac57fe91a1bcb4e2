import { messageOf } from "./error.js";
import type { ServerObserver } from "./servers.js";

/** What the option `onEvent` receives. A later version may add other kinds. */
export interface ClientEvent {
  /**
   * - `renewal_failed`: one attempt has failed, and the client goes on trying until the deadline.
   * - `server_changed`: the client has moved to another server, which has answered.
   */
  kind: "renewal_failed" | "server_changed";
  /** The URL, followed by the address if the URL has a host name. */
  server?: string;
  error?: unknown;
}

/** Calls the program's hook outside the client's own steps, so that its errors do no harm. */
export class Reporter implements ServerObserver {
  readonly #hook?: (event: ClientEvent) => unknown;
  #working?: string;

  constructor(hook?: (event: ClientEvent) => unknown) {
    this.#hook = hook;
  }

  #report(event: ClientEvent): void {
    if (!this.#hook) return;
    Promise.resolve(event)
      .then(this.#hook)
      .catch((error) => process.emitWarning(`Ringlock's onEvent has failed: ${messageOf(error)}`));
  }

  onRenewalFailed(server: string, error: unknown): void {
    this.#report({ kind: "renewal_failed", server, error });
  }

  onAnswer(server: string): void {
    if (this.#working && this.#working !== server) this.#report({ kind: "server_changed", server });
    this.#working = server;
  }
}
