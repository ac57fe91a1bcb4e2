// The part of the live page that shows the links of this node and the nodes on probation.

import { duration, element } from "./dom.js";
import { ago } from "./live_words.js";

const UNKNOWN = "–";
const TITLES = ["Link to", "Grade", "Loss in", "Loss out", "Round trip"];

const percent = (value) => (value === null ? UNKNOWN : `${value} %`);

// The shown... functions reduce an answer to its texts, so the page is redrawn only when a text changes.
// `named` turns the id of a node into its id and name.
export function shownLinks(links, named) {
  return links.map((link) => ({
    bad: link.grade === "down" || link.grade === "poor",
    cells: [`Node ${named(link.node)}`, link.grade, percent(link.loss_in_percent), percent(link.loss_out_percent),
      link.round_trip_seconds === null ? UNKNOWN : duration(link.round_trip_seconds)],
  }));
}

export function linkRows(links) {
  if (links.length === 0) return [];
  return [
    element("thead", {}, element("tr", {}, TITLES.map((title) => element("th", { scope: "col" }, title)))),
    element("tbody", {}, links.map(({ bad, cells }) => element("tr", { class: bad ? "bad" : null },
      cells.map((cell) => element("td", {}, cell))))),
  ];
}

function outlook({ remaining_seconds: seconds, blocked_by: member }, named) {
  const wait = ago(Math.ceil(seconds));
  if (member !== null) return ` It can rejoin ${seconds > 0 ? `${wait} after` : "when"} its link to node ${named(member)} recovers.`;
  return seconds > 0 ? ` It can rejoin in ${wait}.` : "";
}

export function shownProbation(nodes, named) {
  return nodes.map((one) => {
    const relapses = one.relapses === 0 ? "" : ` It has relapsed ${one.relapses === 1 ? "once" : `${one.relapses} times`}.`;
    return { head: `Node ${named(one.node)} has been on probation for ${ago(one.elapsed_seconds)}`,
      rest: ` because ${one.why}.${relapses}${outlook(one, named)}` };
  });
}

export function probationNotes(notes) {
  return notes.map(({ head, rest }) => element("p", {}, element("span", { class: "bad" }, head), rest));
}
