// Measures lock cycles: cycles.mjs ringlock|redlock known|fresh CLIENTS SECONDS ADDRESS...
import { performance } from "node:perf_hooks";
import Redis from "ioredis";
import Redlock from "redlock";
import { Client } from "ringlock";

const [system, names, count, seconds, ...addresses] = process.argv.slice(2);

const clients = Array.from({ length: Number(count) }, (_, i) => {
  if (system === "ringlock") {
    const client = new Client({ servers: [addresses[i % addresses.length]] });
    return (name) => client.withLock(name, () => {});
  }
  const redlock = new Redlock(addresses.map((address) => new Redis(address)));
  return async (name) => (await redlock.lock(name, 10_000)).unlock();
});

let serial = 0;

async function cycles(lengthMs) {
  const times = [];
  const end = performance.now() + lengthMs;
  await Promise.all(
    clients.map(async (cycle, i) => {
      for (let start; (start = performance.now()) < end; times.push(performance.now() - start)) {
        await cycle(`${process.pid}-${names === "fresh" ? serial++ : i}`);
      }
    }),
  );
  return times;
}

await cycles(1500);
const start = performance.now();
const times = await cycles(seconds * 1000);
const rate = (times.length * 1000) / (performance.now() - start);
const median = times.sort((a, b) => a - b)[times.length >> 1];
console.log(`cycles_per_second=${rate} cycle_p50_us=${median * 1000}`);
process.exit();
