#include "lockd/state/image_writer.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "base/mutant.h"
#include "lockd/state/image.h"

namespace lockd {

namespace {

// The head is kept in pieces of about this size, because growing one buffer would copy all of it.
constexpr std::size_t kHeadPieceBytes = std::size_t{64} * 1024;

class HeadPieces {
 public:
  explicit HeadPieces(std::deque<base::Buffer>& pieces) : pieces_(pieces) {}

  base::ByteWriter& out() { return out_; }

  // Runs steps that write to out().
  base::Steps collect(base::Steps steps) {
    for (const std::size_t records : steps) {
      if (open_.size() >= kHeadPieceBytes) cut();
      co_yield records;
    }
  }

  // The same behind four bytes, which give the length of what the steps write.
  base::Steps collect_with_length(base::Steps steps) {
    cut();
    base::Buffer& length = pieces_.emplace_back();
    const std::size_t begin = bytes_;
    co_yield base::elements_of(collect(std::move(steps)));
    cut();
    base::ByteWriter(length).u32(static_cast<std::uint32_t>(bytes_ - begin));
    bytes_ += length.size();
  }

 private:
  void cut() {
    bytes_ += open_.size();
    if (!open_.empty()) pieces_.push_back(std::exchange(open_, {}));
  }

  std::deque<base::Buffer>& pieces_;
  base::Buffer open_;
  base::ByteWriter out_{open_};
  std::size_t bytes_ = 0;  // Of the finished pieces.
};

base::Steps write_parts(const State& state, const PendingDrops& drops, HeadPieces& head) {
  base::ByteWriter& out = head.out();
  write_lease(out, state.cold_lease());
  const std::optional<RingId> cold =
      MUTANT("state_cold_flag_not_replicated") ? std::nullopt : state.cold();
  out.u8(cold ? 1 : 0);
  if (cold) out.ring(*cold);
  const SessionTable& sessions = state.session_table();
  co_yield base::elements_of(sessions.write_image(out));
  co_yield base::elements_of(state.lockspaces().write_image(out));
  co_yield base::elements_of(head.collect_with_length(state.barriers().write_image(out)));
  write_membership(out, *state.membership());
  out.u32(static_cast<std::uint32_t>(drops.size()));
  for (const auto& [session, lockspace] : drops) {
    out.u64(base::value(session));
    out.bytes16(base::bytes_of(lockspace));
    co_yield 1;
  }
  co_yield base::elements_of(state.minimum_holds().write_image(out));
  co_yield base::elements_of(state.stored_results().write_image(out));
  state.boots().serialize(out);
  out.u8(1);  // The number of lease terms.
  state.lease_terms()->serialize(out);
  co_yield base::elements_of(sessions.write_lease_states(out));
  co_yield base::elements_of(state.http_sessions().write_image(out));
  co_yield base::elements_of(state.failures().write_image(out));
  state.machines().serialize(out);
  co_yield base::elements_of(sessions.write_hosts(out));
  co_yield base::elements_of(state.group_copies().write_image(out));
  if (state.has(base::feature::stored_holds))
    co_yield base::elements_of(state.hold_storage().write_image(out));
}

}  // namespace

State::Writer::Writer(State& state) : frozen_(state.locks_.freeze()), locks_(frozen_) {}

bool State::Writer::write_some(base::ByteWriter& out, std::size_t about_bytes) {
  if (head_.empty()) return locks_.write_some(out, about_bytes);
  const base::Bytes rest = base::Bytes(head_.front()).subspan(head_written_);
  out.bytes(rest.first(std::min(about_bytes, rest.size())));
  head_written_ += about_bytes;
  if (about_bytes >= rest.size()) {
    head_.pop_front();
    head_written_ = 0;
  }
  return true;
}

// All but the locks, behind its length.
base::Steps State::write_head(std::deque<base::Buffer>& pieces) const {
  HeadPieces head(pieces);
  head.out().u8(image::kVersion);
  co_yield base::elements_of(head.collect_with_length(write_parts(*this, drops_, head)));
}

void State::serialize(base::Buffer& out) const {
  std::deque<base::Buffer> head;
  base::finish(write_head(head));
  base::ByteWriter writer(out);
  for (const base::Buffer& piece : head) writer.bytes(piece);
  locks_.serialize(writer);
}

}  // namespace lockd
