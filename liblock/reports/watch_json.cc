#include "liblock/reports/watch_json.h"

#include <algorithm>
#include <variant>

#include "liblock/reports/columns.h"
#include "liblock/reports/deadlocks.h"
#include "liblock/reports/lists.h"

namespace liblock::reports {
namespace {

using protocol::WatchedEvent;

constexpr const char* kChanges[] = {"opened", "resumed", "orphaned", "closed", "expired"};

// Why a wait has ended; none of what was granted.
const char* reason_name(protocol::Answer reason) {
  switch (reason) {
    case protocol::Answer::busy:
      return "busy";
    case protocol::Answer::cancelled:
      return "cancelled";
    case protocol::Answer::timed_out:
      return "timed out";
    case protocol::Answer::deadlock:
      return "deadlock";
    case protocol::Answer::in_progress:
      return "in progress";
    case protocol::Answer::limit:
      return "limit";
    case protocol::Answer::invalid:
      return "invalid";
    case protocol::Answer::not_held:
      return "not held";
    case protocol::Answer::not_found:
      return "not found";
    case protocol::Answer::not_permitted:
      return "not permitted";
    default:
      return nullptr;
  }
}

Cell reason(protocol::Answer answer) {
  const char* name = reason_name(answer);
  return name == nullptr ? Cell{} : cell::json(name);
}

// What only who holds something has.
Cell held(const protocol::LockWatched& lock, Json what) {
  return cell::json(or_null(value(lock.token) != 0, std::move(what)));
}

// Of a session that is still known.
Cell of_session(const auto& news, Json what) {
  return cell::json(or_null(value(news.node) != 0, std::move(what)));
}

bool has_wish(WatchedEvent event) {
  return event == WatchedEvent::waits || event == WatchedEvent::denied;
}

const Column<protocol::LockWatched> kLockNews[] = {
    {nullptr, "lockspace", [](auto& v) { return cell::name(v.lockspace); }},
    {nullptr, "name", [](auto& v) { return cell::name(v.resource); }},
    {nullptr, "mode", [](auto& v) { return held(v, to_string(v.mode)); }},
    {nullptr, "token", [](auto& v) { return held(v, value(v.token)); }},
    {nullptr, "wants",
     [](auto& v) { return cell::only_if(has_wish(v.event), to_string(v.wants)); }},
    {nullptr, "range", [](auto& v) { return cell::range(v.range); }},
    {nullptr, "retained", [](auto& v) { return cell::only_if(v.retained, true); }},
    {nullptr, "reason", [](auto& v) { return reason(v.reason); }},
    {nullptr, "session", [](auto& v) { return cell::count(value(v.session)); }},
    {nullptr, "request", [](auto& v) { return cell::count(value(v.request)); }},
    {nullptr, "node", [](auto& v) { return of_session(v, value(v.node)); }},
    {nullptr, "pid", [](auto& v) { return of_session(v, v.pid); }},
    {nullptr, "uid", [](auto& v) { return of_session(v, v.uid); }},
    {nullptr, "command", [](auto& v) { return of_session(v, text(v.command)); }},
};

const Column<protocol::DeadlockWatched> kDeadlockNews[] = {
    {nullptr, "session", [](auto& v) { return cell::count(value(v.victim)); }},
    {nullptr, "request", [](auto& v) { return cell::count(value(v.request)); }},
    {nullptr, "steps", [](auto& v) { return cell::json(steps_json(v.steps)); }},
};

const Column<protocol::SessionWatched> kSessionNews[] = {
    {nullptr, "change", [](auto& v) { return cell::word(kChanges[static_cast<int>(v.change)]); }},
    {nullptr, "session", [](auto& v) { return cell::count(value(v.session)); }},
    {nullptr, "node", [](auto& v) { return of_session(v, value(v.node)); }},
    {nullptr, "pid", [](auto& v) { return of_session(v, v.pid); }},
    {nullptr, "uid", [](auto& v) { return of_session(v, v.uid); }},
    {nullptr, "command", [](auto& v) { return of_session(v, text(v.command)); }},
};

const Column<protocol::LockspaceWatched> kLockspaceNews[] = {
    {nullptr, "lockspace", [](auto& v) { return cell::name(v.state.lockspace); }},
    {nullptr, "generation", [](auto& v) { return cell::count(v.state.generation); }},
    {nullptr, "recovered", [](auto& v) { return cell::flag(v.state.recovered); }},
    {nullptr, "members", [](auto& v) { return cell::json(members_json(v.state.members)); }},
    {nullptr, "failed", [](auto& v) { return cell::json(members_json(v.state.failed)); }},
};

const Column<protocol::ConfigurationWatched> kConfigurationNews[] = {
    {nullptr, "kind",
     [](auto& v) { return cell::word(v.transitional ? "transitional" : "regular"); }},
    {nullptr, "ring", [](auto& v) { return cell::json(ring_json(v.ring)); }},
    {nullptr, "members", [](auto& v) { return cell::json(nodes_json(v.members)); }},
    {nullptr, "left", [](auto& v) { return cell::json(nodes_json(v.left)); }},
    {nullptr, "joined", [](auto& v) { return cell::json(nodes_json(v.joined)); }},
};

const Column<protocol::QuorumWatched> kQuorumNews[] = {
    {nullptr, "primary", [](auto& v) { return cell::flag(v.primary); }},
    {nullptr, "state", [](auto& v) { return cell::name(v.state); }},
    {nullptr, "epoch", [](auto& v) { return cell::count(v.epoch); }},
    {nullptr, "votes", [](auto& v) { return cell::count(v.votes); }},
    {nullptr, "quorum", [](auto& v) { return cell::count(v.quorum); }},
};

struct Teller {
  const Directory& directory;

  template <typename News, std::size_t size>
  std::string told(WatchedEvent event, const Column<News> (&columns)[size],
                   const News& news) const {
    Json json = {{"event", watch_words()[static_cast<std::size_t>(event)]},
                 {"time", or_null(news.second != 0, news.second)}};
    json.update(json_of(columns, news));
    if constexpr (requires { news.uid; }) directory.identify(news).add_to(json);
    return line(json);
  }

  std::string operator()(const protocol::WatchGap& gap) const {
    return line(gap.resync ? Json{{"event", "resync"}}
                           : Json{{"event", "lost"}, {"count", gap.lost}});
  }
  std::string operator()(const protocol::LockWatched& news) const {
    return told(news.event, kLockNews, news);
  }
  std::string operator()(const protocol::DeadlockWatched& news) const {
    return told(WatchedEvent::deadlock, kDeadlockNews, news);
  }
  std::string operator()(const protocol::SessionWatched& news) const {
    return told(WatchedEvent::session, kSessionNews, news);
  }
  std::string operator()(const protocol::LockspaceWatched& news) const {
    return told(WatchedEvent::lockspace, kLockspaceNews, news);
  }
  std::string operator()(const protocol::ConfigurationWatched& news) const {
    return told(WatchedEvent::configuration, kConfigurationNews, news);
  }
  std::string operator()(const protocol::QuorumWatched& news) const {
    return told(WatchedEvent::quorum, kQuorumNews, news);
  }
  std::string operator()(const auto&) const { return ""; }
};

}  // namespace

const std::vector<std::string>& watch_words() {
  static const std::vector<std::string> words = {
      "granted",  "converted", "waits",     "cancelled",     "denied", "released",
      "deadlock", "session",   "lockspace", "configuration", "quorum"};
  return words;
}

protocol::WatchEvents watch_events(const std::vector<std::string>& words) {
  if (words.empty()) return protocol::kAllWatchEvents;
  protocol::WatchEvents events = 0;
  for (std::size_t i = 0; i < watch_words().size(); ++i) {
    const bool asked = std::ranges::contains(words, watch_words()[i]);
    if (asked) events |= bit_of(static_cast<WatchedEvent>(i));
  }
  return events;
}

std::string json_of(const protocol::Response& news, const Directory& directory) {
  return std::visit(Teller{directory}, news);
}

}  // namespace liblock::reports
