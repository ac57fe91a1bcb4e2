// The page of `tools/demo partition`: two stories of three steps, and below them the whole run. tools/drill/report.py puts
// this, with all that it imports, and the data into one file.
//
// The element #data has { systems: [{ name, about, tokens, story, sick_story, timeline, counters, kinds, violations }] }, the
// first one Ringlock, perhaps with another one under the same faults.
//   story: { steps: [{ at, title, text, network }], wrong } or null    network: as in network.js; wrong: empty if all went well
//   sick_story: the same, about a sick node
//   timeline: as in timeline.js, with `locks`, their names, and `left_out`, how many bars are not in it
//   counters, kinds: { name: number }    violations: [text]

import { element, inSeconds } from "./dom.js";
import { lockList } from "./locks.js";
import { networkPicture } from "./network.js";
import { TimeWindow, timeControls } from "./time_window.js";
import { timeline } from "./timeline.js";

function heading({ systems }) {
  const [ours, other] = systems;
  return element("header", {},
    element("p", { class: "brand" }, "Ringlock"),
    element("h1", {}, "One lock, while the network splits"),
    element("p", { class: "lead" }, "Five nodes and real programs ran on one machine",
      other ? `, first with ${ours.name}, then with ${other.name}. ` : ". ", "All times here were measured in that run."));
}

function story(told, label, title) {
  if (!told) return null;
  return element("section", { class: "story", "aria-label": label },
    title && element("h2", {}, title),
    told.steps.length > 0 && element("ol", { class: "steps" }, told.steps.map((step, at) =>
      element("li", { class: at === told.steps.length - 1 && told.wrong ? "wrong" : null },
        element("p", { class: "when" }, inSeconds(step.at)),
        element("h3", {}, step.title),
        element("p", { class: "what" }, step.text),
        element("div", { class: "picture" }, networkPicture(step.network)),
        lockList(step.network.locks)))),
    told.wrong && element("p", { class: "alarm" }, element("b", {}, "This is not how it should go. "), told.wrong));
}

function stories(systems) {
  const isCompared = systems.length > 1;
  return [
    ...systems.map(({ name, story: told }) => story(told, `The story with ${name}`, isCompared && name)),
    ...systems.map(({ name, sick_story: told }) =>
      story(told, `A sick node with ${name}`, isCompared ? `One node is sick: ${name}` : "One node is sick")),
  ];
}

function score({ counters, tokens }) {
  const facts = [
    [counters.belief_overlaps, "time two holders at once", "times two holders at once"],
    [counters.granted, "lock granted", "locks granted"],
    [counters.faults, "fault", "faults"],
    [counters.lost, "lock lost to faults", "locks lost to faults"],
    tokens && [counters.refused, "late use refused by token", "late uses refused by token"],
  ];
  return element("dl", { class: "score" }, facts.filter(Boolean).map(([value, one, many], at) =>
    element("div", { class: at === 0 && value > 0 ? "bad" : null },
      element("dt", {}, value === 1 ? one : many), element("dd", {}, value.toLocaleString("en")))));
}

function sample(kind, text) {
  return element("li", {}, element("i", { class: `sample ${kind}` }), text);
}

function legend(systems) {
  return element("ul", { class: "legend" },
    sample("held", "held by one program"),
    systems.some(({ timeline: { bars } }) => bars.some((bar) => bar.shared)) && sample("shared", "shared"),
    sample("conflict", "two holders at once"),
    sample("side", "cut off from the larger side"),
    sample("down", "daemon down"),
    sample("paused", "daemon paused"));
}

function lockChoice(systems, charts) {
  const names = [...new Set(systems.flatMap(({ timeline: { locks } }) => locks))].sort();
  return element("label", { class: "choice" }, "Follow ",
    element("select", { onchange: ({ target }) => charts.forEach((chart) => chart.follow(target.value || null)) },
      element("option", { value: "" }, "all locks"), names.map((name) => element("option", { value: name }, name))));
}

function run(systems) {
  const view = new TimeWindow(Math.min(...systems.map(({ timeline: { from } }) => from)),
    Math.max(...systems.map(({ timeline: { to } }) => to)));
  const charts = systems.map((system) => timeline(system.timeline, view, { label: `The run of ${system.name}` }));
  const ends = systems.filter((system) => system.story?.steps.length).map(({ timeline: { splits } }) => splits[0].to);
  const sections = ends.length > 0 ? [{ name: "Story", from: view.whole.from, to: Math.max(...ends) + 0.5 }] : [];
  return element("section", { class: "run" },
    element("h2", {}, "The whole run"),
    element("p", { class: "lead" }, "Each node has a lane, and each bar is a program that holds a lock. ",
      "Point at a bar, tap it, or use the arrow keys."),
    element("div", { class: "controls" }, timeControls(view, sections), lockChoice(systems, charts)),
    systems.map((system, at) => element("section", { class: "system" },
      element("h3", {}, system.name, " ", element("small", {}, system.about)),
      score(system), charts[at].element,
      system.timeline.left_out > 0 && element("p", { class: "note" },
        `The shortest bars are not shown: ${system.timeline.left_out.toLocaleString("en")}.`))),
    legend(systems));
}

function notes(systems) {
  return element("section", { class: "notes" },
    element("h2", {}, "How to read it"),
    element("p", {}, "A program may rely on a lock until a deadline, which moves on while its node is in touch with the others. ",
      "A bar ends when the program gives the lock back, or at the deadline."),
    element("p", {}, "A program that is stopped between looking at its deadline and writing writes late when it wakes, ",
      "whoever has the lock by then. No lock service can prevent that. ",
      "A resource that compares fencing tokens refuses such a write."),
    systems.filter(({ tokens }) => !tokens).map(({ name }) => element("p", {},
      `${name} has no fencing tokens, so no resource can refuse a write that is out of date.`)),
    systems.map((system) => element("details", { open: system.violations.length > 0 },
      element("summary", {}, `All counts of ${system.name}`),
      element("h3", {}, "Broken promises"),
      system.violations.length === 0 ? element("p", {}, "None.") :
        element("ul", { class: "violations" }, system.violations.map((text) => element("li", {}, text))),
      element("h3", {}, "Faults"), counts(system.kinds),
      element("h3", {}, "Counters"), counts(system.counters))));
}

function counts(numbers) {
  return element("dl", { class: "counts" }, Object.entries(numbers).map(([name, value]) =>
    element("div", {}, element("dt", {}, name), element("dd", {}, value.toLocaleString("en")))));
}

const { systems } = JSON.parse(document.getElementById("data").textContent);
document.body.append(element("main", {}, heading({ systems }), stories(systems), run(systems), notes(systems)));
