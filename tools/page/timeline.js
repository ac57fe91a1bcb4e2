// The timeline of a cluster: labelled faults, and one lane per node with the locks that its programs held.
//
// timeline(data, view, options) returns { element, update(data), follow(lock) }. `view` is a TimeWindow (time_window.js), which
// timelines can share. `follow` dims all other locks. All times are seconds.
//   nodes: [{ id, name }]
//   bars: [{ node, lock, program, from, to, shared, token, end }]   sorted by `from`. token: a string or null; end: why it ended
//   faults: [{ name, about, from, to }]
//   splits: [{ from, to, sides: [[id, ...], ...] }]    the largest side first
//   states: [{ node, state, from, to }]                "down", "paused" or "cut"
//   overlaps: [{ lock, programs, from, to }]           two holders that exclude each other
// options.label: the name for screen readers.
//
// It supports pointer, touch and keyboard input: the arrow keys move between bars, Enter zooms in, and 0 shows the whole run.

import { duration, element, inSeconds } from "../../lockd/web/page/dom.js";
import { joined, placeLabels } from "./labels.js";
import { coloursOf, Lanes } from "./lanes.js";

const FAULT_ROWS = 4;
const FAULT_ROW = 20;
const TICK_SPACE = 76;
const REACH = { mouse: 5, pen: 8, touch: 16 }; // How far from a bar one may point.
const TOLD_MAX = 8; // Of faults in one place.
const TAP = 6; // Pixels that a finger moves while it taps.

export function timeline(data, view, options = {}) {
  const made = new Timeline(data, view, options);
  return { element: made.element, update: (changed) => made.update(changed), follow: (lock) => made.follow(lock) };
}

class Timeline {
  constructor(data, view, { label = "Timeline" }) {
    this.view = view;
    this.selected = null;
    this.followed = null;
    this.pointers = new Map();

    this.canvas = element("canvas", { "aria-hidden": "true" });
    this.names = element("div", { class: "fault-names", "aria-hidden": "true" });
    this.ticks = element("div", { class: "ticks", "aria-hidden": "true" });
    this.details = element("div", { class: "details", role: "status", hidden: true });
    this.plot = element("div", { class: "plot", tabindex: 0, role: "application", "aria-label":
      `${label}. Arrow keys move between bars, Enter zooms in, and 0 shows the whole run.` }, this.canvas, this.names);
    this.laneNames = element("div", { class: "lane-names" });
    this.element = element("div", { class: "timeline" }, this.laneNames, this.plot, this.ticks, this.details);

    this.update(data);
    this.listen();
    view.onChange(() => this.repaint());
    new ResizeObserver(() => this.repaint()).observe(this.plot);
    matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => {
      this.colours = null;
      this.repaint();
    });
  }

  update(data) {
    this.lanes = new Lanes(data);
    this.marks = [...(data.overlaps ?? []).map((overlap) => ({ ...overlap, isConflict: true })), ...(data.faults ?? [])];
    this.laneNames.replaceChildren(...this.lanes.lanes.map(({ node }) =>
      element("span", { title: node.name ?? node.id }, String(node.name ?? node.id))));
    this.width = 0; // Of the last picture: all has to find its place again.
    this.select(null);
    this.repaint();
  }

  // As many rows for the names of faults as the whole run needs, and one for those without room.
  layOut(context, { width }) {
    this.width = width;
    const { from, to } = this.view.whole;
    const scale = { width, x: (at) => ((at - from) / (to - from)) * width };
    const { placed } = placeLabels(this.measured(context, scale), { rows: FAULT_ROWS, width });
    this.faultRows = Math.max(0, ...placed.map(({ row }) => row + 1));
    this.faultHeight = (this.faultRows + (this.marks.length > this.faultRows ? 1 : 0)) * FAULT_ROW;
    this.plot.style.height = `${this.faultHeight + this.lanes.height}px`;
    this.laneNames.style.paddingTop = `${this.faultHeight}px`;
    this.lanes.lanes.forEach(({ height }, at) => {
      this.laneNames.children[at].style.lineHeight = `${height}px`;
    });
  }

  follow(lock) {
    this.followed = lock;
    if (lock && this.selected && this.selected.lock !== lock) this.select(null);
    this.repaint();
  }

  // ---- Painting ----

  get scale() {
    const width = this.plot.clientWidth;
    const { from, length } = this.view;
    return { width, x: (at) => ((at - from) / length) * width, at: (x) => from + (x / width) * length };
  }

  // Many things can change before the next picture.
  repaint() {
    this.frame ??= requestAnimationFrame(() => {
      this.frame = null;
      if (this.plot.clientWidth > 0) this.paint();
    });
  }

  paint() {
    const { scale } = this;
    const context = this.canvas.getContext("2d");
    if (this.width !== scale.width) this.layOut(context, scale);
    const density = window.devicePixelRatio || 1;
    this.canvas.width = scale.width * density;
    this.canvas.height = (this.faultHeight + this.lanes.height) * density;
    context.scale(density, density);
    this.colours ??= coloursOf(this.element, context);
    const steps = tickSteps(this.view, scale.width);

    this.paintFaults(context, scale);
    context.translate(0, this.faultHeight);
    this.lanes.paint(context, scale, { colours: this.colours, follow: this.followed, selected: this.selected });
    context.fillStyle = this.colours.grid;
    for (const at of steps) context.fillRect(Math.round(scale.x(at)), 0, 1, this.lanes.height);
    if (this.selected && !this.selected.lock) this.paintRange(context, scale);
    this.paintTicks(steps, scale);
    this.placeDetails();
  }

  // What is seen of the marks, with the room that their names need.
  measured(context, scale) {
    const seen = this.marks.filter(({ from, to }) => scale.x(to) >= 0 && scale.x(from) <= scale.width);
    const { font } = getComputedStyle(this.names);
    return joined(seen.filter((mark) => mark.isConflict), scale).concat(seen.filter((mark) => !mark.isConflict)).map((mark) => {
      context.font = mark.isConflict ? `bold ${font}` : font;
      return { mark, x: scale.x(mark.from), to: scale.x(mark.to), width: context.measureText(mark.name).width + 2 };
    });
  }

  paintFaults(context, scale) {
    const { placed, rest } = placeLabels(this.measured(context, scale), { rows: this.faultRows, width: scale.width });
    this.names.replaceChildren(
      ...placed.map(({ mark: { mark, x, to }, row, x: left }) => {
        context.fillStyle = mark.isConflict ? this.colours.conflict : this.colours.fault;
        context.fillRect(x, this.topOf(row) + 15, Math.max(to - x, 2), 2);
        return this.nameOf(mark, left, row);
      }),
      ...rest.map(({ marks: hidden, x }) => this.nameOf(together(hidden.map(({ mark }) => mark)), x, this.faultRows)));
  }

  // The first row of names is next to the lanes.
  topOf(row) {
    return this.faultHeight - (row + 1) * FAULT_ROW;
  }

  nameOf(mark, left, row) {
    const name = element("span", { class: mark.isConflict ? "conflict" : mark.isRest ? "rest" : null }, mark.name);
    name.style.transform = `translate(${left.toFixed(1)}px, ${this.topOf(row)}px)`;
    name.mark = mark;
    return name;
  }

  paintRange(context, scale) {
    const { from, to } = this.selected;
    context.fillStyle = this.colours.range;
    context.fillRect(scale.x(from), 0, Math.max(scale.x(to) - scale.x(from), 1), this.lanes.height);
  }

  paintTicks(steps, scale) {
    const digits = steps.length > 1 && steps[1] - steps[0] < 1 ? Math.ceil(-Math.log10(steps[1] - steps[0]) - 1e-9) : 0;
    this.ticks.replaceChildren(...steps.filter((at) => scale.x(at) < scale.width - 44 && scale.x(at) >= 0).map((at) => {
      const tick = element("span", {}, `${at.toFixed(digits)} s`);
      tick.style.left = `${scale.x(at)}px`;
      return tick;
    }));
  }

  // ---- What is pointed at ----

  select(mark) {
    if (mark === this.selected) return;
    this.selected = mark;
    this.details.hidden = !mark;
    if (mark) this.details.replaceChildren(...(mark.lock && !mark.isConflict ? barDetails(mark) : markDetails(mark)));
    this.repaint();
  }

  // Under what it tells of, and over no lane.
  placeDetails() {
    if (!this.selected) return;
    const { scale } = this;
    const middle = scale.x((this.selected.from + this.selected.to) / 2);
    const left = this.plot.offsetLeft + Math.min(Math.max(middle, 0), scale.width);
    const width = this.details.offsetWidth;
    this.details.style.left = `${Math.max(0, Math.min(left - width / 2, this.element.clientWidth - width))}px`;
    this.details.style.top = `${this.plot.offsetHeight + 6}px`;
  }

  markAt(event) {
    if (event.target.mark) return event.target.mark;
    const box = this.plot.getBoundingClientRect();
    return this.lanes.barAt(event.clientX - box.left, event.clientY - box.top - this.faultHeight, this.scale,
      REACH[event.pointerType] ?? REACH.mouse);
  }

  listen() {
    const { plot, pointers } = this;
    plot.addEventListener("pointerdown", (event) => {
      pointers.set(event.pointerId, { x: event.clientX, moved: 0 });
      if (event.pointerType !== "mouse") return;
      plot.setPointerCapture(event.pointerId);
    });
    plot.addEventListener("pointermove", (event) => this.pointed(event));
    plot.addEventListener("pointerup", (event) => {
      const pointer = pointers.get(event.pointerId);
      if (pointer && pointer.moved < TAP) this.select(this.markAt({ ...of(event), target: elementAt(event) }));
      pointers.delete(event.pointerId);
    });
    plot.addEventListener("pointercancel", (event) => pointers.delete(event.pointerId));
    plot.addEventListener("pointerleave", (event) => {
      if (event.pointerType === "mouse" && document.activeElement !== plot) this.select(null);
    });
    plot.addEventListener("wheel", (event) => this.wheel(event), { passive: false });
    plot.addEventListener("keydown", (event) => this.pressed(event));
    plot.addEventListener("blur", () => this.select(null));
  }

  // A pointer that is not down looks; one moves the section, and two change its length.
  pointed(event) {
    const pointer = this.pointers.get(event.pointerId);
    if (!pointer) {
      if (event.pointerType === "mouse") this.select(this.markAt(event));
      return;
    }
    const others = [...this.pointers.entries()].filter(([id]) => id !== event.pointerId).map(([, other]) => other);
    const before = pointer.x;
    pointer.moved += Math.abs(event.clientX - before);
    pointer.x = event.clientX;
    const left = this.plot.getBoundingClientRect().left;
    if (others.length === 0) {
      this.view.move(((before - event.clientX) / this.scale.width) * this.view.length);
    } else {
      const [{ x }] = others;
      this.view.zoom(Math.max(Math.abs(before - x), 10) / Math.max(Math.abs(event.clientX - x), 10), this.scale.at(x - left));
    }
  }

  // The page still scrolls: only with Ctrl, as by two fingers on a touchpad, the wheel looks closer.
  wheel(event) {
    const sideways = event.shiftKey ? event.deltaY || event.deltaX : event.deltaX;
    if (event.ctrlKey || event.metaKey) {
      event.preventDefault();
      this.view.zoom(Math.exp(Math.min(Math.max(event.deltaY, -60), 60) / 100),
        this.scale.at(event.clientX - this.plot.getBoundingClientRect().left));
    } else if (Math.abs(sideways) > Math.abs(event.shiftKey ? 0 : event.deltaY) && !this.view.isWhole) {
      event.preventDefault();
      this.view.move((sideways / this.scale.width) * this.view.length);
    }
  }

  pressed(event) {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    const steps = { ArrowLeft: ["next", -1], ArrowRight: ["next", 1], ArrowUp: ["beside", -1], ArrowDown: ["beside", 1] };
    const zooms = { "+": 0.5, "=": 0.5, "-": 2 };
    if (steps[event.key]) this.step(...steps[event.key]);
    else if (zooms[event.key]) this.view.zoom(zooms[event.key], this.selected?.from);
    else if (event.key === "0") this.view.show(this.view.whole.from, this.view.whole.to);
    else if (event.key === "Enter" && this.selected) this.lookCloser();
    else if (event.key === "Escape") this.select(null);
    else return;
    event.preventDefault();
  }

  step(way, by) {
    const wanted = (bar) => !this.followed || bar.lock === this.followed;
    const bar = this.lanes.places.has(this.selected) ? this.lanes[way](this.selected, by, wanted) :
      this.lanes.lanes.flatMap((lane) => lane.bars).find((one) => one.to >= this.view.from && wanted(one));
    if (!bar) return;
    this.select(bar);
    const { from, to } = this.view;
    if (bar.from < from || bar.to > to) this.view.move((bar.from + bar.to - from - to) / 2);
  }

  lookCloser() {
    const { from, to } = this.selected;
    this.view.show(from - 2 * (to - from), to + 2 * (to - from));
  }
}

function of({ clientX, clientY, pointerType }) {
  return { clientX, clientY, pointerType };
}

// A captured pointer has lost what is under it.
function elementAt({ clientX, clientY }) {
  return document.elementFromPoint(clientX, clientY) ?? {};
}

// Faults without room for their names.
function together(faults) {
  const more = faults.length > TOLD_MAX ? " …" : "";
  return { isRest: true, name: `+${faults.length}`, title: `${faults.length} more ${faults.length === 1 ? "fault" : "faults"}`,
    about: `${faults.slice(0, TOLD_MAX).map(({ name }) => name).join(", ")}${more}`,
    from: faults[0].from, to: Math.max(...faults.map(({ to }) => to)) };
}

function barDetails(bar) {
  const facts = [["Held by", `program ${bar.program} on node ${bar.node}`],
    ["For", `${duration(bar.to - bar.from)}${bar.shared ? ", shared" : ""}`],
    ["From", `${bar.from.toFixed(3)} s to ${bar.to.toFixed(3)} s`], ["Token", bar.token], ["Ended", bar.end]];
  return [element("strong", {}, bar.lock), element("dl", {}, facts.filter(([, value]) => value)
    .flatMap(([name, value]) => [element("dt", {}, name), element("dd", {}, value)]))];
}

function markDetails(mark) {
  return [element("strong", {}, mark.title ?? mark.name), element("p", {}, mark.about),
    element("p", { class: "times" }, `${inSeconds(mark.from)} to ${inSeconds(mark.to)}`)];
}

function tickSteps({ from, to, length }, width) {
  const rough = (length * TICK_SPACE) / width;
  const power = 10 ** Math.floor(Math.log10(rough));
  const step = [1, 2, 5, 10].map((factor) => factor * power).find((candidate) => candidate >= rough);
  const steps = [];
  for (let number = Math.ceil(from / step - 1e-9); number * step <= to; number += 1) steps.push(number * step);
  return steps;
}
