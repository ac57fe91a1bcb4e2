// The program of the renewal thread. build.js embeds it in renewal-thread.ts.
import { parentPort } from "node:worker_threads";
import { Deadline } from "../deadline.js";
import { ForeignResponse } from "../error.js";
import { Renewer } from "../renewer.js";
import { Servers } from "../servers.js";
import { Connection } from "./connection.js";
import type { Assignment, Renewal } from "./renewal-thread.js";
import { applyThreadDefaults } from "./thread-defaults.js";

/** Starts to renew a session, and returns a function that stops this. */
function renew(key: number, { settings, address, cells, defaults }: Assignment): () => void {
  applyThreadDefaults(defaults);
  const servers = new Servers(settings);
  let [newer, older] = [new Connection(servers), new Connection(servers)];
  let latest = servers.preferred;
  const renewer = new Renewer(new Deadline(cells), servers.count, async (failures) => {
    const server = (latest = failures === 0 ? servers.preferred : servers.leave(latest));
    if (newer.busy) [newer, older] = [older, newer];
    const connection = newer;
    const reply = await connection.send(server, { method: "PUT", ...address });
    if (typeof reply.valid_ms !== "number") throw new ForeignResponse(200);
    if (failures > 0 || server !== latest) servers.preferred = server;
    if (connection !== newer) [newer, older] = [older, newer];
    older.close();
    parentPort?.postMessage({ key, lastEvent: reply.last_event ?? 0 } satisfies Renewal);
    return reply.valid_ms;
  });
  return () => {
    renewer.stop();
    newer.close();
    older.close();
  };
}

const sessions = new Map<number, () => void>();

parentPort?.on("message", ({ key, assignment }: { key: number; assignment?: Assignment }) => {
  if (assignment) {
    sessions.set(key, renew(key, assignment));
  } else {
    sessions.get(key)?.();
    sessions.delete(key);
  }
});
