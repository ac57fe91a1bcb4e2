import { Deadline } from "../deadline.js";
import { ForeignResponse, messageOf } from "../error.js";
import { Renewer } from "../renewer.js";
import { Servers, type ServerSettings } from "../servers.js";
import type { Server } from "../site.js";
import { Connection, type SessionAddress } from "./connection.js";
import type { ThreadDefaults } from "./thread-defaults.js";

export interface Assignment {
  settings: ServerSettings;
  /** The known addresses of each URL, so that no renewal waits for a lookup. */
  addresses: string[][];
  address: SessionAddress;
  cells: BigInt64Array;
  defaults: ThreadDefaults;
}

export type Command =
  | { kind: "start"; key: number; assignment: Assignment }
  | { kind: "stop"; key: number }
  | { kind: "credentials"; settings: ServerSettings; tlsChanged: boolean };

export type Report =
  | { kind: "renewed"; key: number; lastEvent: number }
  | { kind: "answer"; client: number; server: string }
  | { kind: "failure"; client: number; server: string; message: string; code?: string };

/** Renews sessions on command. It runs in the renewal thread, or stands in while there is none. */
export class Renewals {
  readonly #report: (report: Report) => void;
  readonly #clients = new Map<number, { servers: Servers; sessions: number }>();
  readonly #stoppers = new Map<number, () => void>();

  constructor(report: (report: Report) => void) {
    this.#report = report;
  }

  handle(command: Command): void {
    if (command.kind === "start") return this.#start(command.key, command.assignment);
    if (command.kind === "stop") return this.#stoppers.get(command.key)?.();
    const servers = this.#clients.get(command.settings.id)?.servers;
    servers?.setToken(command.settings.token);
    if (command.tlsChanged) servers?.setTls(command.settings.tls);
  }

  stopAll(): void {
    this.#stoppers.forEach((stop) => stop());
  }

  #start(key: number, assignment: Assignment): void {
    const { id } = assignment.settings;
    const client = this.#clients.get(id) ?? { servers: this.#serversOf(assignment), sessions: 0 };
    const stop = this.#renew(key, client.servers, assignment);
    client.sessions++;
    this.#clients.set(id, client);
    this.#stoppers.set(key, () => {
      stop();
      this.#stoppers.delete(key);
      if (--client.sessions === 0) this.#clients.delete(id);
    });
  }

  #serversOf({ settings, addresses }: Assignment): Servers {
    const client = settings.id;
    const onAnswer = (server: string) => this.#report({ kind: "answer", client, server });
    const onRenewalFailed = (server: string, error: unknown) => {
      const [message, code] = [messageOf(error), Object(error).code];
      this.#report({ kind: "failure", client, server, message, code });
    };
    return new Servers({ ...settings }, { onAnswer, onRenewalFailed }, addresses);
  }

  /** Starts to renew a session, and returns a function that stops this. */
  #renew(key: number, servers: Servers, { address, cells }: Assignment): () => void {
    let [newer, older] = [new Connection(servers), new Connection(servers)];
    let latest = servers.preferred;
    const serverFor = (failures: number) =>
      (latest = failures === 0 ? servers.preferred : servers.leave(latest));
    const send = async (server: Server, failures: number) => {
      if (newer.busy) [newer, older] = [older, newer];
      const connection = newer;
      const reply = await connection.send(server, { method: "PUT", ...address });
      if (typeof reply.valid_ms !== "number") throw new ForeignResponse(200);
      if (failures > 0 || server !== latest) servers.preferred = server;
      if (connection !== newer) [newer, older] = [older, newer];
      older.close();
      servers.worked(server);
      this.#report({ kind: "renewed", key, lastEvent: reply.last_event ?? 0 });
      return reply;
    };
    const target = { serverCount: () => servers.count, serverFor, send };
    const renewer = new Renewer(new Deadline(cells), target, servers.observer);
    return () => {
      renewer.stop();
      newer.close();
      older.close();
    };
  }
}
