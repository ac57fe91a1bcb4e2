// One thread renews all sessions, so that a blocked event loop loses no lock. The event loop renews
// them while that thread cannot run, and those whose TLS options cannot be passed to it.
import { clearTimeout, setTimeout } from "node:timers";
import { Worker } from "node:worker_threads";
import type { Deadline } from "../deadline.js";
import { messageOf } from "../error.js";
import type { Servers } from "../servers.js";
import type { SessionAddress } from "./connection.js";
import type { Limit } from "./late-releases.js";
import { type Command, Renewals, type Report } from "./renewals.js";
import { readThreadDefaults } from "./thread-defaults.js";

declare const WORKER_SOURCE: string;

const IDLE_TIMEOUT_MS = 60_000;
const RESTART_INTERVAL_MS = 1000;

export interface RenewedSession {
  servers: Servers;
  address: SessionAddress;
  deadline: Deadline;
  onRenewal(lastEvent: number): void;
}

export interface Renewal {
  /** Makes the thread release a lock after its maximum hold. The result cancels that. */
  addLimit(limit: Limit): () => void;
  stop(): void;
}

interface Entry extends RenewedSession {
  key: number;
  /** A new thread must learn these too. */
  limits: Set<Limit>;
  staysInEventLoop: boolean;
}

const sessions = new Map<number, Entry>();
const clients = new Map<number, Set<Entry>>();
const threaded = new Set<Entry>();
const eventLoop = new Renewals(onReport);
let lastKey = 0;
let worker: Worker | undefined;
let fallback: Renewals | undefined;
let idleTimer: NodeJS.Timeout | undefined;

/** Renews a session until it is stopped, if possible without any help from the event loop. */
export function startRenewal(renewed: RenewedSession): Renewal {
  const [key, { id, tls }] = [++lastKey, renewed.servers.settings];
  const staysInEventLoop = !isPlainData(tls);
  const session: Entry = { ...renewed, key, limits: new Set(), staysInEventLoop };
  start(session);
  const siblings = clients.get(id) ?? new Set();
  clients.set(id, siblings.add(session));
  const addLimit = (limit: Limit) => {
    session.limits.add(limit);
    send(session, { kind: "limit", key, limit });
    return () => {
      if (session.limits.delete(limit)) send(session, { kind: "released", key, lock: limit.lock });
    };
  };
  const stop = () => {
    if (!siblings.delete(session)) return;
    if (siblings.size === 0) clients.delete(id);
    end(session);
  };
  return { addLimit, stop };
}

/** Passes on the client's new token, and perhaps its new TLS options. */
export function updateCredentials({ settings }: Servers, tlsChanged: boolean): void {
  const staysInEventLoop = !isPlainData(settings.tls);
  for (const session of clients.get(settings.id) ?? []) {
    if (session.staysInEventLoop === staysInEventLoop) {
      send(session, { kind: "credentials", settings, tlsChanged });
    } else {
      end(session);
      session.staysInEventLoop = staysInEventLoop;
      start(session);
    }
  }
}

/** Whether a copy of the value in another thread has the same meaning. */
function isPlainData(value: unknown): boolean {
  if (Object(value) !== value || ArrayBuffer.isView(value)) return true;
  const prototype = Object.getPrototypeOf(value);
  const isPlain = Array.isArray(value) || !prototype || !Object.getPrototypeOf(prototype);
  return isPlain && Object.values(value as object).every(isPlainData);
}

function start(session: Entry): void {
  if (!session.staysInEventLoop) {
    clearTimeout(idleTimer);
    if (!worker && !fallback) startWorker();
    threaded.add(session);
  }
  sessions.set(session.key, session);
  send(session, startOf(session));
}

function end(session: Entry): void {
  sessions.delete(session.key);
  send(session, { kind: "stop", key: session.key });
  if (threaded.delete(session) && threaded.size === 0)
    idleTimer = setTimeout(stopWorker, IDLE_TIMEOUT_MS).unref();
}

function startOf({ key, servers, address, deadline, limits }: Entry): Command {
  const { settings, addresses } = servers;
  const defaults = readThreadDefaults(settings.urls.some((url) => url.startsWith("https:")));
  const assignment = { settings, addresses, address, cells: deadline.cells, defaults };
  return { kind: "start", key, assignment, limits: [...limits] };
}

function send({ staysInEventLoop }: Entry, command: Command): void {
  if (staysInEventLoop) return eventLoop.handle(command);
  fallback?.handle(command);
  worker?.postMessage(command);
}

function onReport(report: Report): void {
  if (report.kind === "renewed") return sessions.get(report.key)?.onRenewal(report.lastEvent);
  const [session] = clients.get(report.client) ?? [];
  const observer = session?.servers.observer;
  if (report.kind === "answer") return observer?.onAnswer(report.server);
  const error = Object.assign(new Error(report.message), { code: report.code });
  observer?.onRenewalFailed(report.server, error);
}

// The thread inherits no options, because they could preload the program's modules into it.
function startWorker(): void {
  let started: Worker;
  try {
    started = worker = new Worker(WORKER_SOURCE, { eval: true, execArgv: [], env: {} });
  } catch (failure) {
    return takeOver(failure);
  }
  let failure: unknown = "it was terminated";
  started.on("message", onReport);
  started.on("error", (error) => (failure = error));
  started.on("exit", () => worker === started && takeOver(failure));
  started.on("online", () => {
    fallback?.stopAll();
    fallback = undefined;
  });
  started.unref();
  for (const session of threaded) started.postMessage(startOf(session));
}

function takeOver(failure: unknown): void {
  worker = undefined;
  // A process never regains a permission.
  if (Object(failure).code !== "ERR_ACCESS_DENIED")
    setTimeout(restartWorker, RESTART_INTERVAL_MS).unref();
  if (fallback) return;
  fallback = new Renewals(onReport);
  for (const session of threaded) fallback.handle(startOf(session));
  process.emitWarning(
    `Ringlock's renewal thread cannot run (${messageOf(failure)}), ` +
      "so the event loop renews the locks until a new thread runs",
  );
}

function restartWorker(): void {
  if (threaded.size > 0) startWorker();
  else fallback = undefined;
}

function stopWorker(): void {
  void worker?.terminate();
  worker = undefined;
}
