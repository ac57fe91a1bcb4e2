// This program drives the Node.js client. tests/http/client_drivers.py describes the commands.
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Client, RinglockError } from "ringlock";

let client;
let lock;
let release;

const describe = (leader) => (leader ? `${leader.token} ${leader.value}` : "none");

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
    const read = (file) => readFileSync(`${folder}/${file}`);
    const credentials =
      token === "certificate"
        ? { tls: { ca: read("ca.pem"), cert: read("client.pem"), key: read("client.key") } }
        : { token };
    client = new Client({ servers: urls.split(","), lockspace, ...credentials });
  },
  async take(kind, name, wait, argument) {
    const waitMs = wait === "forever" ? undefined : Number(wait);
    if (kind === "leader") {
      lock = await client.campaign(name, argument, { waitMs });
      release = lock.release;
    } else {
      lock = await enterBlock(name, {
        waitMs,
        shared: kind === "shared",
        slots: kind === "semaphore" ? Number(argument) : undefined,
      });
    }
    return lock.token;
  },
  cancel: (name) =>
    client
      .lock(name, { signal: AbortSignal.timeout(200) })
      .catch((error) => error.name === "TimeoutError"),
  valid: () => Math.floor(lock.validForMs()),
  async loss() {
    const { signal } = lock;
    if (!signal.aborted) await once(signal, "abort");
  },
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
