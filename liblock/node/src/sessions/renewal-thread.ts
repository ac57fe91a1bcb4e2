// One thread renews all sessions, so that a blocked event loop loses no lock.
import { clearTimeout, setTimeout } from "node:timers";
import { Worker } from "node:worker_threads";
import type { Deadline } from "../deadline.js";
import { messageOf, RinglockError } from "../error.js";
import type { Servers, ServerSettings } from "../servers.js";
import type { SessionAddress } from "./connection.js";
import { readThreadDefaults, type ThreadDefaults } from "./thread-defaults.js";

declare const WORKER_SOURCE: string;

const IDLE_TIMEOUT_MS = 60_000;

export interface Assignment {
  settings: ServerSettings;
  address: SessionAddress;
  cells: BigInt64Array;
  defaults: ThreadDefaults;
}

export interface Renewal {
  key: number;
  lastEvent: number;
}

const listeners = new Map<number, (renewal: Renewal) => void>();
let lastKey = 0;
let worker: Worker | undefined;
let idleTimer: NodeJS.Timeout | undefined;

/**
 * Renews a session without any further help from the event loop, and returns a function that stops
 * this. It fails with the code "unsupported" if the process cannot start a thread.
 */
export function renewInThread(
  servers: Servers,
  address: SessionAddress,
  deadline: Deadline,
  onRenewal: (renewal: Renewal) => void,
): () => void {
  const key = ++lastKey;
  const assignment: Assignment = {
    settings: servers.settings,
    address,
    cells: deadline.cells,
    defaults: readThreadDefaults(servers.settings.urls.some((url) => url.startsWith("https:"))),
  };
  try {
    (worker ??= startWorker()).postMessage({ key, assignment });
  } catch (cause) {
    const message = `a session needs a worker thread (${messageOf(cause)}); remove leaseMs`;
    throw new RinglockError("unsupported", message, { cause });
  }
  clearTimeout(idleTimer);
  listeners.set(key, onRenewal);
  return () => {
    if (!listeners.delete(key)) return;
    worker?.postMessage({ key });
    if (listeners.size === 0) idleTimer = setTimeout(stopWorker, IDLE_TIMEOUT_MS).unref();
  };
}

/** Whether a copy of the value in another thread has the same meaning. */
export function isPlainData(value: unknown): boolean {
  if (Object(value) !== value || ArrayBuffer.isView(value)) return true;
  const prototype = Object.getPrototypeOf(value);
  const isPlain = Array.isArray(value) || !prototype || !Object.getPrototypeOf(prototype);
  return isPlain && Object.values(value as object).every(isPlainData);
}

// The thread inherits no options, because they could preload the program's modules into it.
function startWorker(): Worker {
  const started = new Worker(WORKER_SOURCE, { eval: true, execArgv: [], env: {} });
  started.on("message", (renewal: Renewal) => listeners.get(renewal.key)?.(renewal));
  started.on("error", (error) => {
    if (worker === started) worker = undefined;
    process.emitWarning(`Ringlock's renewal thread has failed, so its locks will expire: ${error}`);
  });
  started.unref();
  return started;
}

function stopWorker(): void {
  void worker?.terminate();
  worker = undefined;
}
