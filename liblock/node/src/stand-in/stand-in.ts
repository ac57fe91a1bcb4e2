import { Client } from "../client.js";
import { CLUSTER, type InternalOptions } from "../cluster.js";
import { type ClientOptions, refuseRemovedOptions } from "../options.js";
import { labelFrom } from "../sessions/sessions.js";
import { Barriers } from "./barriers.js";
import { LockTable } from "./lock-table.js";
import { MemoryCluster } from "./memory-cluster.js";

// These keep a client from reading the environment. Nothing connects to the address.
const NO_SERVERS = { servers: ["http://0.0.0.0"], token: "", tls: { ca: [] } };

/** A cluster in memory for unit tests. It needs no server, and its leases never run out. */
export class StandIn {
  readonly #table = new LockTable();
  readonly #barriers = new Barriers();

  /** Returns a new client, which contends with the others. Only `lockspace` and `label` apply. */
  client(given: ClientOptions = {}): Client {
    refuseRemovedOptions(given);
    const { lockspace, label } = given;
    const options: InternalOptions = {
      ...NO_SERVERS,
      lockspace,
      [CLUSTER]: ({ workload }) =>
        new MemoryCluster(this.#table, this.#barriers, workload, labelFrom(label)),
    };
    return new Client(options);
  }

  /**
   * Revokes the lock from each of its holders, and returns whether there was one. As in a real
   * cluster, such a client loses all its locks and leaderships and breaks the barriers at which it
   * waits, but can take new locks.
   */
  lose(name: string, lockspace = "default"): boolean {
    return this.#table.revoke({ name, lockspace });
  }
}
