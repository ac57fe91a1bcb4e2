#include "lockd/state/hold_storage.h"

#include <algorithm>
#include <ranges>
#include <span>
#include <tuple>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/hash.h"
#include "base/mutant.h"
#include "liblock/protocol/messages.h"

namespace lockd {
namespace {

std::uint64_t hash_of_wait(std::uint64_t version, const HoldStorage::Wait& wait) {
  return base::mix(
      base::mix(base::mix(version, base::value(wait.session)), base::value(wait.request)),
      base::value(wait.hold));
}

bool have_same_voters(const MemberSet& one, const MemberSet& other) {
  const auto votes = std::views::filter([](const Member& member) { return !member.joining; });
  const auto vote = [](const Member& member) {
    return std::tie(member.id, member.store, member.votes);
  };
  return std::ranges::equal(one.members | votes, other.members | votes, {}, vote, vote);
}

}  // namespace

void HoldStorage::note_disk(const Disk& disk, std::uint64_t version) {
  const bool has_room =
      disks_.contains(disk.node) || disks_.size() < liblock::protocol::kMembersMax;
  if (version != 0 && version <= version_ && has_room) disks_[disk.node] = {disk.store, version};
}

std::uint64_t HoldStorage::version_at(base::NodeId node) const {
  const auto found = disks_.find(node);
  return found == disks_.end() ? 0 : found->second.version;
}

std::uint64_t HoldStorage::stored_by_majority(const MemberSet& set) const {
  std::vector<std::pair<std::uint64_t, Disk>> newest_first;
  newest_first.reserve(disks_.size());
  for (const auto& [node, copy] : disks_)
    newest_first.emplace_back(copy.version, Disk{node, copy.store});
  std::ranges::sort(newest_first, std::greater{});
  std::uint32_t votes = 0;
  for (const auto& [version, disk] : newest_first) {
    votes += votes_of(set, {&disk, 1});
    if (votes >= majority_of(set) || MUTANT("hold_stored_by_one_disk")) return version;
  }
  return 0;
}

void HoldStorage::count_disks(const Membership& membership) {
  std::uint64_t stored = stored_by_majority(*membership.in_force);
  if (membership.wanted != nullptr && !MUTANT("hold_ignores_wanted_set"))
    stored = std::min(stored, stored_by_majority(*membership.wanted));
  promised_ = std::max(promised_, stored);
}

bool HoldStorage::allows_change(const Membership& membership) const {
  return membership.wanted == nullptr || MUTANT("members_change_before_holds") ||
         have_same_voters(*membership.in_force, *membership.wanted) ||
         (!is_restoring_ && stored_by_majority(*membership.wanted) >= promised_);
}

void HoldStorage::add_wait(const Wait& wait) {
  insert_wait(version_, wait);
}

void HoldStorage::insert_wait(std::uint64_t version, const Wait& wait) {
  CHECK(waits_.emplace(version, wait).second);
  waits_digest_ += hash_of_wait(version, wait);
}

void HoldStorage::give_up_to(std::uint64_t version) {
  overdue_ = std::max(overdue_, std::min(version, version_));
}

std::optional<HoldStorage::Outcome> HoldStorage::take_outcome() {
  if (!has_outcome()) return std::nullopt;
  const auto first = waits_.extract(waits_.begin());
  waits_digest_ -= hash_of_wait(first.key(), first.mapped());
  return Outcome{first.mapped(), first.key() <= promised_};
}

std::uint64_t HoldStorage::digest() const {
  if (version_ == 0) return is_restoring_ ? 1 : 0;
  std::uint64_t digest = waits_digest_;
  for (const std::uint64_t word : {version_, promised_, overdue_, std::uint64_t{is_restoring_}})
    digest = base::mix(digest, word);
  for (const auto& [node, copy] : disks_) {
    digest = base::mix(base::mix(digest, base::value(node)), copy.version);
    digest = base::hash_bytes(digest, std::as_bytes(std::span(copy.store)));
  }
  return digest;
}

base::Steps HoldStorage::write_image(base::ByteWriter& out) const {
  out.u64(version_);
  out.u64(promised_);
  out.u64(overdue_);
  out.u8(is_restoring_ ? 1 : 0);
  out.u8(static_cast<std::uint8_t>(disks_.size()));
  for (const auto& [node, copy] : disks_) {
    out.node(node);
    out.bytes(std::as_bytes(std::span(copy.store)));
    out.u64(copy.version);
  }
  out.u32(static_cast<std::uint32_t>(waits_.size()));
  for (const auto& [version, wait] : waits_) {
    out.u64(version);
    out.u64(base::value(wait.session));
    out.u64(base::value(wait.request));
    out.u64(base::value(wait.hold));
    co_yield 1;
  }
}

base::Steps HoldStorage::read_image(base::ByteReader& in) {
  version_ = in.u64();
  promised_ = in.u64();
  overdue_ = in.u64();
  is_restoring_ = in.count8(1) == 1;
  if (decided() > version_) in.fail();
  for (std::uint32_t left = in.count8(liblock::protocol::kMembersMax); left > 0; --left) {
    const base::NodeId node = in.node();
    if (!disks_.empty() && node <= disks_.rbegin()->first) in.fail();
    Copy& copy = disks_[node];
    for (std::uint8_t& byte : copy.store) byte = in.u8();
    copy.version = in.u64();
    if (copy.version == 0 || copy.version > version_) in.fail();
  }
  std::uint64_t previous = 0;
  for (std::uint32_t left = in.count32(kWaitsMax + MinimumHolds::kHoldsMax); left > 0; --left) {
    const std::uint64_t version = in.u64();
    const Wait wait{base::SessionId{in.u64()}, base::RequestId{in.u64()},
                    base::SessionId{in.u64()}};
    if (version <= std::exchange(previous, version) || version > version_) in.fail();
    if (in.failed()) break;
    insert_wait(version, wait);
    co_yield 1;
  }
}

}  // namespace lockd
