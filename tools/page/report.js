// The report page of `tools/demo partition`: three scenarios of three steps each, followed by the whole run.
// tools/drill/report.py bundles this module, its imports and the data into one file.
//
// The element #data has { systems: [{ name, about, tokens, story, sick_story, lease_story, timeline, counters, kinds,
// violations }] }, the first of which is Ringlock. An optional second system was run under the same faults.
//   story: { steps: [{ at, title, text, network }], wrong } or null    network: as in network.js; wrong: empty if all went well
//   sick_story: the same, for an unhealthy node
//   lease_story: the same, for a job with a long lease; only Ringlock has it
//   timeline: as in timeline.js, with `locks`, their names, and `left_out`, how many bars are not in it
//   counters, kinds: { name: number }    violations: [text]

import { element, inSeconds } from "../../lockd/web/page/dom.js";
import { lockList } from "../../lockd/web/page/locks.js";
import { networkPicture } from "../../lockd/web/page/network.js";
import { TimeWindow, timeControls } from "./time_window.js";
import { timeline } from "./timeline.js";

function heading({ systems }) {
  const [ours, other] = systems;
  return element("header", {},
    element("p", { class: "brand" }, "Ringlock"),
    element("h1", {}, "One lock during a network partition"),
    element("p", { class: "lead" }, "Five nodes and real programs ran on one machine",
      other ? `, first with ${ours.name}, then with ${other.name}. ` : ". ", "All times shown were measured during that run."));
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
    told.wrong && element("p", { class: "alarm" }, element("b", {}, "Unexpected result. "), told.wrong));
}

function stories(systems) {
  const isCompared = systems.length > 1;
  return [
    ...systems.map(({ name, story: told }) => story(told, `A network partition with ${name}`, isCompared && name)),
    ...systems.map(({ name, sick_story: told }) =>
      story(told, `An unhealthy node with ${name}`, isCompared ? `One node is unhealthy: ${name}` : "One node is unhealthy")),
    story(systems[0].lease_story, "Two leases during a network partition", "A long job outlasts a partition"),
  ];
}

function score({ counters, tokens }) {
  const facts = [
    [counters.belief_overlaps, "conflict between holders", "conflicts between holders"],
    [counters.granted, "lock granted", "locks granted"],
    [counters.faults, "fault", "faults"],
    [counters.lost, "lock lost to faults", "locks lost to faults"],
    tokens && [counters.refused, "stale access rejected by fencing", "stale accesses rejected by fencing"],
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
  const charts = systems.map((system) => timeline(system.timeline, view, { label: `Timeline for ${system.name}` }));
  const ends = systems.filter((system) => system.story?.steps.length).map(({ timeline: { splits } }) => splits[0].to);
  const sections = ends.length > 0 ? [{ name: "Partition", from: view.whole.from, to: Math.max(...ends) + 0.5 }] : [];
  return element("section", { class: "run" },
    element("h2", {}, "The whole run"),
    element("p", { class: "lead" }, "Each node has a lane, and each bar shows a program holding a lock. ",
      "For details, hover over a bar, tap it, or use the arrow keys."),
    element("div", { class: "controls" }, timeControls(view, sections), lockChoice(systems, charts)),
    systems.map((system, at) => element("section", { class: "system" },
      element("h3", {}, system.name, " ", element("small", {}, system.about)),
      score(system), charts[at].element,
      system.timeline.left_out > 0 && element("p", { class: "note" },
        `The shortest bars are not shown (${system.timeline.left_out.toLocaleString("en")} omitted).`))),
    legend(systems));
}

function notes(systems) {
  return element("section", { class: "notes" },
    element("h2", {}, "How to read this report"),
    element("p", {}, "A program may rely on a lock until a deadline, which is extended while its node can reach the others. ",
      "A bar ends when the program releases the lock, or at the deadline."),
    element("p", {}, "If a program is paused between checking its deadline and writing, the write happens when it resumes, ",
      "even if another program holds the lock by then. No lock service can prevent that. ",
      "A resource that checks fencing tokens rejects such a write."),
    systems.filter(({ tokens }) => !tokens).map(({ name }) => element("p", {},
      `${name} has no fencing tokens, so a resource cannot reject stale writes.`)),
    systems.map((system) => element("details", { open: system.violations.length > 0 },
      element("summary", {}, `Statistics for ${system.name}`),
      element("h3", {}, "Violations"),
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
