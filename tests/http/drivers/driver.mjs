// This program drives the Node.js client. tests/http/client_drivers.py describes the commands.
import { once } from "node:events";
import { open, readFileSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Client, RinglockError } from "ringlock";

let client;
let lock;
let release;
let many = [];
let thread;
const events = new Set();
const begun = [];

process.on("worker", (worker) => (thread = worker));

function tlsIn(folder) {
  const read = (file) => readFileSync(`${folder}/${file}`);
  return { ca: read("ca.pem"), cert: read("client.pem"), key: read("client.key") };
}

function onEvent({ kind }) {
  if (events.has(kind)) return;
  events.add(kind);
  throw new Error("the hook fails on purpose");
}

const describe = (leader) => (leader ? `${leader.token} ${leader.value}` : "none");
const parseWait = (wait) => (wait === "forever" ? undefined : Number(wait));

async function fulfilled(promises) {
  const results = await Promise.allSettled(promises);
  return results.filter(({ status }) => status === "fulfilled").map(({ value }) => value);
}

async function aborted(signal) {
  if (!signal.aborted) await once(signal, "abort");
}

function adopt(granted) {
  lock = granted;
  release = lock.release;
  return lock.token;
}

function enterBlock(name, options) {
  return new Promise((entered, refused) => {
    const block = client.withLock(
      name,
      (held) =>
        new Promise((leave) => {
          release = () => {
            leave();
            return block;
          };
          entered(held);
        }),
      options,
    );
    block.catch(refused);
  });
}

const commands = {
  connect(urls, token, lockspace, folder) {
    const credentials = token === "certificate" ? { tls: tlsIn(folder) } : { token };
    const { DRIVER_STREAMS, DRIVER_LEASE_MS, DRIVER_LABEL } = process.env;
    client = new Client({
      servers: urls.split(","),
      lockspace,
      streams: DRIVER_STREAMS === "1",
      leaseMs: DRIVER_LEASE_MS ? Number(DRIVER_LEASE_MS) : undefined,
      label: DRIVER_LABEL,
      onEvent,
      ...credentials,
    });
  },
  async take(kind, name, wait, argument) {
    if (kind === "once") {
      const granted = await client.lockOnce(name, Number(argument));
      return granted ? adopt(granted) : "skipped";
    }
    const waitMs = parseWait(wait);
    if (kind === "leader") return adopt(await client.campaign(name, argument, { waitMs }));
    lock = await enterBlock(name, {
      waitMs,
      shared: kind === "shared",
      notify: kind === "notify",
      slots: kind === "semaphore" ? Number(argument) : undefined,
    });
    return lock.token;
  },
  async within(time, name) {
    const signal = AbortSignal.timeout(Number(time));
    try {
      return adopt(await client.lock(name, { signal }));
    } catch (error) {
      if (error !== signal.reason) throw error;
      return "error cancelled";
    }
  },
  async barrier(name, parties, value, wait) {
    const options = { value, waitMs: parseWait(wait) };
    const { index, values } = await client.barrier(name, Number(parties), options);
    return `${index} ${values}`;
  },
  async many(prefix, count, wait = "forever") {
    const calls = Array.from({ length: Number(count) }, (_, i) =>
      client.lock(prefix + i, { waitMs: parseWait(wait) }),
    );
    const granted = await fulfilled(calls);
    many = many.concat(granted);
    return granted.length;
  },
  "many-valid": () => many.filter((each) => each.validForMs() > 0).length,
  "many-release": async () =>
    (await fulfilled(many.splice(0).map((each) => each.release()))).length,
  compute(time) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(time));
  },
  why() {
    const { code, reason, cause } = lock.signal.reason ?? {};
    return code === "lost" ? `${reason} ${cause?.message}` : "none";
  },
  events: () => [...events].sort(),
  streams: () => client.usesStreams,
  token: (token) => client.setToken(token),
  tls: (folder) => client.setTls(tlsIn(folder)),
  begin(kind, name) {
    const calls = {
      exclusive: () => client.lock(name),
      leader: () => client.campaign(name, "me"),
      once: () => client.lockOnce(name, 3_600_000),
      barrier: () => client.barrier(name, 100),
      async watch() {
        for await (const leader of client.watchLeader(name)) void leader;
      },
    };
    begun.push(
      calls[kind]().then(
        () => "ok",
        ({ code }) => code,
      ),
    );
  },
  outcomes: () => Promise.all(begun),
  shutdown: (time) =>
    client.shutdown({ signal: AbortSignal.timeout(Number(time)) }).catch(() => "error timeout"),
  // Opening a pipe without a writer blocks a thread of libuv's pool.
  "occupy-pool"(pipe) {
    for (let i = 0; i < 4; i++) open(pipe, () => {});
  },
  "has-thread": () => thread?.threadId > 0,
  "kill-thread": async () => void (await thread.terminate()),
  cancel: (name) =>
    client
      .lock(name, { signal: AbortSignal.timeout(200) })
      .catch((error) => error.name === "TimeoutError"),
  valid: () => Math.floor(lock.validForMs()),
  loss: () => aborted(lock.signal),
  wanted: () => aborted(lock.wanted),
  release: () => release(),
  once: async (name, time) => (await client.once(name, Number(time), () => 7)).value === 7,
  async generators(name) {
    const plain = function* () {
      yield;
    };
    const asynchronous = async function* () {
      yield;
    };
    const works = [plain, asynchronous, () => plain(), async () => asynchronous()];
    const calls = works.flatMap((work, index) => [
      client.withLock(name, work),
      client.once(name + index, 1, work),
    ]);
    return (await Promise.allSettled(calls)).map((result) => result.reason?.code);
  },
  leader: async (name) => describe(await client.leader(name)),
  async watch(name) {
    for await (const leader of client.watchLeader(name)) {
      console.log(describe(leader));
      if (leader?.value === "last") break;
    }
  },
  increment(file) {
    lock.signal.throwIfAborted();
    const next = Number(readFileSync(file)) + 1;
    writeFileSync(file, String(next));
    return next;
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...words] = line.split(" ").map(decodeURIComponent);
  try {
    console.log(String((await commands[command](...words)) ?? "ok"));
  } catch (error) {
    if (!(error instanceof RinglockError)) throw error;
    console.error(error.message);
    console.log(`error ${error.code}`);
  }
}
