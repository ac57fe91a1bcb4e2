#include "liblock/reports/deadlocks.h"

#include <algorithm>
#include <map>

#include "liblock/reports/blocking.h"
#include "liblock/reports/name.h"

namespace liblock::reports {
namespace {

// As graphviz reads it between quotes.
std::string dot_string(const std::string& bytes) {
  std::string text = "\"";
  for (const char c : printable(bytes)) {
    if (c == '"' || c == '\\') text += '\\';
    text += c;
  }
  return text + "\"";
}

std::string place(const std::string& lockspace, const std::string& name) {
  return lockspace == "default" ? name : lockspace + ":" + name;
}

std::string one_of_ring(const protocol::LockRef& lock, const protocol::Names& names) {
  std::string text = "node " + id_and_name(lock.node, names);
  if (lock.pid != 0) text += " pid " + std::to_string(lock.pid);
  if (!lock.command.empty()) text += " (" + printable(lock.command) + ")";
  return text;
}

const Column<protocol::LockRef> kPartOfRing[] = {
    {nullptr, "session", [](auto& v) { return cell::count(value(v.session)); }},
    {nullptr, "request", [](auto& v) { return cell::count(value(v.acquire)); }},
    {nullptr, "node", [](auto& v) { return cell::count(value(v.node)); }},
    {nullptr, "pid", [](auto& v) { return cell::count(v.pid); }},
    {nullptr, "command", [](auto& v) { return cell::name(v.command); }},
};

const Column<protocol::DeadlockStep> kSteps[] = {
    {nullptr, "lockspace", [](auto& v) { return cell::name(v.lockspace); }},
    {nullptr, "name", [](auto& v) { return cell::name(v.resource); }},
    {nullptr, "waits", [](auto& v) { return cell::json(json_of(kPartOfRing, v.waits)); }},
    {nullptr, "wants", [](auto& v) { return cell::word(to_string(v.wants)); }},
    {nullptr, "blocker", [](auto& v) { return cell::json(json_of(kPartOfRing, v.blocker)); }},
    {nullptr, "has", [](auto& v) { return cell::word(to_string(v.has)); }},
};

const Column<protocol::DeadlockAnswer> kDeadlocks[] = {
    {nullptr, "session", [](auto& v) { return cell::count(value(v.victim)); }},
    {nullptr, "request", [](auto& v) { return cell::count(value(v.request)); }},
    {nullptr, "steps", [](auto& v) { return cell::json(steps_json(v.steps)); }},
    {nullptr, "steps_in_all", [](auto& v) { return cell::count(v.steps.size()); }},
};

class Graph {
 public:
  explicit Graph(const protocol::Names& names) : names_(names) {}

  void add(const Showing& showing) {
    for (const Blocking& blocking : blockings_of(showing)) {
      const ShownLock& waiter = showing.locks[blocking.waiter];
      for (const std::size_t at : blocking.blockers) {
        const ShownLock& blocker = showing.locks[at];
        // Not held in the way, but in front: what it waits for itself.
        const bool holds = blocking.rule == BlockRule::held_mode;
        arrow(box(waiter), box(blocker),
              place(showing.lockspace, showing.name) + ": " + std::string(to_string(waiter.wants)) +
                  (holds ? " against " : " behind ") +
                  std::string(to_string(holds ? blocker.mode : blocker.wants)),
              "");
      }
    }
  }

  void add(const protocol::DeadlockAnswer& deadlock) {
    for (const protocol::DeadlockStep& step : deadlock.steps) {
      arrow(box(step.waits), box(step.blocker),
            place(step.lockspace, step.resource) + ": deadlock, " +
                std::string(to_string(step.wants)) + " against " + std::string(to_string(step.has)),
            ", color=red, fontcolor=red, style=dashed");
    }
  }

  std::string text(std::size_t left_out) const {
    std::string out = "digraph waits {\n  rankdir=LR;\n  node [shape=box];\n";
    if (left_out > 0) {
      out += "  label=" + dot_string(std::to_string(left_out) + " more locks have waiters") + ";\n";
    }
    for (const auto& [session, label] : boxes_) {
      out += "  s" + std::to_string(session) + " [label=" + label + "];\n";
    }
    for (const std::string& arrow : arrows_) out += arrow;
    return out + "}\n";
  }

 private:
  // Of a lock, or of what a deadlock tells of one.
  std::uint64_t box(const auto& lock) {
    const std::uint64_t session = value(lock.session);
    std::string label = session == 0 ? "earlier leases" : "node " + id_and_name(lock.node, names_);
    if constexpr (requires { lock.is_retained(); }) {
      if (lock.is_retained()) label = "failure " + std::to_string(session);
    }
    if (lock.pid != 0) label += " pid " + std::to_string(lock.pid);
    if (!lock.command.empty()) label += ": " + lock.command;
    boxes_.emplace(session, dot_string(label));
    return session;
  }

  void arrow(std::uint64_t from, std::uint64_t to, const std::string& label,
             const std::string& style) {
    arrows_.push_back("  s" + std::to_string(from) + " -> s" + std::to_string(to) +
                      " [label=" + dot_string(label) + style + "];\n");
  }

  const protocol::Names& names_;
  std::map<std::uint64_t, std::string> boxes_;
  std::vector<std::string> arrows_;
};

}  // namespace

std::string text_of(const Deadlocks& deadlocks) {
  if (deadlocks.deadlocks.empty()) return "No deadlocks.\n";
  std::string text;
  for (std::size_t back = 0; back < deadlocks.deadlocks.size(); ++back) {
    const protocol::DeadlockAnswer& deadlock = deadlocks.deadlocks[back];
    const auto victim = std::ranges::find(deadlock.steps, deadlock.victim,
                                          [](const auto& step) { return step.waits.session; });
    if (back > 0) text += "\n";
    text += back == 0 ? "latest deadlock" : std::to_string(back) + " before the latest";
    text += ": request " + std::to_string(value(deadlock.request)) + " of session " +
            std::to_string(value(deadlock.victim));
    if (victim != deadlock.steps.end())
      text += ", " + one_of_ring(victim->waits, deadlocks.names) + ",";
    text += " was denied\n";
    for (const protocol::DeadlockStep& step : deadlock.steps) {
      text += "  " + one_of_ring(step.waits, deadlocks.names) + " waits for " +
              std::string(to_string(step.wants)) + " on " + printable(step.resource) +
              (step.lockspace == "default" ? "" : " in " + printable(step.lockspace)) + ", which " +
              one_of_ring(step.blocker, deadlocks.names) + " holds or has requested in " +
              std::string(to_string(step.has)) + "\n";
    }
  }
  return text;
}

std::string json_of(const Deadlocks& deadlocks) {
  return line({{"deadlocks", json_of(kDeadlocks, deadlocks.deadlocks)}});
}

Json steps_json(const std::vector<protocol::DeadlockStep>& steps) {
  return json_of(kSteps, steps);
}

std::string dot_of(const Waits& waits, const Deadlocks& deadlocks) {
  Graph graph(deadlocks.names);
  for (const Showing& showing : waits.resources) graph.add(showing);
  for (const protocol::DeadlockAnswer& deadlock : deadlocks.deadlocks) graph.add(deadlock);
  return graph.text(waits.left_out);
}

}  // namespace liblock::reports
