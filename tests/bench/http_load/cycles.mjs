// Measures lock cycles with new names: cycles.mjs ringlock|redlock TASKS CLIENTS SECONDS URL...
import { readFileSync } from "node:fs";
import { performance } from "node:perf_hooks";
import Redis from "ioredis";
import Redlock from "redlock";
import { Client } from "ringlock";

const [system, tasks, count, seconds, ...urls] = process.argv.slice(2);

const folder = process.env.LOAD_CERTIFICATES;
const read = (name) => readFileSync(`${folder}/${name}`, "utf8");
const tls = folder
  ? { ca: read("authority.pem"), cert: read("client.pem"), key: read("client.key") }
  : undefined;

const clients = Array.from({ length: Number(count) }, (_, i) => {
  if (system === "ringlock") {
    const client = new Client({ servers: [urls[i % urls.length]], tls });
    return (name) => client.withLock(name, () => {});
  }
  const redlock = new Redlock(urls.map((url) => new Redis(url, { tls })));
  return async (name) => (await redlock.lock(name, 10_000)).unlock();
});

let serial = 0;

async function cycles(lengthMs) {
  const times = [];
  const end = performance.now() + lengthMs;
  await Promise.all(
    Array.from({ length: Number(tasks) }, async (_, i) => {
      const cycle = clients[i % clients.length];
      for (let start; (start = performance.now()) < end; times.push(performance.now() - start)) {
        await cycle(`${process.pid}-${serial++}`);
      }
    }),
  );
  return times;
}

// With batches, the HTTP code runs so rarely that the compiler needs seconds to optimise it.
await cycles(tasks > 1 ? 10_000 : 3000);
const start = performance.now();
const times = await cycles(seconds * 1000);
const rate = (times.length * 1000) / (performance.now() - start);
const median = times.sort((a, b) => a - b)[times.length >> 1];
console.log(`cycles_per_second=${rate} cycle_p50_us=${median * 1000}`);
process.exit();
