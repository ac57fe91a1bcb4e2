// This program writes a report under a lock. It needs RINGLOCK_URL and RINGLOCK_TOKEN.
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "ringlock";

const client = new Client();

await client.withLock("report", async ({ token, signal }) => {
  await sleep(100, undefined, { signal }); // The work goes here.
  console.log(`wrote the report with token ${token}`);
});
