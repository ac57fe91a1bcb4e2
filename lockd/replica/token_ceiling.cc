#include "lockd/replica/token_ceiling.h"

#include <algorithm>
#include <utility>

#include "base/lock_flags.h"
#include "lockd/replica/token_budget.h"

namespace lockd {

void TokenCeiling::on_activate() {
  token_ceiling_ = activation_.first_token_ceiling();
  raise_to_ = 0;
  raised_.clear();
  raise_sent_ = raised_sent_ = false;
}

void TokenCeiling::raise_if_near() {
  const std::uint64_t range = config_.token_range;
  const std::uint64_t next = epoch_.table->state.next_token();
  const std::uint64_t left = token_ceiling_ - std::min(token_ceiling_, next);
  if (raise_sent_ || left >= range / 2) return;
  const TokenBudget budget(config_, ring_.clock_ceiling(ring_.now()), next);
  if (left >= budget.limit(range) / 2) return;
  raise_sent_ = true;
  ring_.send(Raise{next + budget.limit(left + range)});
}

// All members may be asking at the same moment, so each takes only its share.
base::LockFlags TokenCeiling::limit_caching(Instant now, base::LockFlags flags,
                                            std::uint64_t requested) const {
  if (!epoch_.table) return flags;
  const TokenBudget budget(config_, ring_.clock_ceiling(now), epoch_.table->state.next_token());
  for (const base::LockFlags dispensable : {base::lock_flag::busy, base::lock_flag::keep}) {
    const std::uint64_t own = requested + dlm::tokens_of_right(flags);
    if (budget.allows_caching(own * ring_.regular().members.size())) break;
    flags &= ~dispensable;
  }
  return flags;
}

bool TokenCeiling::on(const Raise& m) {
  const bool higher = epoch_.active && m.token_ceiling > std::max(raise_to_, token_ceiling_);
  if (!higher) {
    return false;
  }
  raise_to_ = m.token_ceiling;
  raised_.clear();
  raised_sent_ = false;
  if (activation_.may_write() && !ring_.in_transition()) {
    Record record = keeper_.latest();
    record.token_ceiling = std::max(record.token_ceiling, m.token_ceiling);
    keeper_.want(std::move(record));
  }
  return true;
}

void TokenCeiling::after_written() {
  if (!epoch_.active || !is_rising() || raised_sent_ ||
      keeper_.durable()->token_ceiling < raise_to_)
    return;
  raised_sent_ = true;
  ring_.send(Raised{raise_to_});
}

bool TokenCeiling::on(const Processor& origin, const Raised& m) {
  if (!epoch_.active || m.token_ceiling != raise_to_ || m.token_ceiling <= token_ceiling_) {
    return false;
  }
  const std::vector<Processor>& voters = activation_.choice()->voters;
  if (!std::binary_search(voters.begin(), voters.end(), origin)) {
    return false;
  }
  raised_.insert(origin);
  if (!activation_.round()->is_majority(raised_)) return false;
  token_ceiling_ = m.token_ceiling;
  raise_sent_ = false;
  ++statistics_.ceilings_raised;
  return true;
}

}  // namespace lockd
