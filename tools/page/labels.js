// Arranges labels in rows so that they never overlap.
//
// placeLabels(marks, { rows, width }) returns { placed, rest }.
//   marks: [{ x, to, width, ... }]  in pixels: the mark's start and end, and the width of its label; earlier marks have priority
//   placed: [{ mark, row, x }]      x: where the label starts
//   rest: [{ marks, x }]            marks that did not fit, shown as counts in a separate row
// joined(overlaps, scale) returns marks for conflicting holders (timeline.js), merging those that are close together.

import { duration } from "../../lockd/web/page/dom.js";

const SPACE = 12;
const REST_WIDTH = 40;
const JOINED_WIDTH = 130;
const TOLD_MAX = 8;

export function placeLabels(marks, { rows, width }) {
  const taken = Array.from({ length: rows }, () => []);
  const placed = [];
  const left = [];
  for (const mark of marks) {
    const x = Math.max(0, Math.min(mark.x, width - mark.width));
    const to = Math.max(x + mark.width, Math.min(mark.to, width)) + SPACE;
    const row = taken.findIndex((spans) => spans.every((span) => to <= span.x || span.to <= x));
    if (row < 0 || mark.width > width) {
      left.push(mark);
    } else {
      taken[row].push({ x, to });
      placed.push({ mark, row, x });
    }
  }
  return { placed, rest: counted(left, width) };
}

function counted(marks, width) {
  const rest = [];
  for (const mark of marks.sort((one, other) => one.x - other.x)) {
    const x = Math.max(0, Math.min(mark.x, width - REST_WIDTH));
    const last = rest.at(-1);
    if (last && x < last.x + REST_WIDTH) last.marks.push(mark);
    else rest.push({ marks: [mark], x });
  }
  return rest;
}

// Conflicts that would be named at the same place are named together.
export function joined(conflicts, scale) {
  const groups = [];
  for (const conflict of conflicts.sort((one, other) => one.from - other.from)) {
    const last = groups.at(-1);
    if (last && scale.x(conflict.from) - scale.x(last[0].from) < JOINED_WIDTH) last.push(conflict);
    else groups.push([conflict]);
  }
  return groups.map((group) => ({ isConflict: true, from: group[0].from, to: Math.max(...group.map(({ to }) => to)),
    name: group.length > 1 ? `${group.length} × two holders` : "two holders",
    about: group.slice(0, TOLD_MAX).map(({ lock, programs, from, to }) =>
      `${lock}: programs ${programs.join(" and ")} for ${duration(to - from)}`).join("; ") }));
}
