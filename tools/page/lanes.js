// Paints the lanes of a timeline on a canvas. Each node has a lane that shows its programs' locks as bars, its side of any
// partition, and its downtime. The module is independent of the surrounding page.
//
// const lanes = new Lanes(data)                       as in timeline.js
// lanes.height, lanes.lanes[i].top, .height, .node    in pixels
// lanes.paint(context, { x(seconds), width }, { colours, follow, selected })
// lanes.barAt(x, y, scale, reach)                     the bar at that point, or at most `reach` pixels away
// coloursOf(element, context)                         the style sheet's colours, for `paint`
// lanes.next(bar, step, wanted), lanes.beside(bar, step, wanted)   the neighbour in its lane, and in another one

const ROW = 13;
const BAR = 10;
const ROWS_LEAST = 2;
const ROWS_MAX = 6; // Of one node. What it has more at the same time shares the last one.
const PADDING = 7;
const GAP = 2; // Between lanes.
const NAME_FONT = "10px system-ui, sans-serif";
const NAME_LEAST = 16;
const CONFLICT_LEAST = 3; // So wide at least, in pixels.

export class Lanes {
  constructor({ nodes, bars, splits = [], states = [], overlaps = [] }) {
    this.splits = splits;
    this.states = states;
    this.places = new Map(); // Of each bar: its lane, its place in it, and where it is painted.
    const rows = new Map(nodes.map((node) => [node, inRows(bars.filter((bar) => bar.node === node.id))]));
    const count = Math.max(ROWS_LEAST, ...[...rows.values()].flatMap((ofNode) => ofNode.map(({ row }) => row + 1)));
    const height = count * ROW - (ROW - BAR) + 2 * PADDING;
    this.lanes = nodes.map((node, at) =>
      ({ node, height, top: at * (height + GAP), bars: rows.get(node).map(({ bar }) => bar) }));
    this.height = nodes.length * (height + GAP) - GAP;
    for (const lane of this.lanes) {
      rows.get(lane.node).forEach(({ bar, row }, at) => this.places.set(bar, { lane, at, y: lane.top + PADDING + row * ROW }));
    }
    this.conflicts = withBars(overlaps, bars);
  }

  // ---- Painting ----

  paint(context, scale, { colours, follow, selected }) {
    const span = ({ from, to }) => [scale.x(from), scale.x(to) - scale.x(from)];
    const isSeen = (part) => scale.x(part.to) >= 0 && scale.x(part.from) <= scale.width;
    for (const lane of this.lanes) {
      context.fillStyle = colours.lane;
      context.fillRect(0, lane.top, scale.width, lane.height);
    }
    for (const split of this.splits.filter(isSeen)) this.paintSplit(context, split, ...span(split), colours);
    for (const state of this.states.filter(isSeen)) this.paintState(context, state, ...span(state), colours);
    const bars = this.lanes.flatMap((lane) => lane.bars).filter(isSeen);
    for (const bar of bars) this.paintBar(context, bar, ...span(bar), colours, follow && bar.lock !== follow);
    context.globalAlpha = 1;
    for (const conflict of this.conflicts.filter(isSeen)) this.paintConflict(context, conflict, ...span(conflict), colours);
    context.font = NAME_FONT;
    context.textBaseline = "middle";
    for (const bar of bars) if (!follow || bar.lock === follow) this.paintName(context, bar, ...span(bar), colours);
    if (selected && this.places.has(selected)) {
      const [x, width] = span(selected);
      context.strokeStyle = colours.ink;
      context.lineWidth = 2;
      context.strokeRect(x - 2, this.places.get(selected).y - 2, Math.max(width, 1) + 4, BAR + 4);
    }
  }

  // The largest side stays plain. Each other one is hatched, and a line is where two lanes no longer hear each other.
  paintSplit(context, { sides }, x, width, colours) {
    const sideOf = (lane) => sides.findIndex((side) => side.includes(lane.node.id));
    this.lanes.forEach((lane, at) => {
      const side = sideOf(lane);
      if (side > 0) {
        context.fillStyle = colours.sides[(side - 1) % colours.sides.length];
        context.fillRect(x, lane.top, Math.max(width, 1), lane.height);
      }
      if (at > 0 && side !== sideOf(this.lanes[at - 1])) {
        context.fillStyle = colours.cut;
        context.fillRect(x, lane.top - GAP, Math.max(width, 1), GAP);
      }
    });
  }

  paintState(context, { node, state }, x, width, colours) {
    const lane = this.lanes.find((one) => one.node.id === node);
    if (!lane) return;
    context.fillStyle = colours.states[state] ?? colours.states.down;
    context.fillRect(x, lane.top, Math.max(width, 1), lane.height);
  }

  paintBar(context, bar, x, width, colours, isFaint) {
    const { y } = this.places.get(bar);
    // What is narrower than a pixel is paler: many of them look as dense as they are.
    context.globalAlpha = (isFaint ? 0.12 : 1) * Math.min(1, Math.max(0.25, width));
    const wide = Math.max(1, width - (width > 3 ? 1 : 0)); // Bars one after another stay apart.
    context.fillStyle = bar.shared ? colours.shared : colours.held;
    context.fillRect(x, y, wide, BAR);
    if (bar.shared && wide > 3) {
      context.fillStyle = colours.lane;
      context.fillRect(x + 1, y + 1, wide - 2, BAR - 2);
    }
  }

  paintName(context, bar, x, width, colours) {
    const room = x + width - Math.max(x, 0) - 8; // Where a part of the bar is seen, the name is in that part.
    if (room < NAME_LEAST || context.measureText(bar.lock).width > room) return;
    context.fillStyle = bar.shared ? colours.ink : colours.onHeld;
    context.fillText(bar.lock, Math.max(x, 0) + 4, this.places.get(bar).y + BAR / 2 + 0.5);
  }

  paintConflict(context, { bars }, x, width, colours) {
    if (bars.length === 0) return; // They were left out.
    const places = bars.map((bar) => this.places.get(bar).y);
    const wide = Math.max(width, CONFLICT_LEAST);
    context.fillStyle = colours.conflict;
    for (const y of places) context.fillRect(x, y - 1, wide, BAR + 2);
    context.fillRect(x, Math.min(...places), 1.5, Math.max(...places) - Math.min(...places));
  }

  // ---- Finding ----

  barAt(x, y, scale, reach) {
    const lane = this.lanes.find((one) => y >= one.top && y < one.top + one.height + GAP);
    let best = null;
    let least = reach;
    for (const bar of lane?.bars ?? []) {
      const sideways = Math.max(scale.x(bar.from) - x, x - scale.x(bar.to), 0);
      const top = this.places.get(bar).y;
      const far = Math.hypot(sideways, Math.max(top - y, y - top - BAR, 0));
      if (far < least) [best, least] = [bar, far];
    }
    return best;
  }

  next(bar, step, wanted = () => true) {
    const { lane, at } = this.places.get(bar);
    for (let other = at + step; other >= 0 && other < lane.bars.length; other += step) {
      if (wanted(lane.bars[other])) return lane.bars[other];
    }
    return null;
  }

  beside(bar, step, wanted = () => true) {
    const middle = (bar.from + bar.to) / 2;
    const far = (other) => Math.abs((other.from + other.to) / 2 - middle);
    for (let at = this.lanes.indexOf(this.places.get(bar).lane) + step; at >= 0 && at < this.lanes.length; at += step) {
      const there = this.lanes[at].bars.filter(wanted);
      if (there.length > 0) return there.reduce((best, other) => (far(other) < far(best) ? other : best));
    }
    return null;
  }
}

function withBars(overlaps, bars) {
  const byHolder = new Map();
  const listOf = (lock, program) => {
    const key = JSON.stringify([lock, program]);
    if (!byHolder.has(key)) byHolder.set(key, []);
    return byHolder.get(key);
  };
  if (overlaps.length > 0) for (const bar of bars) listOf(bar.lock, bar.program).push(bar);
  return overlaps.map((overlap) => ({ ...overlap, bars: overlap.programs.flatMap((program) =>
    listOf(overlap.lock, program).filter((bar) => bar.from < overlap.to && overlap.from < bar.to)) }));
}

// Bars of one lane are in the order of their beginnings. A program keeps its row, as far as that is free.
function inRows(bars) {
  const ends = [];
  const own = new Map();
  return bars.map((bar) => {
    const isFree = (row) => row !== undefined && (ends[row] ?? -Infinity) <= bar.from;
    let row = own.get(bar.program);
    if (!isFree(row)) row = Array.from({ length: ROWS_MAX }, (_, at) => at).find(isFree) ?? ROWS_MAX - 1;
    ends[row] = Math.max(ends[row] ?? -Infinity, bar.to);
    own.set(bar.program, row);
    return { bar, row };
  });
}

// The colours are those of the style sheet, light or dark.
export function coloursOf(page, context) {
  const style = getComputedStyle(page);
  const colour = (name) => style.getPropertyValue(`--${name}`).trim();
  const hatched = (name, slope) => pattern(context, colour(name), slope);
  return { ink: colour("ink"), lane: colour("lane"), grid: colour("grid"), held: colour("held"), onHeld: colour("on-held"),
    shared: colour("held"), conflict: colour("conflict"), fault: colour("side"), cut: colour("cut"), range: colour("range"),
    sides: [hatched("side", 1), hatched("side", -1)],
    states: { down: colour("down"), paused: hatched("down", 0), cut: hatched("side", 1) } };
}

function pattern(context, colour, slope) {
  const size = 6;
  const tile = document.createElement("canvas");
  tile.width = tile.height = size;
  const pen = tile.getContext("2d");
  pen.strokeStyle = colour;
  pen.lineWidth = 1.5;
  pen.beginPath();
  for (const shift of [-size, 0, size]) {
    if (slope === 0) {
      pen.moveTo(size / 2, 0);
      pen.lineTo(size / 2, size);
    } else {
      pen.moveTo(shift, slope > 0 ? size : 0);
      pen.lineTo(shift + size, slope > 0 ? 0 : size);
    }
  }
  pen.stroke();
  return context.createPattern(tile, "repeat");
}
