#include "tools/lockctl/run/background.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "tools/lockctl/common/proc.h"

namespace tools::lockctl {
namespace {

// A daemon usually leaves its session within milliseconds, so the first looks come quickly.
constexpr base::Duration kLookIntervalMin = std::chrono::milliseconds(5);
constexpr base::Duration kLookIntervalMax = std::chrono::milliseconds(100);

constexpr base::Duration kNamingDelay = std::chrono::seconds(3);
constexpr std::size_t kNamesMax = 5;

}  // namespace

BackgroundProcesses::BackgroundProcesses(pid_t guard, pid_t command, bool counts_daemons,
                                         base::Duration now)
    : guard_(guard),
      command_(command),
      counts_daemons_(counts_daemons),
      since_(now),
      next_look_(now) {}

// A command that has started a session itself is no daemon, and neither are its children.
bool BackgroundProcesses::keeps_lock(const Descendant& process) const {
  return !process.ended &&
         (counts_daemons_ || process.session == getsid(0) || process.session == command_);
}

void BackgroundProcesses::look(base::Duration now) {
  if (now < next_look_) return;
  next_look_ = now + std::clamp((now - since_) / 2, kLookIntervalMin, kLookIntervalMax);
  if (const auto again = known_ ? look_at(known_->pid) : std::nullopt;
      again && again == known_ && keeps_lock(*again))
    return;
  const std::vector<Descendant> left = descendants(false, guard_);
  const auto found =
      std::ranges::find_if(left, [this](const auto& one) { return keeps_lock(one); });
  known_ = found == left.end() ? std::nullopt : std::optional(*found);

  // If the list is empty, /proc hides the processes, or the guard's report is on its way.
  have_ended_ = !known_ && !left.empty();
}

std::optional<std::string> BackgroundProcesses::take_names(base::Duration now) {
  if (now < since_ + kNamingDelay || std::exchange(are_named_, true)) return std::nullopt;
  std::vector<pid_t> pids;
  for (const Descendant& process : descendants(false, guard_)) {
    if (keeps_lock(process)) pids.push_back(process.pid);
  }
  if (pids.empty()) return "they are not visible in /proc";
  const std::size_t named = std::min(pids.size(), kNamesMax);
  return described(std::span(pids).first(named), pids.size() - named);
}

}  // namespace tools::lockctl
