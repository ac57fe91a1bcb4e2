#include "lockd/state/image_loader.h"

#include <algorithm>
#include <utility>

#include "lockd/state/consistency.h"
#include "lockd/state/image.h"

namespace lockd {

namespace {

constexpr std::size_t kPieceBytes = 64 * 1024;

}  // namespace

State::Loader::Loader(const StateLimits& limits) : state_(limits), locks_(limits.locks) {}

void State::Loader::add(base::Bytes bytes) {
  if (failed()) return;
  if (head_read_) return locks_.add(bytes);
  head_.insert(head_.end(), bytes.begin(), bytes.end());
  read_head();
}

// If it is there.
void State::Loader::read_head() {
  base::ByteReader in(head_);
  if (head_.size() < image::kHeadLengthEnd) return;
  failed_ = in.u8() != image::kVersion;
  const std::uint32_t length = in.u32();
  if (failed_ || in.left() < length) return;
  base::ByteReader head(in.bytes(length));
  state_.cold_lease_ = read_lease(head);
  if (head.count8(1) == 1) state_.cold_ = head.ring();
  state_.sessions_ = SessionTable::deserialize(head, state_.limits_.sessions);
  state_.lockspaces_ = LockspaceTable::deserialize(head, state_.limits_.lockspaces);
  auto barriers = barrier::Table::deserialize(head.bytes32(), state_.limits_.barriers);
  state_.set_membership(read_membership(head));
  if (state_.format() < kOldestFormat) head.fail();
  read_drops(head);
  state_.holds_ = MinimumHolds::deserialize(head);
  state_.results_ = StoredResults::deserialize(head, state_.sessions_);
  state_.boots_ = NodeBoots::deserialize(head);
  if (head.u8() != 1) head.fail();  // The number of lease terms.
  state_.terms_ = LeaseTerms::deserialize(head);
  state_.sessions_.deserialize_lease_states(head);
  state_.http_ = HttpSessions::deserialize(head);
  state_.failures_ = Failures::deserialize(head);
  state_.machines_ = Machines::deserialize(head);
  state_.sessions_.deserialize_hosts(head);
  state_.copies_ = GroupCopies::deserialize(head);
  failed_ = !barriers || !head.finish();
  if (barriers) state_.barriers_ = std::move(*barriers);
  head_read_ = true;
  if (!failed_) locks_.add(in.rest());
  head_ = {};
}

void State::Loader::read_drops(base::ByteReader& head) {
  for (std::uint32_t left = head.u32(); left > 0 && !head.failed(); --left) {
    const SessionId session{head.u64()};
    state_.drops_.emplace(session, head.text16(dlm::kMaxLockspaceName));
  }
}

std::optional<State> State::Loader::finish() {
  if (failed_ || !head_read_) return std::nullopt;
  auto locks = locks_.finish();
  if (!locks) return std::nullopt;
  state_.locks_ = std::move(*locks);
  if (!is_consistent(state_)) return std::nullopt;
  return std::move(state_);
}

std::optional<State> State::deserialize(base::Bytes bytes, const StateLimits& limits) {
  Loader loader(limits);
  while (!bytes.empty() && !loader.failed()) {
    const base::Bytes piece = bytes.first(std::min(bytes.size(), kPieceBytes));
    loader.add(piece);
    bytes = bytes.subspan(piece.size());
  }
  return loader.finish();
}

}  // namespace lockd
