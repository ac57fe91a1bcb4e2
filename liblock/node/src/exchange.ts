import type { ClientRequest, IncomingMessage } from "node:http";
import { RinglockError } from "./error.js";

const MAX_LINE_LENGTH = 65536;

/** The fields of all responses and events. */
export interface Reply {
  event?: string;
  token?: string;
  valid_ms?: number;
  value?: string;
  was_held?: boolean;
  error?: string;
  message?: string;
}

/** One request, and the JSON lines of its response. */
export class Exchange {
  readonly #request: ClientRequest;
  readonly replies: AsyncGenerator<Reply, undefined>;
  /** Whether the request may have reached the server. */
  connected = false;

  constructor(request: ClientRequest, timeoutMs?: number) {
    this.#request = request;
    request.on("socket", (socket) => {
      if (request.reusedSocket) this.connected = true;
      else socket.once("connect", () => (this.connected = true));
    });
    this.replies = readReplies(
      new Promise((resolve, reject) => request.on("response", resolve).on("error", reject)),
    );
    if (timeoutMs === undefined) return;
    const timer = setTimeout(this.close, timeoutMs);
    request.on("close", () => clearTimeout(timer));
  }

  /** Reads the response to its end, and returns the last line. */
  async finish(): Promise<Reply> {
    let last: Reply | undefined;
    for await (const reply of this.replies) last = reply;
    if (!last) throw new Error("the response is empty");
    return last;
  }

  readonly close = (): void => {
    if (!this.#request.destroyed) this.#request.destroy(new Error("the server does not answer"));
  };
}

async function* readReplies(pending: Promise<IncomingMessage>): AsyncGenerator<Reply, undefined> {
  const response = await pending;
  const foreign = () =>
    new Error(`the status ${response.statusCode} did not come from the lock API; check the URL`);
  let refusal: RinglockError | undefined;
  let rest = "";
  for await (const chunk of response.setEncoding("utf8")) {
    if (!response.headers["content-type"]?.includes("json") || rest.length > MAX_LINE_LENGTH)
      throw foreign();
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const reply = JSON.parse(line) as Reply;
      if (typeof reply.error === "string")
        refusal = new RinglockError(reply.error, reply.message ?? reply.error);
      else if (response.statusCode === 200) yield reply;
      else throw foreign();
    }
  }
  if (refusal) throw refusal;
}
