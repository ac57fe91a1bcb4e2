// A list of locks with their holders, grant times, fencing tokens and waiters.
//
// lockList(locks) returns a <ul>. To update the list, replace the element.
//   locks: [{ name, conflict, holders: [{ node, program, since, token }], waiters: [{ node, program }] }]
//   since: seconds on the page's clock. Alternatively, `held` gives the duration as text.
//   A holder can also have `lease` and `range`, as text, and `revoked` and `retained`. A waiter can have `range`.
//   Both can have `machine`, a text that replaces "node N".
//   A lock can have a `note`, which follows its holders or replaces the word "free".
//   token: a string, because JavaScript rounds large numbers, or null if there is no token.
//   conflict: true if two holders have incompatible modes. Only `name` and `holders` are required.

import { element, inSeconds } from "./dom.js";

export function lockList(locks) {
  return element("ul", { class: "locks" }, locks.map((lock) =>
    element("li", { class: lock.conflict ? "conflict" : null }, lockParts(lock))));
}

// The same of one lock: its name, its holders, and who waits.
export function lockParts(lock) {
  const waiters = lock.waiters ?? [];
  return [
    element("b", {}, lock.name),
    element("span", { class: "holders" }, lock.holders.length === 0 && !lock.note && "free",
      lock.holders.map((holder) => element("span", { class: "holder" }, `${place(holder)}`,
        holder.token && element("small", {}, `token ${holder.token}`),
        holder.since !== undefined && element("small", {}, `since ${inSeconds(holder.since)}`),
        holder.held && element("small", {}, holder.held),
        holder.lease && element("small", {}, `lease ${holder.lease}`),
        holder.revoked && element("small", { class: "bad" }, "revoked"),
        holder.retained && element("small", { class: "bad" }, "retained"))),
      lock.note),
    element("span", { class: "waiter" }, waiters.length > 0 && waiting(waiters)),
  ];
}

const WAITERS_MAX = 3;

function waiting(waiters) {
  const more = waiters.length > WAITERS_MAX ? ` and ${waiters.length - WAITERS_MAX} more` : "";
  return `${waiters.slice(0, WAITERS_MAX).map(place).join(", ")}${more} ${waiters.length === 1 ? "is waiting" : "are waiting"}`;
}

function place({ node, machine = `node ${node}`, program, range }) {
  return `${program ? `${program} on ` : ""}${machine}${range ? ` (range ${range})` : ""}`;
}
