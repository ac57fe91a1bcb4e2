#include "liblock/reports/lists.h"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <functional>
#include <optional>
#include <tuple>

#include "base/agents.h"
#include "liblock/reports/duration.h"

namespace liblock::reports {

Json members_json(const std::vector<protocol::LockspaceMember>& members) {
  Json list = Json::array();
  for (const auto& [node, slot] : members) list.push_back({{"node", value(node)}, {"slot", slot}});
  return list;
}

namespace {

// ---- Locks ----

struct ListedLock : protocol::ListItem {
  std::string node_name;
};

std::vector<ListedLock> listed_locks(const LockList& list) {
  std::vector<ListedLock> locks;
  locks.reserve(list.locks.size());
  for (const protocol::ListItem& lock : list.locks)
    locks.push_back({lock, name_in(list.names, lock.node)});
  return locks;
}

const Column<ListedLock> kLocks[] = {
    {"LOCKSPACE", "lockspace", [](auto& v) { return cell::name(v.lockspace); },
     [](auto& v) { return v.lockspace != "default"; }},
    {"NAME", "name", [](auto& v) { return cell::name(v.resource); }},
    {"MODE", "mode", [](auto& v) { return cell::word(v.granted > 0 ? to_string(v.mode) : ""); }},
    {"HELD", "granted", [](auto& v) { return cell::count(v.granted); }},
    {"WAITING", "waiting", [](auto& v) { return cell::count(v.waiting); }},
    {"FIRST RANGE", "range", [](auto& v) { return cell::range(v.range); },
     [](auto& v) { return !v.range.whole(); }},
    {nullptr, "retained", [](auto& v) { return cell::only_if(v.retained, true); }},
    {"TOKEN", "token", [](auto& v) { return cell::number(value(v.token)); }},
    {"NODE", "node", [](auto& v) { return cell::node(v.node, v.orphaned); }},
    {nullptr, "orphaned", [](auto& v) { return cell::flag(v.orphaned); }},
    {"NODE NAME", nullptr, [](auto& v) { return cell::optional_name(v.node_name); },
     [](auto& v) { return !v.node_name.empty(); }},
    {"COMMAND", "command", [](auto& v) { return cell::name(v.command); }},
    {nullptr, "node_name", [](auto& v) { return cell::optional_name(v.node_name); }},
};

// ---- Lockspaces ----

Cell members_cell(const std::vector<protocol::LockspaceMember>& members) {
  std::string text;
  for (const auto& [node, slot] : members) {
    text += (text.empty() ? "" : " ") + std::to_string(value(node)) + ":" + std::to_string(slot);
  }
  return {text.empty() ? "-" : text, members_json(members)};
}

// "rw-r-----"
Cell permissions(unsigned permissions) {
  std::string text;
  for (int bit = 8; bit >= 0; --bit) {
    text += (permissions >> bit & 1U) != 0 ? "xwr"[bit % 3] : '-';
  }
  return {text, text};
}

struct ListedLockspace : protocol::LockspaceItem {
  std::string node_names{};  // It has the form "1=alpha 2=beta", and includes the failed members.
};

std::vector<ListedLockspace> listed_lockspaces(const LockspaceList& list) {
  std::vector<ListedLockspace> lockspaces;
  for (const protocol::LockspaceItem& item : list.lockspaces) {
    std::string names;
    for (const protocol::NodeName& one : list.names.names) {
      const auto is_in = [&](const std::vector<protocol::LockspaceMember>& members) {
        return std::ranges::contains(members, one.node, &protocol::LockspaceMember::node);
      };
      if (is_in(item.state.members) || is_in(item.state.failed))
        names += (names.empty() ? "" : " ") + base::to_string(one.node) + "=" + one.name;
    }
    lockspaces.push_back({item, names});
  }
  return lockspaces;
}

const Column<ListedLockspace> kLockspaces[] = {
    {"NAME", "name", [](auto& v) { return cell::name(v.state.lockspace); }},
    {"GENERATION", "generation", [](auto& v) { return cell::count(v.state.generation); }},
    {nullptr, "recovered", [](auto& v) { return cell::flag(v.state.recovered); }},
    {"MEMBERS", "members", [](auto& v) { return members_cell(v.state.members); }},
    {"FAILED", "failed", [](auto& v) { return members_cell(v.state.failed); }},
    {"PERMISSIONS", nullptr, [](auto& v) { return permissions(v.permissions); }},
    {"UID", "uid", [](auto& v) { return cell::count(v.uid); }},
    {"GID", "gid", [](auto& v) { return cell::count(v.gid); }},
    {nullptr, "permissions", [](auto& v) { return permissions(v.permissions); }},
    {"NODE NAMES", nullptr, [](auto& v) { return cell::optional_name(v.node_names); },
     [](auto& v) { return !v.node_names.empty(); }},
};

// ---- Barriers ----

const char* on_death(protocol::BarrierOnDeath on_death) {
  switch (on_death) {
    case protocol::BarrierOnDeath::break_it:
      return "break";
    case protocol::BarrierOnDeath::shrink:
      return "shrink";
    case protocol::BarrierOnDeath::wait:
      return "wait";
  }
  return "?";
}

Cell parties(const protocol::BarrierConfig& config) {
  const bool nodes = config.unit == protocol::BarrierUnit::node;
  const bool all = config.parties == 0;
  return {(all ? "all" : std::to_string(config.parties)) + (nodes ? " nodes" : " sessions"),
          all ? Json("all") : Json(config.parties)};
}

Cell patience(std::uint32_t milliseconds) {
  if (milliseconds == 0) return {"-", Json()};
  const base::Duration patience = std::chrono::milliseconds(milliseconds);
  return {format_duration(patience), seconds(patience)};
}

Cell owner(const ListedBarrier& barrier) {
  const std::optional<protocol::BarrierUser>& owner = barrier.detail.owner;
  if (!owner) return {"-", Json()};
  Json json = {{"node", value(owner->node)}, {"uid", owner->uid}};
  barrier.identity.add_to(json);
  // A barrier stores only the hash of an agent's name.
  const bool is_agent = owner->uid >= base::kFirstUidOfAgents;
  return {(is_agent ? "an agent" : "uid " + std::to_string(owner->uid)) + " at node " +
              base::to_string(owner->node),
          json};
}

Cell entering(const ListedBarrier& barrier) {
  const std::string late =
      barrier.detail.late == 0
          ? ""
          : "broken, " + std::to_string(barrier.detail.late) + " not yet notified";
  if (!barrier.entering) return {late.empty() ? "-" : late, Json()};
  const auto& [generation, arrived, missing] = *barrier.entering;
  return {std::to_string(arrived) + " arrived, " + std::to_string(missing) + " missing" +
              (late.empty() ? "" : "; before: " + late),
          Json{{"generation", value(generation)}, {"arrived", arrived}, {"missing", missing}}};
}

Cell inside(const std::optional<protocol::BarrierRound>& round) {
  if (!round) return {"-", Json()};
  const auto& [generation, left, at_work] = *round;
  return {std::to_string(at_work) + " at work, " + std::to_string(left) + " left",
          Json{{"generation", value(generation)}, {"left", left}, {"at_work", at_work}}};
}

const Column<ListedBarrier> kBarriers[] = {
    {"LOCKSPACE", "lockspace", [](auto& v) { return cell::name(v.lockspace); },
     [](auto& v) { return v.lockspace != "default"; }},
    {"NAME", "name", [](auto& v) { return cell::name(v.barrier); }},
    {"PARTIES", "parties", [](auto& v) { return parties(v.config); }},
    {nullptr, "unit",
     [](auto& v) {
       return cell::word(v.config.unit == protocol::BarrierUnit::node ? "nodes" : "sessions");
     }},
    {"ON DEATH", "on_death", [](auto& v) { return cell::word(on_death(v.config.on_death)); }},
    {nullptr, "steps", [](auto& v) { return cell::count(v.config.two_steps ? 2 : 1); }},
    {"TIME-OUT", "patience_seconds", [](auto& v) { return patience(v.config.patience); }},
    {"KEPT", "kept", [](auto& v) { return cell::flag(!v.config.auto_delete); }},
    {"OWNER", "owner", [](auto& v) { return owner(v); }},
    {nullptr, "late", [](auto& v) { return cell::count(v.detail.late); }},
    {"ENTERING", "entering", [](auto& v) { return entering(v); }},
    {"INSIDE", "inside", [](auto& v) { return inside(v.inside); }},
    {"NODE NAME", nullptr, [](auto& v) { return cell::optional_name(v.identity.node_name); },
     [](auto& v) { return !v.identity.node_name.empty(); }},
    {"USER", nullptr, [](auto& v) { return Cell{v.identity.user_text()}; },
     [](auto& v) { return v.identity.has_user(); }},
};

// ---- What happened to the ring ----

std::string times(const protocol::RingEvent& event) {
  if (event.times == 1) return "";
  return std::to_string(event.times) + " in " + format_duration(event.lasted);
}

const Column<protocol::RingEvent> kEvents[] = {
    {nullptr, "number", [](auto& v) { return cell::count(v.number); }},
    {"AGO", "seconds_ago",
     [](auto& v) {
       return Cell{format_duration(v.ago), seconds(v.ago)};
     }},
    {"RING", nullptr, [](auto& v) { return Cell{ring_text(v.ring)}; }},
    {nullptr, "times", [](auto& v) { return cell::count(v.times); }},
    {nullptr, "lasted_seconds", [](auto& v) { return cell::json(seconds(v.lasted)); }},
    {"EVENT", "event", [](auto& v) { return cell::name(v.event); }},
    {nullptr, "ring", [](auto& v) { return cell::json(ring_json(v.ring)); }},
    {nullptr, "node", [](auto& v) { return cell::known(value(v.node) != 0, value(v.node)); }},
    {"", "text", [](auto& v) { return cell::name(v.text); }},
    {"TIMES", nullptr, [](auto& v) { return Cell{times(v)}; }},
};

// ---- Keys ----

const Column<KeyUse::Node> kKeys[] = {
    {"NODE", "node", [](auto& v) { return cell::member(v.node, v.self, v.through_agent); }},
    {nullptr, "self", [](auto& v) { return cell::flag(v.self); }},
    {"KEY", "key",
     [](auto& v) {
       return Cell{v.key == 0 ? "not heard" : std::to_string(v.key), v.key};
     }},
    {"NAME", "node_name", [](auto& v) { return cell::optional_name(v.node_name); },
     [](auto& v) { return !v.node_name.empty(); }},
};

// ---- All of them ----

template <typename Item, std::size_t size>
std::string list_text(const Column<Item> (&columns)[size], const std::vector<Item>& items,
                      bool stale, const char* none) {
  return (stale ? kStaleNotice : "") + (items.empty() ? none : table(columns, items));
}

}  // namespace

std::string text_of(const LockList& list) {
  return list_text(kLocks, listed_locks(list), list.stale, "No locks.\n");
}

std::string text_of(const LockspaceList& list) {
  return list_text(kLockspaces, listed_lockspaces(list), list.stale,
                   "No lockspace has been joined.\n") +
         (list.retention.marks.empty() ? "" : "\n" + marks_table(list.retention)) +
         (list.retention.failures.empty() ? ""
                                          : "\"lockctl failures\" says how to end the failures.\n");
}

std::string text_of(const BarrierList& list) {
  return list_text(kBarriers, list.barriers, list.stale, "No barriers.\n");
}

std::string text_of(const RingLog& log) {
  return list_text(kEvents, log.events, false, "Nothing.\n");
}

std::string text_of(const KeyUse& use) {
  return table(kKeys, use.nodes);
}

std::string json_of(const LockList& list) {
  return line({{"locks", json_of(kLocks, listed_locks(list))}, {"stale", list.stale}});
}

std::string json_of(const LockspaceList& list) {
  Json json = {{"lockspaces", json_of(kLockspaces, listed_lockspaces(list))},
               {"stale", list.stale}};
  if (!list.retention.marks.empty()) {
    json["retaining"] = marks_json(list.retention);
    json["failures"] = or_null(list.retention.quorate, list.retention.failures.size());
  }
  return line(json);
}

std::string json_of(const BarrierList& list) {
  return line({{"barriers", json_of(kBarriers, list.barriers)}, {"stale", list.stale}});
}

std::string json_of(const RingLog& log) {
  return line({{"events", json_of(kEvents, log.events)}});
}

std::string json_of(const KeyUse& use) {
  return line({{"nodes", json_of(kKeys, use.nodes)}});
}

namespace {

bool same_letter(char one, char other) {
  return std::tolower(static_cast<unsigned char>(one)) ==
         std::tolower(static_cast<unsigned char>(other));
}

bool has(const std::string& text, const std::string& part) {
  const auto found = std::search(text.begin(), text.end(), part.begin(), part.end(), same_letter);
  return part.empty() || found != text.end();
}

}  // namespace

std::vector<const protocol::ListItem*> choose(const LockList& list, const LockChoice& choice) {
  std::vector<const protocol::ListItem*> chosen;
  for (const protocol::ListItem& lock : list.locks) {
    if (!choice.lockspace.empty() && lock.lockspace != choice.lockspace) continue;
    const bool found = choice.search.empty() || has(lock.resource, choice.search) ||
                       has(lock.command, choice.search) ||
                       has(name_in(list.names, lock.node), choice.search);
    if (found) chosen.push_back(&lock);
  }
  // They come by name.
  if (choice.order == LockOrder::most_waiting) {
    std::ranges::stable_sort(chosen, std::greater{}, &protocol::ListItem::waiting);
  } else if (choice.order == LockOrder::held_longest) {
    // Tokens grow with each grant. What is only waited for has none, and comes last.
    std::ranges::stable_sort(chosen, {}, [](const protocol::ListItem* lock) {
      return std::tuple(value(lock->token) == 0, value(lock->token));
    });
  }
  return chosen;
}

}  // namespace liblock::reports
