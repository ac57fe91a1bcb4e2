// This program drives the Node.js client. tests/http/client_drivers.py describes the commands.
import { once } from "node:events";
import { open, readFileSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Client, RinglockError, StandIn } from "ringlock";

const standIn = new StandIn();
const slots = new Map([["0", {}]]);
let present = slots.get("0");
let lastMessage;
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

function adopt(slot, granted) {
  slot.lock = granted;
  slot.release = slot.lock.release;
  return slot.lock.token;
}

function enterBlock(slot, name, options) {
  return new Promise((entered, refused) => {
    const block = slot.client.withLock(
      name,
      (held) =>
        new Promise((leave) => {
          slot.release = () => {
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

const commandsOf = (slot) => ({
  use(name) {
    slots.set(name, (present = slots.get(name) ?? {}));
  },
  background: (...words) => void (slot.result = answer(slot, words)),
  result: () => slot.result,
  message: () => lastMessage.replaceAll("\n", " "),
  "max-hold": (time) => void (slot.maxHoldMs = time === "-" ? undefined : Number(time)),
  lose: (name) => standIn.lose(name),
  async holders(name) {
    const holders = (await slot.client.holders(name)).sort((a, b) => Number(a.token - b.token));
    const describe = ({ token, shared, label }) =>
      `${token} ${shared ? "shared" : "exclusive"} ${label}`;
    return holders.map(describe).join(";") || "none";
  },
  connect(urls, token, lockspace, folder) {
    const credentials = token === "certificate" ? { tls: tlsIn(folder) } : { token };
    const { DRIVER_LEASE_MS, DRIVER_LABEL } = process.env;
    const options = {
      lockspace,
      leaseMs: DRIVER_LEASE_MS ? Number(DRIVER_LEASE_MS) : undefined,
      label: DRIVER_LABEL,
      onEvent,
    };
    if (urls === "stand-in") slot.client = standIn.client(options);
    else if (urls === "-") slot.client = new Client(options);
    else slot.client = new Client({ ...options, ...credentials, servers: urls.split(",") });
  },
  async take(kind, name, wait, argument) {
    const { maxHoldMs } = slot;
    if (kind === "once") {
      const granted = await slot.client.lockOnce(name, Number(argument), { maxHoldMs });
      return granted ? adopt(slot, granted) : "skipped";
    }
    const waitMs = parseWait(wait);
    if (kind === "leader")
      return adopt(slot, await slot.client.campaign(name, argument, { waitMs, maxHoldMs }));
    if (kind === "all") {
      const [names, shared] = [name.split(","), argument === "shared"];
      adopt(slot, await slot.client.lockAll(names, { waitMs, maxHoldMs, shared }));
      return names.map((each) => slot.lock.tokens.get(each));
    }
    slot.lock = await enterBlock(slot, name, {
      waitMs,
      maxHoldMs,
      shared: kind === "shared",
      notify: kind === "notify",
      slots: kind === "semaphore" ? Number(argument) : undefined,
    });
    return slot.lock.token;
  },
  async within(time, name) {
    const signal = AbortSignal.timeout(Number(time));
    try {
      return adopt(slot, await slot.client.lock(name, { signal }));
    } catch (error) {
      if (error !== signal.reason) throw error;
      return "error cancelled";
    }
  },
  async barrier(name, parties, value, wait) {
    const options = { value, waitMs: parseWait(wait) };
    const { index, values } = await slot.client.barrier(name, Number(parties), options);
    return `${index} ${values}`;
  },
  async many(prefix, count, wait = "forever") {
    const calls = Array.from({ length: Number(count) }, (_, i) =>
      slot.client.lock(prefix + i, { waitMs: parseWait(wait) }),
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
    const { code, reason, cause } = slot.lock.signal.reason ?? {};
    return code === "lost" ? `${reason} ${cause?.message}` : "none";
  },
  events: () => [...events].sort(),
  token: (token) => slot.client.setToken(token),
  tls: (folder) => slot.client.setTls(tlsIn(folder)),
  begin(kind, name) {
    const calls = {
      exclusive: () => slot.client.lock(name),
      leader: () => slot.client.campaign(name, "me"),
      once: () => slot.client.lockOnce(name, 3_600_000),
      barrier: () => slot.client.barrier(name, 100),
      async watch() {
        for await (const leader of slot.client.watchLeader(name)) void leader;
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
    slot.client
      .shutdown({ signal: AbortSignal.timeout(Number(time)) })
      .catch(() => "error timeout"),
  // Opening a pipe without a writer blocks a thread of libuv's pool.
  "occupy-pool"(pipe) {
    for (let i = 0; i < 4; i++) open(pipe, () => {});
  },
  "has-thread": () => thread?.threadId > 0,
  "kill-thread": async () => void (await thread.terminate()),
  cancel: (name) =>
    slot.client
      .lock(name, { signal: AbortSignal.timeout(200) })
      .catch((error) => error.name === "TimeoutError"),
  valid: () => Math.floor(slot.lock.validForMs()),
  loss: () => aborted(slot.lock.signal),
  wanted: () => aborted(slot.lock.wanted),
  release: () => slot.release(),
  once: async (name, time) => (await slot.client.once(name, Number(time), () => 7)).value === 7,
  async generators(name) {
    const plain = function* () {
      yield;
    };
    const asynchronous = async function* () {
      yield;
    };
    const works = [plain, asynchronous, () => plain(), async () => asynchronous()];
    const calls = works.flatMap((work, index) => [
      slot.client.withLock(name, work),
      slot.client.once(name + index, 1, work),
    ]);
    return (await Promise.allSettled(calls)).map((result) => result.reason?.code);
  },
  leader: async (name) => describe(await slot.client.leader(name)),
  async watch(name) {
    for await (const leader of slot.client.watchLeader(name)) {
      console.log(describe(leader));
      if (leader?.value === "last") break;
    }
  },
  increment(file) {
    slot.lock.signal.throwIfAborted();
    const next = Number(readFileSync(file)) + 1;
    writeFileSync(file, String(next));
    return next;
  },
});

async function answer(slot, [command, ...words]) {
  try {
    return String((await commandsOf(slot)[command](...words)) ?? "ok");
  } catch (error) {
    if (!(error instanceof RinglockError)) throw error;
    console.error((lastMessage = error.message));
    return `error ${error.code}`;
  }
}

for await (const line of createInterface({ input: process.stdin }))
  console.log(await answer(present, line.split(" ").map(decodeURIComponent)));
