#include "lockd/state/minimum_holds.h"

#include "base/check.h"
#include "dlm/slots.h"
#include "liblock/protocol/operations.h"

namespace lockd {
namespace {

std::uint64_t hash_of(base::SessionId id, const MinimumHold& hold) {
  std::uint64_t hash = base::value(id);
  for (const std::uint32_t field :
       {base::value(hold.node), hold.uid, hold.pid, hold.milliseconds_left}) {
    hash = dlm::mix(hash, field);
  }
  return hash;
}

}  // namespace

void MinimumHolds::add(base::SessionId id, const MinimumHold& hold) {
  CHECK(holds_.emplace(id, hold).second);
  ++counts_by_user_[{hold.node, hold.uid}];
  digest_ += hash_of(id, hold);
}

MinimumHold MinimumHolds::remove(base::SessionId id) {
  const auto entry = holds_.extract(id);
  CHECK(!entry.empty());
  const MinimumHold hold = entry.mapped();
  if (--counts_by_user_[{hold.node, hold.uid}] == 0) counts_by_user_.erase({hold.node, hold.uid});
  digest_ -= hash_of(id, hold);
  return hold;
}

const MinimumHold* MinimumHolds::find(base::SessionId id) const {
  const auto found = holds_.find(id);
  return found == holds_.end() ? nullptr : &found->second;
}

std::size_t MinimumHolds::count_of(base::NodeId node, std::uint32_t uid) const {
  const auto found = counts_by_user_.find({node, uid});
  return found == counts_by_user_.end() ? 0 : found->second;
}

base::Steps MinimumHolds::write_image(base::ByteWriter& out) const {
  out.u32(static_cast<std::uint32_t>(holds_.size()));
  for (const auto& [id, hold] : holds_) {
    out.u64(base::value(id));
    out.u32(base::value(hold.node));
    out.u32(hold.uid);
    out.u32(hold.pid);
    out.u32(hold.milliseconds_left);
    co_yield 1;
  }
}

base::Steps MinimumHolds::read_image(base::ByteReader& in) {
  const std::uint32_t count = in.u32();
  if (count > kHoldsMax) in.fail();
  base::SessionId previous{0};
  while (holds_.size() < count && !in.failed()) {
    const base::SessionId id{in.u64()};
    const MinimumHold hold{base::NodeId{in.u32()}, in.u32(), in.u32(), in.u32()};
    const liblock::operations::KeepLock request{{}, hold.milliseconds_left};
    if (id <= std::exchange(previous, id) || !request.has_valid_time()) in.fail();
    if (!in.failed()) add(id, hold);
    co_yield 1;
  }
}

}  // namespace lockd
