#include "lockd/members/relatives.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {

namespace {

constexpr std::uint8_t kDescendantLayout = 4;

}  // namespace

base::Buffer encode_for_relatives(const ClusterId& own, const Notice& notice) {
  base::Buffer bytes;
  base::ByteWriter out(bytes);
  out.u8(kDescendantLayout);
  for (const std::uint8_t byte : own) out.u8(byte);
  out.bytes(encode(notice));
  return bytes;
}

std::optional<Notice> decode_from_relative(const ClusterId& own, base::Bytes text,
                                           bool of_ancestor) {
  base::ByteReader in(text);
  if (in.u8() == kDescendantLayout) {
    ClusterId cluster{};
    for (std::uint8_t& byte : cluster) byte = in.u8();
    return in.failed() || cluster == own ? std::nullopt : decode_notice(in.rest());
  }
  // A wiped node may still have the old uuid in its file, but it belongs to no cluster.
  const std::optional<Notice> notice = of_ancestor ? decode_notice(text) : std::nullopt;
  return notice && notice->founded.sequence != 0 ? notice : std::nullopt;
}

void Relatives::hear(base::Instant now, const Notice& notice) {
  std::erase_if(heard_, [&](const auto& one) { return !one.second.is_recent(now); });
  forget(notice.sender.node);
  if (notice.removed || heard_.size() == kMax || MUTANT("relatives_unheard")) return;
  heard_.emplace(notice.sender.node, Neighbours::Heard{notice, now, false, notice.done});
}

bool Relatives::any_is_heard(base::Instant now) const {
  return std::ranges::any_of(heard_, [&](const auto& one) { return one.second.is_recent(now); });
}

bool Relatives::any_has_quorum(base::Instant now) const {
  return std::ranges::any_of(
      heard_, [&](const auto& one) { return one.second.is_recent(now) && one.second.has_quorum; });
}

}  // namespace lockd
