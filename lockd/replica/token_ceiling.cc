#include "lockd/replica/token_ceiling.h"

#include <algorithm>
#include <utility>

namespace lockd {

void TokenCeiling::on_activate(const Activate& activate) {
  token_ceiling_ = activate.token_base + activation_.token_range() - 1;
  raise_to_ = 0;
  raised_.clear();
  raise_sent_ = raised_sent_ = false;
}

void TokenCeiling::raise_if_near() {
  const std::uint64_t range = activation_.token_range();
  if (!raise_sent_ && epoch_.table->state.next_token() > token_ceiling_ - range / 2) {
    raise_sent_ = true;
    ring_.send(Raise{std::max(token_ceiling_, epoch_.table->state.next_token()) + range});
  }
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
