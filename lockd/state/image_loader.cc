#include "lockd/state/image_loader.h"

#include <algorithm>
#include <utility>

#include "lockd/state/consistency.h"
#include "lockd/state/image.h"

namespace lockd {

namespace {

constexpr std::size_t kPieceBytes = 64 * 1024;

// A buffer is copied when it grows, so room for a large head is reserved in advance. The length is
// believed only after this many bytes have arrived, and only up to the second limit.
constexpr std::size_t kSmallHeadBytes = std::size_t{1} << 15;
constexpr std::size_t kReservedBytesMax = std::size_t{1} << 29;

}  // namespace

State::Loader::Loader(const StateLimits& limits) : state_(limits), locks_(limits.locks) {}

void State::Loader::add(base::Bytes bytes) {
  if (failed()) return;
  if (!head_bytes_) {
    bytes = add_to_head(bytes, image::kHeadLengthEnd);
    if (head_.size() < image::kHeadLengthEnd) return;
    base::ByteReader in(head_);
    failed_ = in.u8() != image::kVersion;
    head_bytes_ = image::kHeadLengthEnd + in.u32();
  }
  if (head_.size() >= kSmallHeadBytes) head_.reserve(std::min(*head_bytes_, kReservedBytesMax));
  bytes = add_to_head(bytes, *head_bytes_);
  if (!failed_ && !bytes.empty()) locks_.add(bytes);
}

// Returns the bytes that are left when the head has the wanted size.
base::Bytes State::Loader::add_to_head(base::Bytes bytes, std::size_t wanted) {
  const base::Bytes taken = bytes.first(std::min(bytes.size(), wanted - head_.size()));
  head_.insert(head_.end(), taken.begin(), taken.end());
  return bytes.subspan(taken.size());
}

base::Steps State::Loader::read_head(base::ByteReader& head) {
  state_.cold_lease_ = read_lease(head);
  if (head.count8(1) == 1) state_.cold_ = head.ring();
  co_yield base::elements_of(state_.sessions_.read_image(head));
  co_yield base::elements_of(state_.lockspaces_.read_image(head));
  std::optional<barrier::LoadError> barrier_error;
  co_yield base::elements_of(state_.barriers_.read_image(head.bytes32(), barrier_error));
  state_.set_membership(read_membership(head));
  if (barrier_error || state_.format() < kOldestFormat) head.fail();
  for (std::uint32_t left = head.u32(); left > 0 && !head.failed(); --left) {
    const SessionId session{head.u64()};
    state_.drops_.emplace(session, head.text16(dlm::kMaxLockspaceName));
    co_yield 1;
  }
  co_yield base::elements_of(state_.holds_.read_image(head));
  co_yield base::elements_of(state_.results_.read_image(head, state_.sessions_));
  state_.boots_ = NodeBoots::deserialize(head);
  if (head.u8() != 1) head.fail();  // The number of lease terms.
  state_.terms_ = LeaseTerms::deserialize(head);
  co_yield base::elements_of(state_.sessions_.read_lease_states(head));
  co_yield base::elements_of(state_.http_.read_image(head));
  co_yield base::elements_of(state_.failures_.read_image(head));
  state_.machines_ = Machines::deserialize(head);
  co_yield base::elements_of(state_.sessions_.read_hosts(head));
  co_yield base::elements_of(state_.copies_.read_image(head));
  if (state_.has(base::feature::stored_holds))
    co_yield base::elements_of(state_.hold_storage_.read_image(head));
}

base::Steps State::Loader::read_rest(std::optional<State>& state) {
  if (failed() || head_.size() != head_bytes_) co_return;
  auto locks = locks_.finish();
  if (!locks) co_return;
  state_.locks_ = std::move(*locks);
  base::ByteReader head(base::Bytes(head_).subspan(image::kHeadLengthEnd));
  co_yield base::elements_of(read_head(head));
  if (!head.finish()) co_return;
  for (const bool is_consistent : check_consistency(state_)) {
    if (!is_consistent) co_return;
    co_yield 1;
  }
  state.emplace(std::move(state_));
}

std::optional<State> State::deserialize(base::Bytes bytes, const StateLimits& limits) {
  Loader loader(limits);
  while (!bytes.empty() && !loader.failed()) {
    const base::Bytes piece = bytes.first(std::min(bytes.size(), kPieceBytes));
    loader.add(piece);
    bytes = bytes.subspan(piece.size());
  }
  std::optional<State> state;
  base::finish(loader.read_rest(state));
  return state;
}

}  // namespace lockd
