// How the replica passes its table to the next daemon on this node [safety rules 109 to 113].
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "lockd/replica/impl.h"
#include "lockd/replica/saved_table.h"

namespace lockd {

bool Replica::Impl::may_save() const {
  return !ring_.stop_reason() && activation_.may_write() &&
         (activation_.vouches_for() != 0 ||
          (MUTANT("every_stop_vouches") && keeper_.durable()->set != nullptr));
}

bool Replica::Impl::must_finish() const {
  return may_save() && !announcements_.others_keep_table();
}

void Replica::Impl::finish() {
  if (!may_save()) return;
  CHECK(ring_.in_transition());
  work_.finish();
  finished_ = true;
  activation_.write_last_record();
}

std::optional<base::Buffer> Replica::Impl::save(bool with_table) const {
  if (!may_save() || (finished_ && !keeper_.is_settled())) return std::nullopt;
  std::uint64_t vouches_for = activation_.vouches_for();
  MUTATE("every_stop_vouches", if (vouches_for == 0) vouches_for = 1);
  const bool has_table = with_table && finished_ && epoch_.table;
  return encode_saved_table(*keeper_.durable(), vouches_for, announcements_.unrecorded(),
                            has_table ? &*epoch_.table : nullptr);
}

base::Result<void, std::string> Replica::Impl::restore(base::Bytes file) {
  CHECK(!activation_.round());
  if (!keeper_.durable()) return base::error(std::string("this node has no voting record"));
  auto saved = decode_saved_table(file, *keeper_.durable(), config_.state_limits);
  if (!saved) return base::error(saved.error());
  activation_.vouch_for(saved->vouches_for);
  announcements_.take_over(std::move(saved->unrecorded_stops));
  if (saved->table) epoch_.table.emplace(std::move(*saved->table));
  return {};
}

}  // namespace lockd
