// node_test.py runs these scenarios by name. Each must end without any output, and by itself.
import assert from "node:assert/strict";
import { getEventListeners, once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { setImmediate } from "node:timers";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import { Client, RinglockError, StandIn } from "ringlock";

const DAY_MS = 24 * 60 * 60 * 1000;

const [scenario, json] = process.argv.slice(2);
const { computeMs, inMemory, ...options } = JSON.parse(json);
const standIn = new StandIn();
const client = inMemory ? standIn.client(options) : new Client(options);

const compute = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, computeMs);
const times = (count, call) => Promise.all(Array.from({ length: count }, (_, i) => call(i)));
const releaseAll = (locks) => Promise.all(locks.map((lock) => lock.release()));
const [ca, cert, key, pfx] = ["ca.pem", "client.pem", "client.key", "client.p12"].map(
  (file) => () => readFileSync(file),
);

async function outlive(lock) {
  await sleep(lock.validForMs() + 100);
  assert(lock.validForMs() > 0, "the lock outlives its deadline");
}

const scenarios = {
  async withoutThreads() {
    const warnings = [];
    process.on("warning", ({ message }) => message.includes("Ringlock") && warnings.push(message));
    await client.withLock("a", outlive);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0], /the event loop renews/);
  },

  async removedOption() {
    const expected = { code: "invalid", message: /streams.*remove it.*leaseMs/ };
    for (const streams of [true, false]) {
      assert.throws(() => new Client({ streams }), expected);
      assert.throws(() => standIn.client({ streams }), expected);
    }
  },

  async computeAfterFirstGrant() {
    const lock = await client.lock("a");
    compute();
    assert(lock.validForMs() > 0);
    await assert.rejects(client.lock("a", { waitMs: 0 }), { code: "busy" });
    await lock.release();
  },

  async computingJobs() {
    const job = ({ signal }) => {
      signal.throwIfAborted();
      compute();
    };
    const ran = () => times(3, async (i) => (await client.once(`job${i}`, DAY_MS, job)).ran);
    assert.deepEqual(await ran(), [true, true, true]);
    assert.deepEqual(await ran(), [false, false, false]);
  },

  async computeDuringRequests() {
    const lock = client.lock("a", { waitMs: 1 });
    compute();
    const released = (await lock).release();
    setImmediate(compute);
    await released;
  },

  async tlsOptions() {
    let threads = 0;
    process.on("worker", () => threads++);
    const pem = { ca: ca(), cert: cert(), key: key() };
    const variants = [
      pem,
      { ca: [`${ca()}`], cert: [`${cert()}`], key: [{ pem: key() }], minVersion: "TLSv1.3" },
      { ca: ca(), pfx: pfx(), passphrase: "secret" },
      { ca: ca(), pfx: [{ buf: pfx(), passphrase: "secret" }], maxVersion: "TLSv1.2" },
      { cert: cert(), key: key(), rejectUnauthorized: false },
      { cert: cert(), key: key() },
    ];
    tls.setDefaultCACertificates([ca()]);
    const take = (tls) => new Client({ ...options, tls, token: "" }).lock("a", { shared: true });
    const locks = await Promise.all(variants.map(take));
    compute();
    locks.forEach((lock, i) => assert(lock.validForMs() > 0, `variant ${i} is renewed`));
    await releaseAll(locks);
    assert.equal(threads, 1);
  },

  async tlsOptionsForTheEventLoop() {
    const pem = { ca: ca(), cert: cert(), key: key() };
    const withContext = { secureContext: tls.createSecureContext(pem) };
    const withFunction = { ...pem, servername: "another.invalid", checkServerIdentity() {} };
    const clients = [withContext, withFunction, pem].map(
      (tls) => new Client({ ...options, tls, token: "" }),
    );
    const locks = await Promise.all(clients.map((each) => each.lock("a", { shared: true })));
    clients[2].setTls(withContext);
    await Promise.all(locks.map(outlive));

    clients[0].setTls(pem);
    compute();
    assert(locks[0].validForMs() > 0, "the thread has taken over");
    for (const { signal } of locks.slice(1)) assert.equal(signal.reason.reason, "paused");
    await Promise.allSettled(locks.map((lock) => lock.release()));
  },

  async badCertificate() {
    const lock = (tls) => new Client({ ...options, tls, outageTimeoutMs: DAY_MS }).lock("a");
    await assert.rejects(lock(), { code: "unavailable", message: /certificate/ });
    await assert.rejects(lock({ pfx: pfx(), passphrase: "wrong" }), { code: "invalid" });
  },

  async burst() {
    const sockets = [];
    const { connect } = tls;
    tls.connect = (...all) => sockets[sockets.push(connect(...all)) - 1];
    const secure = new Client({ ...options, tls: { ca: ca() } });
    // JSON doubles the length of these names, so the limit on bytes cuts the batches.
    const locks = await times(1500, (i) => secure.lock(`${i}`.padEnd(i < 200 ? 255 : 0, '"')));
    assert(locks.every((lock) => lock.validForMs() > 0));
    assert.equal(sockets.filter((socket) => !socket.destroyed).length, 1);
    await releaseAll(locks);
  },

  async sharedSignal() {
    const held = await client.lock("a", { notify: true });
    const controller = new globalThis.AbortController();
    const { signal } = controller;
    await times(20, (i) => client.withLock(`b${i}`, () => {}, { signal }));
    assert.equal(getEventListeners(signal, "abort").length, 0);
    assert(!held.wanted.aborted);
    const wait = () => client.lock("a", { signal, waitMs: 30 * DAY_MS });
    const cancelled = () => assert.rejects(wait(), (error) => error === signal.reason);
    const waits = times(20, cancelled);
    await once(held.wanted, "abort");
    assert(!held.signal.aborted);
    controller.abort();
    await Promise.all([waits, cancelled(), held.release()]);
    await client.withLock("a", () => {});
  },

  async ranges() {
    const wrong = [
      ...["", "\ud800", "a\n", "x".repeat(40_000), 7].map((name) => client.lock(name)),
      ...[0, NaN, 1.5, 65_536].map((slots) => client.lock("a", { slots })),
      ...[-1, NaN, "5"].map((waitMs) => client.lock("a", { waitMs })),
      ...[-1, NaN, 7 * DAY_MS].map((ms) => client.lockOnce("a", ms)),
      ...["", "x".repeat(65)].map((value) => client.campaign("a", value)),
      client.lock("a", { slots: 2, shared: true }),
      client.barrier("a", 0),
    ];
    const refused = wrong.map((call) => assert.rejects(call, { code: "invalid" }));
    await Promise.all([...refused, client.withLock("b", () => {})]);
    assert((await client.once("a", 0, () => {})).ran);
    await (await client.lockOnce("a", DAY_MS)).release();
    assert.equal(await client.lockOnce("a", 0), null);
    const passage = await client.barrier("a", 1, { value: "v", waitMs: 30 * DAY_MS });
    assert.deepEqual(passage, { index: 0, values: ["v"] });
  },

  async dispose() {
    const lock = await client.lock("a");
    lock.signal.addEventListener("abort", lock.release);
    await lock[Symbol.asyncDispose]();
    assert(lock.signal.aborted);
    await new Client(options).withLock("a", () => {}, { waitMs: 0 });
  },

  async watchAndBarrier() {
    const stop = new AbortController();
    const leaders = client.watchLeader("e", stop);
    const next = async () => (await leaders.next()).value;
    assert.equal(await next(), null);
    const lock = await client.campaign("e", "me");
    assert.deepEqual(await next(), { value: "me", token: lock.token });
    await lock.release();
    assert.equal(await next(), null);

    // The second arrival to reach the barrier names another number than the first.
    const arrivals = [3, 4].map((parties) => client.barrier("b", parties, stop).catch((e) => e));
    assert.equal((await Promise.race(arrivals)).code, "conflict");
    const pending = next();
    stop.abort();
    await assert.rejects(pending, { name: "AbortError" });
    assert((await Promise.all(arrivals)).includes(stop.signal.reason));
  },

  async severalNames() {
    for (const names of ["ab", [], undefined, ["a", 7]])
      await assert.rejects(client.lockAll(names), { code: "invalid" });
    const taken = await client.lock("b", { notify: true });
    const cancelled = client.lockAll(["b", "a"], { signal: taken.wanted });
    await assert.rejects(cancelled, { code: "wanted" });
    await taken.release();
    const work = async ({ tokens }) => {
      const [{ token, shared, since, caller }] = await client.holders("a");
      assert.deepEqual(
        [token, shared, caller],
        [tokens.get("a"), false, inMemory ? undefined : "alice"],
      );
      assert(Math.abs(Date.now() - since) < DAY_MS);
    };
    await client.withLocks(new Set(["b", "a"]), work, { waitMs: 0, maxHoldMs: Infinity });
    const hang = ({ signal }) => once(signal, "abort");
    await assert.rejects(client.withLocks(["a", "b"], hang, { maxHoldMs: 200 }), {
      reason: "max_hold",
    });
  },

  async standInFailures() {
    const other = standIn.client({ lockspace: "other" });
    const [held, leader] = [await other.lockAll(["a", "b"]), await other.campaign("e", "me")];
    const waiting = other.lock("b");
    assert.deepEqual([standIn.lose("a"), standIn.lose("a", "other")], [false, true]);
    assert.deepEqual([held.signal.reason.reason, leader.signal.aborted], ["revoked", true]);
    assert((await waiting).token > held.tokens.get("b"));
    const arrivals = [client, standIn.client()].map((each) =>
      each.barrier("b", 3).catch((e) => e.code),
    );
    await client.shutdown();
    assert.deepEqual(await Promise.all(arrivals), ["closed", "broken"]);
  },

  async commonJs() {
    const required = createRequire(import.meta.url)("ringlock");
    const lock = await new required.Client(options).lock("a");
    await assert.rejects(client.lock("a", { waitMs: 0 }), required.RinglockError);
    assert(!(new Error() instanceof RinglockError));
    await lock.release();
  },
};

await scenarios[scenario]();
