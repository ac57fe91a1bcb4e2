// The program of the renewal thread. build.js embeds it in renewal-thread.ts.
import { parentPort } from "node:worker_threads";
import { type Command, Renewals } from "./renewals.js";
import { applyThreadDefaults } from "./thread-defaults.js";

const renewals = new Renewals((report) => parentPort?.postMessage(report));

parentPort?.on("message", (command: Command) => {
  if (command.kind === "start") applyThreadDefaults(command.assignment.defaults);
  renewals.handle(command);
});
