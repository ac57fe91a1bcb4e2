// The paged lock table of the live page, with the holders and waiters of each lock. Expanding a row shows why each request is
// waiting.
//
// const table = new LockTable(); table.element; await table.refresh();

import { element } from "./dom.js";
import { lockParts } from "./locks.js";
import { ago, ask, count, idAndName, leaseInWords, timeLeft } from "./live_words.js";

const ON_A_PAGE = 50;
const HOLDERS_EXPLAINED = 1000;
const TYPING = 200; // Milliseconds without a key until it asks.

export class LockTable {
  constructor() {
    this.coldStart = null; // The owner sets this to the `cold_start` of the status.
    this.offset = 0;
    this.rows = new Map(); // By lockspace and name.
    this.search = element("input", { type: "search", placeholder: "Search for a lock, program or node", "aria-label": "Search",
      oninput: () => this.searchSoon() });
    this.sort = element("select", { "aria-label": "Sort order", onchange: () => this.turn(0) },
      element("option", { value: "name" }, "by name"), element("option", { value: "held" }, "held longest first"),
      element("option", { value: "waiting" }, "most waiters first"));
    this.summary = element("p", { class: "note", "aria-live": "polite" });
    this.list = element("ul", { class: "lock-table" });
    this.before = element("button", { type: "button", onclick: () => this.turn(this.offset - ON_A_PAGE) }, "Previous");
    this.after = element("button", { type: "button", onclick: () => this.turn(this.offset + ON_A_PAGE) }, "Next");
    this.element = element("div", {}, element("div", { class: "controls" }, this.search, this.sort, this.summary), this.list,
      element("div", { class: "buttons pages" }, this.before, this.after));
    document.addEventListener("keydown", (event) => this.shortcut(event));
  }

  // "/" goes to the search, as on many pages.
  shortcut(event) {
    if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target.matches("input, select")) return;
    event.preventDefault();
    this.search.focus();
  }

  searchSoon() {
    clearTimeout(this.typing);
    this.typing = setTimeout(() => this.turn(0), TYPING);
  }

  turn(offset) {
    this.offset = Math.max(0, offset);
    this.refresh().catch(() => {}); // The page says so with its next answer.
  }

  async refresh() {
    const wanted = { search: this.search.value, sort: this.sort.value, offset: this.offset, limit: ON_A_PAGE };
    this.asked = wanted;
    const answer = await ask("locks", wanted);
    if (this.asked !== wanted) return; // Somebody has typed on.
    if (answer.offset >= answer.found && answer.found > 0) {
      this.offset = 0; // There are fewer by now.
      return;
    }
    this.show(answer);
  }

  show({ locks, total, found, offset, stale }) {
    const rows = new Map();
    for (const lock of locks) {
      const key = JSON.stringify([lock.lockspace, lock.name]);
      const row = this.rows.get(key) ?? new LockRow(lock);
      row.show(lock);
      rows.set(key, row);
    }
    const elements = [...rows.values()].map((row) => row.element);
    if (elements.some((one, at) => this.list.children[at] !== one) || this.list.children.length !== elements.length) {
      this.list.replaceChildren(...elements);
    }
    this.rows = rows;
    this.summary.textContent = this.coldStart ? coldStartInWords(this.coldStart)
      : summaryOf({ shown: locks.length, total, found, offset, stale });
    this.before.disabled = offset === 0;
    this.after.disabled = offset + locks.length >= found;
    this.before.parentElement.hidden = found <= ON_A_PAGE;
  }
}

function coldStartInWords({ ends_in_seconds: seconds }) {
  return `Earlier holders are unknown after the cold start. Locks are granted again in ${timeLeft(seconds)}.`;
}

function summaryOf({ shown, total, found, offset, stale }) {
  const old = stale ? " This node has no quorum, so the list may be out of date." : "";
  if (total === 0) return `No locks are in use.${old}`;
  if (found === 0) return `No locks match the search (${count(total)} in total).${old}`;
  const range = shown < found ? `${count(offset + 1)} to ${count(offset + shown)} of ` : "";
  return `${range}${count(found)} ${found === 1 ? "lock" : "locks"}${found < total ? ` (${count(total)} in total)` : ""}.${old}`;
}

class LockRow {
  constructor({ lockspace, name }) {
    this.asked = { lockspace, name };
    this.summary = element("summary");
    this.reasons = element("ul", { class: "reasons" });
    this.details = element("details", { ontoggle: () => this.explain() }, this.summary, this.reasons);
    this.element = element("li", {}, this.details);
  }

  show(lock) {
    const text = JSON.stringify(shownLock(lock));
    if (text !== this.shown) {
      this.shown = text;
      this.summary.replaceChildren(...lockParts(shownLock(lock)));
    }
    this.explain();
  }

  async explain() {
    if (!this.details.open) return;
    try {
      const { why, holders, failures = [] } = await ask("lock", this.asked);
      const lines = [...holders.slice(0, HOLDERS_EXPLAINED).map(holderInWords), ...why.waits.map(({ sentence }) => sentence),
        ...failures.map(({ explanation }) => explanation)];
      this.reasons.replaceChildren(...lines.map((line) => element("li", {}, line)));
    } catch {
      // The page says that nobody answers.
    }
  }
}

// An HTTP client does not run on the node that serves it. Only a session has an address.
function machineOf({ node, node_name: name, agent, agent_instance: instance, caller, address }) {
  if (caller) return `HTTP client ${caller}${address ? ` (${address})` : ""}`;
  if (agent) return `agent ${agent}${instance ? `/${instance}` : ""}`;
  return node ? `node ${idAndName(node, name)}` : "an unknown machine";
}

// The command of a remote program begins with the name of its agent or caller.
function programOf({ command, agent, caller }) {
  return agent || caller ? command.split(": ").slice(1).join(": ") : command;
}

function userOf({ user, unverified_user: guess, uid }) {
  if (user) return `, user ${user}`;
  return guess ? `, UID ${uid}, which is ${guess} on the machine that serves this page` : "";
}

// The process id is 0 if the daemon cannot see the process.
function personOf(lock) {
  return `${programOf(lock) || "A program"} on ${machineOf(lock)}${lock.pid ? ` (process ${lock.pid}${userOf(lock)})` : ""}`;
}

function rangeOf({ range }) {
  return range && `${range.start}:${range.end ?? ""}`;
}

function isMinimumHold({ command, flags }) {
  return command === "minimum hold" && flags.includes("HEADQUE");
}

// Returns a word and a sentence that say why the holder no longer works normally, or an empty list.
function troubleOf(holder) {
  if (holder.failure) return ["retained"];
  if (holder.revoked) return ["revoked", "It has been revoked, and loses the lock when its lease expires."];
  if (holder.orphan) return ["orphan", "Its process has exited, and the lock remains until it is adopted or dropped."];
  if (holder.orphaned) return ["unreachable", "It is unreachable."];
  if (holder.address && "ends_in_seconds" in holder) return ["not renewing", "It has stopped renewing its session."];
  return [];
}

// The time is unknown without a quorum, and for a revoked program that is still connected.
function endOf(holder) {
  if (!("ends_in_seconds" in holder)) return null;
  return `${isMinimumHold(holder) ? "ends" : "lease expires"} in ${timeLeft(holder.ends_in_seconds)}`;
}

function holderInWords(holder) {
  const what = `${holder.range ? `the range ${rangeOf(holder)}` : "it"} for ${ago(holder.age_seconds)}`;
  const end = endOf(holder);
  if (holder.failure) return `Failure ${holder.failure} has retained ${what}.`;
  if (isMinimumHold(holder)) return `A minimum hold has kept ${what}, with token ${holder.token}.${end ? ` It ${end}.` : ""}`;
  const lease = holder.lease_seconds ? ` and a lease of ${leaseInWords(holder.lease_seconds)}` : "";
  return [`${personOf(holder)} has held ${what}, with token ${holder.token}${lease}.`, troubleOf(holder)[1], end && `Its ${end}.`]
    .filter(Boolean).join(" ");
}

// As locks.js has it.
function shownLock({ lockspace, name, holders, waiters, failures = [], holders_omitted: omitted }) {
  const closed = failures.some(({ cause }) => cause === "cold_start");
  const modes = (lock) => (lock.mode === "EX" ? "" : ` ${lock.mode}`);
  return {
    name: lockspace === "default" ? name : `${lockspace} / ${name}`,
    holders: holders.map((holder) => ({ machine: machineOf(holder), program: `${programOf(holder)}${modes(holder)}`, token: holder.token,
      held: `for ${ago(holder.age_seconds)}`, lease: holder.lease_seconds && leaseInWords(holder.lease_seconds),
      trouble: troubleOf(holder)[0], ends: endOf(holder), range: rangeOf(holder) })),
    waiters: waiters.map((waiter) => ({ machine: machineOf(waiter), program: programOf(waiter), range: rangeOf(waiter) })),
    note: omitted ? `and ${count(omitted)} more` : closed && "closed after a cold start",
  };
}
