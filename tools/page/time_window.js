// The visible time range of a run. Timelines that share a TimeWindow scroll and zoom together.
//
// const view = new TimeWindow(from, to);   in seconds, of the whole run
// view.from, view.to                       the visible range
// view.show(from, to), view.zoom(factor, at), view.move(seconds)
// view.grow(to)                            extends the run; a view that showed the end follows it
// view.onChange(callback)                  also calls the callback immediately
// timeControls(view, [{ name, from, to }]) returns buttons, one for each named section, and a bar that moves the section.

import { drawn, element } from "../../lockd/web/page/dom.js";

const SHORTEST = 0.02;

export class TimeWindow {
  constructor(from, to) {
    this.whole = { from, to: Math.max(to, from + SHORTEST) };
    this.callbacks = [];
    this.show(from, to);
  }

  get length() {
    return this.to - this.from;
  }

  get isWhole() {
    return this.length >= (this.whole.to - this.whole.from) * 0.9999;
  }

  show(from, to) {
    const { whole } = this;
    const length = Math.min(Math.max(to - from, SHORTEST), whole.to - whole.from);
    const middle = (from + to) / 2;
    this.from = Math.min(Math.max(middle - length / 2, whole.from), whole.to - length);
    this.to = this.from + length;
    this.callbacks.forEach((callback) => callback());
  }

  // The instant `at` stays where it is.
  zoom(factor, at = (this.from + this.to) / 2) {
    const length = Math.min(Math.max(this.length * factor, SHORTEST), this.whole.to - this.whole.from);
    const from = at - ((at - this.from) / this.length) * length;
    this.show(from, from + length);
  }

  move(seconds) {
    this.show(this.from + seconds, this.to + seconds);
  }

  grow(to) {
    const { whole, isWhole } = this;
    const sawEnd = this.to >= whole.to;
    const by = to - whole.to;
    whole.to = to;
    if (isWhole) this.show(whole.from, whole.to);
    else this.move(sawEnd ? by : 0);
  }

  onChange(callback) {
    this.callbacks.push(callback);
    callback();
  }
}

export function timeControls(view, sections = []) {
  const all = { name: "Whole run", get from() { return view.whole.from; }, get to() { return view.whole.to; } };
  const buttons = [...sections, all].map((section) => ({ section, button:
    element("button", { type: "button", onclick: () => view.show(section.from, section.to) }, section.name) }));
  const closer = signButton("Zoom in", "M3 8 H13 M8 3 V13", () => view.zoom(0.5));
  const further = signButton("Zoom out", "M3 8 H13", () => view.zoom(2));
  view.onChange(() => {
    for (const { section, button } of buttons) {
      button.setAttribute("aria-pressed", near(view.from, section.from, view) && near(view.to, section.to, view));
    }
    further.disabled = view.isWhole;
  });
  return element("div", { class: "time-controls" },
    element("div", { class: "buttons" }, buttons.map(({ button }) => button)),
    element("div", { class: "buttons" }, further, closer), scrollBar(view));
}

function near(one, other, view) {
  return Math.abs(one - other) < view.length / 100;
}

function signButton(name, path, onclick) {
  return element("button", { type: "button", class: "sign", "aria-label": name, title: name, onclick },
    drawn("svg", { viewBox: "0 0 16 16", width: 16, height: 16, "aria-hidden": "true" }, drawn("path", { d: path })));
}

// Where the section is in the whole, and by which it is moved. The keyboard moves it in the timeline itself.
function scrollBar(view) {
  const thumb = element("div", { class: "thumb" });
  const bar = element("div", { class: "scroll-bar", "aria-hidden": "true" }, thumb);
  const centre = (event) => {
    const { from, to } = view.whole;
    const box = bar.getBoundingClientRect();
    const at = from + ((event.clientX - box.left) / box.width) * (to - from);
    view.move(at - (view.from + view.to) / 2);
  };
  bar.addEventListener("pointerdown", (event) => {
    bar.setPointerCapture(event.pointerId);
    centre(event);
  });
  bar.addEventListener("pointermove", (event) => {
    if (bar.hasPointerCapture(event.pointerId)) centre(event);
  });
  view.onChange(() => {
    const { from, to } = view.whole;
    thumb.style.left = `${((view.from - from) / (to - from)) * 100}%`;
    thumb.style.width = `${(view.length / (to - from)) * 100}%`;
    bar.classList.toggle("idle", view.isWhole);
  });
  return bar;
}
