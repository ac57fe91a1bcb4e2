import type { ClientRequest, IncomingMessage } from "node:http";
import type { TLSSocket } from "node:tls";
import { errorFrom, ForeignResponse, UntrustedCertificate } from "./error.js";
import { countDown } from "./timing.js";

// The longest line has the escaped values of a barrier's 4,096 participants.
const MAX_LINE_LENGTH = 8 * 1024 * 1024;

const ERRORS_BY_STATUS: Record<number, string[] | undefined> = {
  400: ["invalid"],
  401: ["unauthorized"],
  403: ["denied"],
  404: ["not_found"],
  405: ["method_not_allowed"],
  409: ["busy", "timeout", "conflict", "broken"],
  410: ["gone"],
  413: ["too_large"],
  422: ["unsupported"],
  429: ["limit"],
  503: ["unavailable"],
};

/** The result of an operation in a session, or an event. */
export interface LockState {
  lock: number;
  state?: string;
  token?: string;
  wanted?: boolean;
  error?: string;
  message?: string;
  reason?: string;
}

/** The fields of all responses and lines. */
export interface Reply {
  event?: string;
  token?: string;
  valid_ms?: number;
  value?: string;
  index?: number;
  values?: string[];
  id?: string;
  secret?: string;
  lease_ms?: number;
  last_event?: number;
  holders?: unknown;
  results?: LockState[];
  events?: (LockState & { number: number })[];
  error?: string;
  message?: string;
  reason?: string;
}

export interface ExchangeOptions {
  /** Limits the whole exchange. */
  timeoutMs?: number;
  /** Limits the time for a new connection, including its handshake. */
  connectTimeoutMs?: number;
  /** The exchange does not keep the process alive. */
  background?: boolean;
}

/** One request, and the JSON lines of its response. */
export class Exchange {
  readonly #request: ClientRequest;
  readonly replies: AsyncGenerator<Reply, undefined>;
  #connected = false;

  constructor(request: ClientRequest, options: ExchangeOptions) {
    this.#request = request;
    this.#limit(options.timeoutMs);
    request.on("socket", (socket) => {
      if (options.background) socket.unref();
      this.#connected = !socket.connecting;
      if (this.#connected) return;
      const cancel = this.#limit(options.connectTimeoutMs);
      socket.once("encrypted" in socket ? "secureConnect" : "connect", () => {
        this.#connected = true;
        cancel?.();
      });
    });
    this.replies = readReplies(
      new Promise((resolve, reject) => {
        request.on("response", resolve).on("error", (error) => {
          const unverified = (request.socket as TLSSocket | null)?.authorizationError;
          reject(unverified && !this.#connected ? new UntrustedCertificate(error) : error);
        });
      }),
    );
  }

  /** Reads the response to its end, and returns the last line. */
  async finish(): Promise<Reply> {
    let last: Reply | undefined;
    for await (const reply of this.replies) last = reply;
    if (!last) throw new ForeignResponse(200);
    return last;
  }

  readonly close = (): void => {
    if (!this.#request.destroyed) this.#request.destroy(new Error("the server does not answer"));
  };

  #limit(ms?: number): (() => void) | undefined {
    if (ms === undefined) return undefined;
    const cancel = countDown(ms, this.close);
    this.#request.on("close", cancel);
    return cancel;
  }
}

async function* readReplies(pending: Promise<IncomingMessage>): AsyncGenerator<Reply, undefined> {
  const response = await pending;
  const status = response.statusCode ?? 0;
  let refusal: Reply | undefined;
  let rest = "";
  for await (const chunk of response.setEncoding("utf8")) {
    if (!response.headers["content-type"]?.includes("json") || rest.length > MAX_LINE_LENGTH)
      throw new ForeignResponse(status);
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const reply = parse(line, status);
      // An error is thrown at the end of the response, so that the connection can be reused.
      if (status === 200 && reply.error === undefined) yield reply;
      else refusal = reply;
    }
  }
  if (refusal || status !== 200) throw errorOf(refusal ?? parse(rest, status), status);
}

function parse(line: string, status: number): Reply {
  try {
    return Object(JSON.parse(line));
  } catch {
    throw new ForeignResponse(status);
  }
}

function errorOf({ error = "", message, reason }: Reply, status: number): Error {
  if (!ERRORS_BY_STATUS[status]?.includes(error) || typeof message !== "string")
    return new ForeignResponse(status);
  return errorFrom(error, status >= 429 ? `${message} (status ${status})` : message, reason);
}
