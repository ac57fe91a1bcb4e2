#include "liblock/reports/showing.h"

#include <algorithm>
#include <chrono>
#include <sstream>

#include "base/callers.h"
#include "base/session_text.h"
#include "liblock/reports/cold_start.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"
#include "liblock/reports/range.h"
#include "liblock/reports/value.h"

namespace liblock::reports {
namespace {

// A table that was lost with its last holder is held back as a whole for a while.
const char* const kNobody = "unknown; earlier leases must expire first";

std::string standing(const ShownLock& lock) {
  if (lock.is_retained()) return "retained";
  const std::string revoked = lock.revoked ? ", revoked" : "";
  if (!lock.waiting) return (lock.orphan ? "holds, orphan" : "holds") + revoked;
  return (lock.granted ? "converts " : "waits ") + std::to_string(lock.position) + revoked;
}

Cell mode(const ShownLock& lock) {
  const std::string mode(to_string(lock.mode));
  const bool converts = lock.granted && lock.waiting;
  return {mode + (converts ? " to " + std::string(to_string(lock.wants)) : ""), mode};
}

bool changes_range(const ShownLock& lock) {
  return lock.granted && lock.waiting && lock.wanted_range != lock.range;
}

Cell held_range(const ShownLock& lock) {
  Cell shown = cell::range(lock.range);
  if (changes_range(lock))
    shown.text = format_range(lock.range) + " to " + format_range(lock.wanted_range);
  return shown;
}

// The clocks of two nodes may differ: nothing began in the future.
Cell age(std::uint32_t since, std::uint32_t now) {
  if (since == 0) return {"-", Json()};
  const std::uint32_t seconds = now - std::min(since, now);
  return {seconds == 0 ? "0s" : format_duration(std::chrono::seconds(seconds)), seconds};
}

Cell lease(const ShownLock& lock) {
  if (!lock.granted) return {"-"};
  if (!lock.lease) return {"-", Json()};
  return {format_duration(*lock.lease), seconds(*lock.lease)};
}

// In whole seconds: the daemon hears of calls a few times in a lease.
Cell last_call(const ShownLock& lock) {
  if (!lock.granted) return {"-"};
  if (!lock.last_call) return {"-", Json()};
  const auto seconds = std::chrono::floor<std::chrono::seconds>(*lock.last_call);
  return {(seconds.count() == 0 ? "0s" : format_duration(seconds)) + " ago", seconds.count()};
}

Cell last_renewal(const ShownLock& lock) {
  if (!lock.http) return {"-"};
  const Cell ago = age(lock.http->renewed, lock.now);
  return {ago.text + " ago", ago.json};
}

Cell http_caller(const ShownLock& lock) {
  const auto caller = base::parse_remote_session_text(lock.command).caller;
  return lock.http && caller ? cell::name(std::string(*caller)) : Cell{};
}

Cell http_label(const ShownLock& lock) {
  return lock.http ? cell::name(base::label_of_session(lock.uid, lock.command)) : Cell{};
}

// The UID of an agent or a caller is a hash of its name.
bool has_real_uid(const ShownLock& lock) {
  return lock.pid != 0 && lock.uid < base::kFirstUidOfAgents;
}

Cell end_time(const ShownLock& lock) {
  const std::optional<base::Duration> left = lock.hold_left ? lock.hold_left : lock.wait_left;
  if (!left) return {"-"};
  return {time_left(*left), std::chrono::ceil<std::chrono::seconds>(*left).count()};
}

Cell flags(base::LockFlags flags) {
  const std::string text = base::to_text(flags);
  Json names = Json::array();
  std::istringstream words(text);
  for (std::string word; std::getline(words, word, '|');) names.push_back(word);
  return {text.empty() ? "-" : text, names};
}

const Column<ShownLock> kShown[] = {
    {"", nullptr, [](auto& v) { return Cell{standing(v)}; }},
    {"MODE", "mode", [](auto& v) { return mode(v); }},
    {"RANGE", "range", [](auto& v) { return held_range(v); },
     [](auto& v) { return !v.range.whole() || changes_range(v); }},
    {nullptr, "converts_to_range",
     [](auto& v) {
       return cell::only_if(changes_range(v), cell::range(v.wanted_range).json.value_or(Json()));
     }},
    {"FAILURE", "failure",
     [](auto& v) { return v.is_retained() ? cell::count(value(v.session)) : Cell{"-"}; },
     [](auto& v) { return v.is_retained(); }},
    {"TOKEN", nullptr, [](auto& v) { return cell::number(value(v.token)); }},
    {"NODE", "node", [](auto& v) { return cell::node(v.node, v.orphaned); }},
    {nullptr, "session", [](auto& v) { return cell::count(value(v.session)); }},
    {nullptr, "request", [](auto& v) { return cell::count(value(v.request)); }},
    {"PID", "pid", [](auto& v) { return cell::number(v.pid); }},
    {"UID", "uid",
     [](auto& v) {
       return Cell{has_real_uid(v) ? std::to_string(v.uid) : "-", v.uid};
     }},
    {nullptr, "command", [](auto& v) { return cell::name(v.command); }},
    {nullptr, "orphaned", [](auto& v) { return cell::flag(v.orphaned); }},
    {nullptr, "orphan", [](auto& v) { return cell::flag(v.orphan); }},
    {nullptr, "flags", [](auto& v) { return flags(v.flags); }},
    {nullptr, "owner", [](auto& v) { return cell::count(v.owner); }},
    {nullptr, "since", [](auto& v) { return cell::json(or_null(v.since != 0, v.since)); }},
    {"SINCE", "age_seconds", [](auto& v) { return age(v.since, v.now); }},
    {"LEASE", "lease_seconds", [](auto& v) { return lease(v); },
     [](auto& v) { return v.lease.has_value(); }},
    {nullptr, "revoked", [](auto& v) { return cell::only_if(v.granted, v.revoked); }},
    {"FLAGS", nullptr, [](auto& v) { return flags(v.flags); },
     [](auto& v) {
       return (v.flags & ~(base::lock_flag::ranged | base::lock_flag::retained)) != 0;
     }},
    {"LAST CALL", "last_call_seconds", [](auto& v) { return last_call(v); },
     [](auto& v) { return v.last_call.has_value(); }},
    {nullptr, "caller", [](auto& v) { return http_caller(v); }},
    {nullptr, "label", [](auto& v) { return http_label(v); }},
    {"ADDRESS", "address", [](auto& v) { return v.http ? cell::name(v.http->address) : Cell{"-"}; },
     [](auto& v) { return v.http.has_value(); }},
    {"RENEWED", "renewed_seconds_ago", [](auto& v) { return last_renewal(v); },
     [](auto& v) { return v.http.has_value(); }},
    {nullptr, "token", [](auto& v) { return cell::only_if(v.granted, value(v.token)); }},
    {nullptr, "converts_to",
     [](auto& v) { return cell::only_if(v.granted, or_null(v.waiting, to_string(v.wants))); }},
    {nullptr, "position", [](auto& v) { return cell::only_if(v.waiting, v.position); }},
    {"ENDS IN", "ends_in_seconds", [](auto& v) { return end_time(v); },
     [](auto& v) { return v.hold_left || v.wait_left; }},
    {"NODE NAME", nullptr, [](auto& v) { return cell::optional_name(v.identity.node_name); },
     [](auto& v) { return !v.identity.node_name.empty(); }},
    {"USER", nullptr, [](auto& v) { return Cell{v.identity.user_text()}; },
     [](auto& v) { return v.identity.has_user(); }},
    {"COMMAND", nullptr,
     [](auto& v) {
       const bool nobody = v.granted && value(v.session) == 0;
       return nobody ? Cell{kNobody} : cell::name(v.command);
     }},
};

std::string value_text(const Showing& showing) {
  if (!showing.value && !showing.value_invalid) return "";
  std::string text = "value";
  if (showing.value) {
    text += " " + digits_of(base::text_of(*showing.value));
    const std::string readable = format_value(*showing.value);
    if (!readable.starts_with("0x")) text += ": " + printable(readable);
  }
  if (showing.value_invalid) text += " (invalid: the last holder with write access did not finish)";
  return text + "\n";
}

}  // namespace

const ShownFailure* Showing::find_failure(protocol::SessionId id) const {
  const auto found = std::ranges::find(failures, id, &ShownFailure::id);
  return found == failures.end() ? nullptr : &*found;
}

Showing narrowed(Showing showing, const base::Range& range) {
  showing.range = range;
  std::erase_if(showing.locks, [&](const ShownLock& lock) { return !lock.touches(range); });
  std::erase_if(showing.failures, [&](const ShownFailure& one) {
    return !one.is_cold_start() &&
           !std::ranges::contains(showing.locks, one.id, &ShownLock::session);
  });
  return showing;
}

std::string Showing::title() const {
  return printable(name) + (range.whole() ? "" : " (range " + format_range(range) + ")");
}

std::string failure_notes(const std::vector<ShownFailure>& failures) {
  std::string notes;
  for (const ShownFailure& one : failures) notes += summary_of(one) + "\n" + advice_on(one) + "\n";
  return notes;
}

std::string text_of(const Showing& showing) {
  const std::string notice = showing.stale ? kStaleNotice : "";
  const std::string notes = cold_start_notice(showing.cold_start) + failure_notes(showing.failures);
  if (showing.locks.empty())
    return notice + showing.title() +
           (showing.closed_by || showing.cold_start ? " has no known holder.\n" : " is free.\n") +
           notes;
  return notice + table(kShown, showing.locks) + value_text(showing) + notes;
}

std::string json_of(const Showing& showing) {
  Json holders = Json::array();
  Json waiters = Json::array();
  for (const ShownLock& lock : showing.locks) {
    (lock.granted ? holders : waiters).push_back(lock_json(lock));
  }
  Json json = {{"lockspace", text(showing.lockspace)},
               {"name", text(showing.name)},
               {"holders", holders},
               {"waiters", waiters},
               {"value", value_json(showing.value)},
               {"value_invalid", showing.value_invalid},
               {"stale", showing.stale}};
  if (!showing.failures.empty()) json["failures"] = failures_json(showing.failures);
  if (showing.cold_start) json["cold_start"] = cold_start_json(showing.cold_start);
  if (showing.holders_omitted > 0) json["holders_omitted"] = showing.holders_omitted;
  return line(json);
}

Json value_json(const std::optional<base::ValueBlock>& value) {
  if (!value) return {};
  return {{"text", text(format_value(*value))}, {"hex", digits_of(base::text_of(*value))}};
}

Json lock_json(const ShownLock& lock) {
  Json json = json_of(kShown, lock);
  lock.identity.add_to(json);
  return json;
}

}  // namespace liblock::reports
