// A diagram of a cluster. Nodes that can reach each other are drawn on the same ring.
//
// networkPicture({ nodes, sides, locks }) returns an <svg>. To update the diagram, replace the element.
//   nodes: [{ id, name, state, votes }]     id: number or string; the others are optional.
//                                           state: "up" (default), "paused" or "down"; votes: shown unless it is 1
//   sides: [{ nodes: [id, ...], quorate, name }]   connected nodes; quorate: a majority, which can grant locks;
//                                           name: a short label.
//                                           Unlisted nodes are drawn alone. Without `sides`, all nodes are connected.
//   locks: [{ name, holders: [{ node }], waiters: [{ node }] }]   as in locks.js
// A lock with incompatible holders has `conflict: true` and is drawn in red.

import { drawn, shortened } from "./dom.js";

const NODE_RADIUS = 21;
const SPACE = 74; // Between the middles of neighbours on a ring.
const NAMED_SPACE = 118; // The same where nodes have names.
const NAME_LENGTH = 16;
const MARGIN = 37;
const NAME_HEIGHT = 15;
const SIDE_HEIGHT = 20;
const SIDE_WIDTH = 150; // With a name.

export function networkPicture({ nodes, sides, locks = [] }) {
  const known = new Map(nodes.map((node) => [node.id, node]));
  const named = new Set((sides ?? []).flatMap((side) => side.nodes));
  const rings = [...(sides ?? [{ nodes: [...known.keys()], quorate: true }])];
  if (sides) rings.push(...nodes.filter((node) => !named.has(node.id)).map((node) => ({ nodes: [node.id] })));

  const marks = marksOf(locks);
  const hasNames = nodes.some((node) => captionOf(node));
  const space = hasNames ? NAMED_SPACE : SPACE;
  const sized = rings.map((ring) => ({ ...ring, radius: radiusOf(ring.nodes.length, space) }));
  const middle = Math.max(...sized.map((ring) => ring.radius)) + MARGIN;
  const height = 2 * middle + (hasNames ? NAME_HEIGHT : 0) + (rings.some((ring) => ring.name) ? SIDE_HEIGHT : 0);
  const parts = [];
  let left = 0;
  sized.forEach((ring, at) => {
    if (at > 0) parts.push(gap(left, height));
    const width = Math.max(2 * ring.radius + (hasNames ? NAMED_SPACE : 2 * MARGIN), ring.name ? SIDE_WIDTH : 0);
    parts.push(ringPart(ring, left + width / 2, middle, known, marks));
    if (ring.name) {
      parts.push(drawn("text", { class: "side", "text-anchor": "middle", x: left + width / 2, y: height - 6 }, ring.name));
    }
    left += width;
  });
  return drawn("svg", { class: "network", viewBox: `0 0 ${left} ${height}`, role: "img", "aria-label": inWords(rings, locks),
    width: left, height }, parts);
}

function radiusOf(count, space) {
  return count < 2 ? 0 : space / 2 / Math.sin(Math.PI / count);
}

function captionOf({ id, name, votes }) {
  const counted = votes === undefined || votes === 1 ? "" : `${votes} votes`;
  const own = name && name !== String(id) ? shortened(name, NAME_LENGTH - counted.length) : "";
  return [own, counted].filter(Boolean).join(", ");
}

// What each node has: "conflict", "holds" or "waits".
function marksOf(locks) {
  const marks = new Map();
  for (const lock of locks) {
    for (const { node } of lock.waiters ?? []) if (!marks.has(node)) marks.set(node, "waits");
    for (const { node } of lock.holders) {
      if (marks.get(node) !== "conflict") marks.set(node, lock.conflict ? "conflict" : "holds");
    }
  }
  return marks;
}

function ringPart(ring, x, y, known, marks) {
  const count = ring.nodes.length;
  const first = count === 2 ? -Math.PI / 2 : -Math.PI / 2 - (count % 2 ? 0 : Math.PI / count);
  return drawn("g", { class: ring.quorate ? "ring quorate" : "ring" },
    count > 1 && drawn("circle", { class: "circle", cx: x, cy: y, r: ring.radius }),
    ring.nodes.map((id, at) => {
      const angle = first + (2 * Math.PI * at) / count;
      const place = [x + ring.radius * Math.cos(angle), y + ring.radius * Math.sin(angle)];
      return nodePart(known.get(id) ?? { id }, ...place, marks.get(id));
    }));
}

function nodePart(node, x, y, mark) {
  const state = node.state ?? "up";
  const caption = captionOf(node);
  return drawn("g", { class: `node ${state} ${mark ?? ""}`, transform: `translate(${x.toFixed(1)} ${y.toFixed(1)})` },
    drawn("title", {}, [`node ${node.id}`, node.name, state === "up" ? "" : state, mark ?? "",
      node.votes === undefined ? "" : `votes: ${node.votes}`].filter(Boolean).join(", ")),
    drawn("circle", { r: NODE_RADIUS }),
    drawn("text", { class: "id", "text-anchor": "middle", dy: "0.35em" }, shortened(String(node.id), 4)),
    state === "down" && drawn("path", { class: "cross", d: "M-13 13 L13 -13" }),
    mark && badge(mark),
    caption && drawn("text", { class: "name", "text-anchor": "middle", y: NODE_RADIUS + 14 }, caption));
}

// A padlock for who holds, a clock for who waits: never the colour alone.
function badge(mark) {
  const sign = mark === "waits"
    ? drawn("path", { class: "sign", d: "M0 -4.5 V0 L3 2.5" })
    : [drawn("rect", { class: "body", x: -4.5, y: -1.5, width: 9, height: 7, rx: 1.5 }),
      drawn("path", { class: "sign", d: "M-2.8 -1.5 V-3.5 A2.8 2.8 0 0 1 2.8 -3.5 V-1.5" })];
  return drawn("g", { class: "badge", transform: "translate(15 -15)" }, drawn("circle", { r: 10.5 }), sign);
}

function gap(x, height) {
  return drawn("line", { class: "gap", x1: x, x2: x, y1: 8, y2: height - 8 });
}

function inWords(rings, locks) {
  const together = rings.map((ring) => `nodes ${ring.nodes.join(", ")}`).join("; cut off from ");
  const held = locks.map(({ name, holders }) =>
    `${name} is held by ${holders.map(({ node }) => `node ${node}`).join(" and ") || "no program"}`);
  return [together, ...held].join(". ");
}
