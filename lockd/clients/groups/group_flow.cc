#include "lockd/clients/groups/group_flow.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace {

enum class PauseKind : std::uint8_t { none = 0, listed_groups = 2 };

}  // namespace

base::Buffer GroupFlow::encode(const Word& word) {
  if (word.groups.empty()) return {static_cast<std::byte>(PauseKind::none)};
  base::Buffer bytes;
  base::ByteWriter writer(bytes);
  writer.u8(static_cast<std::uint8_t>(PauseKind::listed_groups));
  writer.u16(static_cast<std::uint16_t>(word.groups.size()));
  for (const base::GroupKey& group : word.groups) writer.bytes(group.bytes);
  return bytes;
}

std::optional<GroupFlow::Word> GroupFlow::decode(base::Bytes bytes) {
  base::ByteReader reader(bytes);
  const auto kind = static_cast<PauseKind>(reader.u8());
  if (kind != PauseKind::none && kind != PauseKind::listed_groups) return std::nullopt;
  Word word;
  if (kind == PauseKind::listed_groups) {
    word.groups.resize(reader.count16(kWordGroupsMax));
    for (base::GroupKey& group : word.groups) {
      std::ranges::copy(reader.bytes(group.bytes.size()), group.bytes.begin());
    }
    const bool ascending =
        std::ranges::adjacent_find(word.groups, std::greater_equal()) == word.groups.end();
    if (word.groups.empty() || !ascending) return std::nullopt;
  }
  if (!reader.finish()) return std::nullopt;
  return word;
}

void GroupFlow::watch(Instant now, ConnectionId reader, const Reading& reading) {
  if (reading.unread <= kCaughtUpBytes) {
    behind_.erase(reader);
    return;
  }
  const auto found = behind_.find(reader);
  if (found == behind_.end()) {
    if (reading.unread >= kBehindBytes) behind_.emplace(reader, Behind{now, reading.taken});
  } else if (reading.taken - found->second.taken >= kProgressBytes) {
    found->second = {now, reading.taken};
  }
}

void GroupFlow::forget(ConnectionId reader) {
  behind_.erase(reader);
  requested_until_.erase(reader);
}

void GroupFlow::request_pause(Instant now, ConnectionId reader, bool is_needed) {
  if (is_needed) {
    requested_until_[reader] = now.boot + kRequestedPause;
  } else {
    requested_until_.erase(reader);
  }
}

bool GroupFlow::Behind::is_waited_for(Instant now) const {
  return now.boot - since.boot < kPatience || MUTANT("groups_wait_for_ever");
}

bool GroupFlow::waits(Instant now) const {
  return std::any_of(behind_.begin(), behind_.end(),
                     [&](const auto& reader) { return reader.second.is_waited_for(now); });
}

bool GroupFlow::is_left_behind(Instant now, ConnectionId reader) const {
  const auto found = behind_.find(reader);
  return found != behind_.end() && !found->second.is_waited_for(now);
}

std::optional<std::vector<ConnectionId>> GroupFlow::poll_word(Instant now) {
  std::erase_if(requested_until_, [&](const auto& request) { return now.boot >= request.second; });
  std::vector<ConnectionId> readers;
  for (const auto& [reader, behind] : behind_) {
    if (behind.is_waited_for(now) && !requested_until_.contains(reader)) readers.push_back(reader);
  }
  for (const auto& [reader, until] : requested_until_) readers.push_back(reader);
  if (readers == said_for_ && (readers.empty() || repeat_at_)) return std::nullopt;
  said_for_ = readers;
  repeat_at_ = readers.empty() ? std::nullopt : std::optional(now.boot + kPause / 2);
  return readers;
}

void GroupFlow::hear(Instant now, const base::Processor& who, Word word) {
  if (word == Word()) {
    paused_.erase(who);
  } else {
    paused_[who] = {std::move(word), now.boot + kPause};
  }
}

void GroupFlow::forget_words() {
  paused_.clear();
  said_for_.clear();
  repeat_at_.reset();
}

base::Duration GroupFlow::paused_until(std::span<const base::GroupKey> groups) const {
  base::Duration until = base::Duration::min();
  if (MUTANT("groups_pause_ignored")) return until;
  for (const auto& entry : paused_) {
    const Pause& pause = entry.second;
    const bool listed = std::ranges::any_of(groups, [&](const base::GroupKey& group) {
      return std::ranges::binary_search(pause.word.groups, group);
    });
    if (listed || MUTANT("groups_pause_holds_all")) {
      until = std::max(until, pause.until);
    }
  }
  return until;
}

void GroupFlow::handle_timeout(Instant now) {
  if (repeat_at_ && now.boot >= *repeat_at_) repeat_at_.reset();
  std::erase_if(paused_, [&](const auto& pause) { return now.boot >= pause.second.until; });
}

std::optional<base::Duration> GroupFlow::next_timeout() const {
  std::optional<base::Duration> next = repeat_at_;
  for (const auto& [who, pause] : paused_) next = next ? std::min(*next, pause.until) : pause.until;
  return next;
}

}  // namespace lockd
