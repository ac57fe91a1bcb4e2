#include "lockd/replica/hold_log.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/fields.h"
#include "base/mutant.h"

namespace lockd {
namespace {

constexpr std::uint32_t kFrameMagic = 0x484b4c52;  // "RLKH"

// Each change copies this many older holds, which limits what a file gains before it has them all.
constexpr std::size_t kCopiesPerChange = 4;
constexpr std::size_t kHoldsPerFrameMax = 8 * HoldLog::kChangesMax;

constexpr std::size_t kBytesWithoutNames = 32;
constexpr std::size_t kChangeBytesMax =
    HoldLog::kChangesMax * (kBytesWithoutNames + dlm::kMaxLockspaceName + dlm::kMaxResourceName);

std::size_t bytes_of_hold(const NamedHold& hold) {
  return kBytesWithoutNames + hold.lockspace.size() + hold.resource.size();
}

// Both readings were rounded, and no hold lasts as long as the limit.
base::Duration time_between(std::uint64_t earlier, base::WallTime later) {
  constexpr base::WallTime kRounding{2};
  const base::WallTime elapsed(
      static_cast<std::int64_t>(static_cast<std::uint64_t>(later.count()) - earlier));
  const base::WallTime least =
      MUTANT("hold_clock_runs_backwards") ? -std::chrono::hours(1) : kRounding;
  return std::clamp<base::WallTime>(elapsed, least, std::chrono::days(2)) - kRounding;
}

}  // namespace

struct HoldLog::Frame {
  std::uint32_t previous = 0;  // The checksum of the frame before it, in either file.
  std::uint64_t generation = 0;
  SessionId copied_down_to{};
  std::uint64_t version = 0;
  base::Duration clock{0};
  std::uint64_t wall_milliseconds = 0;
  Changes changes;

  static void fields(auto& io, auto& v) {
    io("previous", v.previous);
    io("generation", v.generation);
    io("copied_down_to", v.copied_down_to);
    io("version", v.version);
    io("clock", v.clock);
    io("wall_milliseconds", v.wall_milliseconds);
    io.list("ended", v.changes.ended, kChangesMax);
    io.list("stored", v.changes.stored, kHoldsPerFrameMax);
  }
};

// The valid frames at the beginning of a file.
struct HoldLog::Scan {
  std::vector<Frame> frames;
  std::size_t bytes = 0;
  std::uint32_t checksum = 0;
  bool is_damaged = false;

  std::uint64_t generation() const { return frames.empty() ? 0 : frames.back().generation; }
  bool has_all_holds() const {
    return !frames.empty() && frames.back().copied_down_to == SessionId{};
  }
  bool follows(const Scan& older) const {
    return older.has_all_holds() &&
           (frames.front().previous == older.checksum || MUTANT("hold_files_not_chained"));
  }
};

HoldLog::Scan HoldLog::scan(base::Bytes file) {
  Scan found;
  for (base::ByteReader in(file); in.u32() == kFrameMagic;) {
    const std::uint32_t checksum = in.u32();
    const base::Bytes body = in.bytes32();
    if (base::crc32c(body) != checksum && !MUTANT("hold_checksum_ignored")) break;
    Frame frame;
    base::FieldReader reader(body, base::Counts::two_bytes);
    reader("", frame);
    if (!reader.finish() || (!found.frames.empty() && frame.previous != found.checksum)) break;
    found.frames.push_back(std::move(frame));
    found.bytes = file.size() - in.left();
    found.checksum = checksum;
  }
  found.is_damaged = !std::ranges::starts_with(file.subspan(found.bytes), kEndOfHolds);
  return found;
}

DamagedHoldFiles HoldLog::read(const HoldFileContents& files, base::Duration boot,
                               base::WallTime wall) {
  std::array scans{scan(files[0]), scan(files[1])};
  const std::size_t newer = scans[1].generation() > scans[0].generation() ? 1 : 0;
  const std::size_t older = 1 - newer;
  DamagedHoldFiles damaged{scans[0].is_damaged, scans[1].is_damaged};
  generation_ = scans[newer].generation();

  std::vector<std::size_t> chain;
  if (scans[newer].has_all_holds()) {
    chain = {newer};
  } else if (!scans[newer].frames.empty() && scans[newer].follows(scans[older])) {
    chain = {older, newer};
  } else if (!scans[newer].frames.empty()) {
    damaged[older] = true;
    if (scans[older].has_all_holds()) chain = {older};
  }
  if (chain.empty()) return damaged;

  file_ = chain.back();
  offset_ = scans[file_].bytes;
  checksum_ = scans[file_].checksum;
  wants_other_file_ = damaged[0] || damaged[1];
  const Frame& last = scans[file_].frames.back();
  const base::Duration downtime = MUTANT("hold_downtime_not_deducted")
                                      ? base::Duration::zero()
                                      : time_between(last.wall_milliseconds, wall);
  clock_offset_ = std::max(last.clock + downtime, base::Duration::zero()) - boot;
  for (const std::size_t file : chain) {
    for (Frame& frame : scans[file].frames) apply(std::move(frame));
  }
  return damaged;
}

void HoldLog::apply(Frame&& frame) {
  version_ = frame.version;
  copied_down_to_ = frame.copied_down_to;
  for (const SessionId id : frame.changes.ended) remove(id);
  for (StoredHold& stored : frame.changes.stored) {
    const SessionId id = stored.hold.id;
    remove(id);
    hold_bytes_ += bytes_of_hold(stored.hold);
    holds_.emplace(id, std::move(stored));
  }
}

void HoldLog::remove(SessionId id) {
  if (const auto entry = holds_.extract(id)) hold_bytes_ -= bytes_of_hold(entry.mapped().hold);
}

// The other file is needed until this one has all holds.
bool HoldLog::is_file_spent() const {
  if (copied_down_to_ != SessionId{} && !MUTANT("hold_file_reused_early")) return false;
  const std::size_t limit =
      std::clamp(2 * hold_bytes_, file_bytes_min_, kHoldFileBytes - 2 * kChangeBytesMax);
  return wants_other_file_ || offset_ >= limit;
}

// The copies go first, so that a change of the same hold overrides them.
void HoldLog::copy_older_holds(Changes& changes) {
  std::vector<StoredHold> copies;
  std::ranges::sort(changes.ended);
  auto next = std::make_reverse_iterator(holds_.lower_bound(copied_down_to_));
  for (std::size_t left = copies_min_ + kCopiesPerChange * changes.size();
       left > 0 && next != holds_.rend(); --left, ++next) {
    copied_down_to_ = next->first;
    if (!std::ranges::binary_search(changes.ended, next->first)) copies.push_back(next->second);
  }
  if (next == holds_.rend()) copied_down_to_ = {};
  changes.stored.insert_range(changes.stored.begin(), copies);
}

HoldWrite HoldLog::append(Changes changes, std::uint64_t version, base::Duration boot,
                          base::WallTime wall) {
  if (is_file_spent()) {
    file_ = 1 - file_;
    offset_ = 0;
    ++generation_;
    copied_down_to_ = SessionId{UINT64_MAX};
    wants_other_file_ = false;
  }
  copy_older_holds(changes);
  Frame frame{checksum_,         generation_,    copied_down_to_,
              version,           clock_at(boot), static_cast<std::uint64_t>(wall.count()),
              std::move(changes)};
  base::Buffer body;
  base::FieldWriter(body, base::Counts::two_bytes)("", frame);
  checksum_ = base::crc32c(body);

  HoldWrite write{file_, offset_, {}};
  base::ByteWriter out(write.bytes);
  out.u32(kFrameMagic);
  out.u32(checksum_);
  out.bytes32(body);
  offset_ += out.size();
  out.bytes(kEndOfHolds);
  apply(std::move(frame));
  return write;
}

}  // namespace lockd
