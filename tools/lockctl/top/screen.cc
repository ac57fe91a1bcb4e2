#include "tools/lockctl/top/screen.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "liblock/reports/columns.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"
#include "liblock/reports/range.h"

namespace tools::lockctl {
namespace {

using Look = Line::Look;

constexpr std::size_t kHappeningsShown = 5;
constexpr std::size_t kHeadLines = 5;
constexpr std::size_t kOtherLines = kHeadLines + kHappeningsShown + 3;
constexpr std::size_t kLocksLeast = 3;

std::string members_in_words(const TopView& view) {
  std::string text = "members ";
  for (const protocol::Member& member : view.members) {
    const bool absent = member.state == protocol::MemberState::absent;
    text += " " + id_and_name(member.node, view.names) + (absent ? " (absent)" : "");
  }
  return text;
}

const char* order_in_words(LockOrder order) {
  switch (order) {
    case LockOrder::held_longest:
      return "held longest first";
    case LockOrder::most_waiting:
      return "most waiting first";
    case LockOrder::name:
      break;
  }
  return "by name";
}

std::string person(const ShownLock& lock) {
  if (lock.is_retained()) return "retained by failure " + std::to_string(value(lock.session));
  const Identity& identity = lock.identity;
  return (lock.command.empty() ? "?" : program_text(lock.command, identity)) + " on " +
         machine_text(lock.node, identity) +
         (identity.user.empty() ? "" : " as " + identity.user_text()) +
         (lock.hold_left ? ", ends in " + format_duration(*lock.hold_left) : "");
}

// Gives the lease of the first holder, which is the one that the row names.
std::string lease_in_words(const Showing& lock) {
  const auto first = std::ranges::find_if(lock.locks, &ShownLock::granted);
  const bool known = first != lock.locks.end() && first->lease;
  std::string text = known ? format_duration(*first->lease) : "-";
  const auto revoked = std::ranges::count_if(lock.locks, &ShownLock::revoked);
  if (revoked == 0) return text;
  const bool shared = std::ranges::count_if(lock.locks, &ShownLock::granted) > 1;
  return text + ", " + (shared ? std::to_string(revoked) + " " : "") + "revoked";
}

bool has_lease(const Showing& lock) {
  return std::ranges::any_of(lock.locks,
                             [](const ShownLock& one) { return one.lease.has_value(); });
}

Row row_of(const Showing& lock) {
  const auto holds = [](const ShownLock& one) { return one.granted; };
  const auto holders =
      static_cast<std::size_t>(std::ranges::count_if(lock.locks, holds)) + lock.holders_omitted;
  const auto first = std::ranges::find_if(lock.locks, holds);
  const auto waits = std::ranges::count_if(lock.locks, &ShownLock::waiting);
  const std::string name =
      (lock.lockspace == "default" ? "" : printable(lock.lockspace) + " / ") + printable(lock.name);
  if (first == lock.locks.end())
    return {name, "-", "-", std::to_string(waits),
            lock.closed_by ? "closed after a cold start; see lockctl failures" : "-"};
  const base::Duration held =
      std::chrono::seconds(first->now > first->since ? first->now - first->since : 0);
  const std::string more = holders > 1 ? " and " + std::to_string(holders - 1) + " more" : "";
  const std::string range = first->range.whole() ? "" : " " + format_range(first->range);
  return {name, std::string(to_string(first->mode)) + range, format_duration(held),
          std::to_string(waits), person(*first) + more};
}

std::string clock_time(std::uint32_t second) {
  const std::time_t time = second;
  std::tm parts{};
  localtime_r(&time, &parts);
  char text[16];
  return std::string(text, std::strftime(text, sizeof text, "%H:%M:%S", &parts));
}

void add_head(std::vector<Line>& lines, const TopView& view) {
  const protocol::Status& status = view.status;
  const std::string cluster = printable(status.cluster.substr(0, status.cluster.find(' ')));
  const bool well = view.why_not_ready.empty();
  lines.push_back({"Ringlock " + cluster +
                       (is_through_agent(status) ? ", through node " : ", node ") +
                       id_and_name(status.node, view.names) + ": " +
                       (well ? "locks are granted" : printable(view.why_not_ready)),
                   well ? Look::bold : Look::alarm});
  lines.push_back({"votes    " + std::to_string(status.votes) + " of " +
                   std::to_string(status.votes_configured) + " present, " +
                   std::to_string(status.quorum) + " needed"});
  lines.push_back({members_in_words(view)});
  lines.push_back({"locks    " + std::to_string(status.locks) + " (" +
                   std::to_string(status.waiting) + " waiting) from " +
                   std::to_string(status.sessions) + " programs"});
  lines.push_back({""});
}

void add_locks(std::vector<Line>& lines, const TopView& view, std::size_t room) {
  std::vector<Row> rows = {{"NAME", "MODE", "HELD FOR", "WAITING", "HOLDER"}};
  for (const Showing& lock : view.locks) {
    if (rows.size() <= room) rows.push_back(row_of(lock));
  }
  if (std::ranges::any_of(view.locks, has_lease)) {
    for (std::size_t i = 0; i < rows.size(); ++i)
      rows[i].insert(rows[i].end() - 1, i == 0 ? "LEASE" : lease_in_words(view.locks[i - 1]));
  }
  const std::string text = table(rows);
  Look look = Look::title;
  for (std::size_t at = 0; at < text.size();) {
    const std::size_t end = text.find('\n', at);
    lines.push_back({text.substr(at, end - at), std::exchange(look, Look::plain)});
    at = end + 1;
  }
  if (view.locks.empty()) lines.push_back({"No locks.", Look::quiet});
  const std::size_t shown = std::min(view.locks.size(), room);
  while (lines.size() < kHeadLines + 1 + room) lines.push_back({""});
  std::string summary = std::to_string(view.found) + " locks, " + order_in_words(view.choice.order);
  if (shown < view.found) {
    summary = std::to_string(view.first + 1) + " to " + std::to_string(view.first + shown) +
              " of " + summary;
  }
  if (!view.choice.search.empty() || view.searching)
    summary += ", matching \"" + printable(view.choice.search) + (view.searching ? "_" : "") + "\"";
  lines.push_back({summary, Look::quiet});
}

}  // namespace

std::size_t room_for_locks(std::size_t height) {
  return height > kOtherLines + kLocksLeast ? height - kOtherLines : kLocksLeast;
}

std::vector<Line> lines_of(const TopView& view, std::size_t height) {
  std::vector<Line> lines;
  if (!view.silence.empty()) {
    lines.push_back({printable(view.silence), Look::alarm});
    return lines;
  }
  add_head(lines, view);
  add_locks(lines, view, room_for_locks(height));
  const std::size_t shown = std::min(view.happenings.size(), kHappeningsShown);
  for (std::size_t i = 0; i < shown; ++i) {
    const Happening& one = view.happenings[view.happenings.size() - 1 - i];
    lines.push_back({clock_time(one.second) + "  " + printable(one.text),
                     one.weight == Weight::trouble ? Look::alarm : Look::plain});
  }
  while (lines.size() + 1 < height) lines.push_back({""});
  lines.push_back({"q quit   / search   s sort   arrows, space and b scroll", Look::quiet});
  if (lines.size() > height) lines.resize(height);
  return lines;
}

}  // namespace tools::lockctl
