#include "tools/lockctl/ask/leader.h"

#include <algorithm>

#include "base/agents.h"
#include "tools/lockctl/ask/columns.h"
#include "tools/lockctl/common/name.h"

namespace tools::lockctl {
namespace {

// The session in which a node caches locks is no candidate, nor is one that has ended. A pid of 0
// alone says nothing: the daemon may run in another PID namespace than the program.
bool leads(const ShownLock& lock) {
  const bool is_program = lock.pid != 0 || (!lock.command.empty() && lock.command != "lockd");
  return lock.granted && lock.mode == base::LockMode::ex && is_program;
}

// JSON has escapes of its own for control characters.
Json whole(const std::string& value) {
  return is_utf8(value) ? value : text(value);
}

Json or_nothing(const Leadership& leadership, auto member) {
  if (!leadership.leader) return {};
  return member(*leadership.leader);
}

}  // namespace

void Succession::lead(const auto& lock, std::uint32_t since) {
  now_.leader = Leader{base::label_of_session(lock.uid, lock.command), lock.node, lock.pid,
                       lock.token, since};
  highest_ = std::max(highest_, lock.token);
  session_ = lock.session;
  request_ = lock.request;
}

bool Succession::is_led_by(const auto& lock) const {
  return now_.leader && lock.session == session_ && lock.request == request_;
}

void Succession::take(const Showing& showing) {
  now_ = {std::nullopt, showing.stale};
  const auto leader = std::ranges::find_if(showing.locks, leads);
  if (leader != showing.locks.end()) lead(*leader, leader->since);
}

void Succession::take(const protocol::LockWatched& news) {
  using protocol::WatchedEvent;
  const bool holds = news.event == WatchedEvent::granted || news.event == WatchedEvent::converted;
  if (holds && news.mode == base::LockMode::ex) {
    if (news.token > highest_) lead(news, news.second);
  } else if ((holds || news.event == WatchedEvent::released) && is_led_by(news)) {
    now_.leader.reset();
  }
}

std::string text_of(const Leadership& leadership) {
  return (leadership.leader ? printable(leadership.leader->value) : "") + "\n";
}

std::string json_of(std::string_view name, const Leadership& leadership) {
  const auto told = [&](auto member) { return or_nothing(leadership, member); };
  return line({{"name", text(name)},
               {"value", told([](const Leader& leader) { return whole(leader.value); })},
               {"node", told([](const Leader& leader) { return Json(value(leader.node)); })},
               {"pid", told([](const Leader& leader) { return Json(leader.pid); })},
               {"token", told([](const Leader& leader) { return Json(value(leader.token)); })},
               {"since", told([](const Leader& leader) {
                  return or_null(leader.since != 0, leader.since);
                })},
               {"stale", leadership.stale},
               {"unknown", leadership.unknown}});
}

std::string checked_leader_value(const std::string& value) {
  if (!value.empty() && value.size() <= protocol::kProgramBytesMax) return {};
  return "a leader's value must be 1 to " + std::to_string(protocol::kProgramBytesMax) +
         " bytes long, but this one has " + std::to_string(value.size());
}

}  // namespace tools::lockctl
