// The files of the minimum holds, through torn writes and damage.
#include "lockd/replica/hold_log.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <ranges>
#include <set>
#include <string>

#include "base/random.h"
#include "lockd/state/minimum_holds.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;
using Ids = std::set<SessionId>;

constexpr base::WallTime kWall = base::TokenClock::kOrigin;

struct Files {
  Files() {
    for (base::Buffer& file : bytes) file.assign_range(kEndOfHolds);
  }

  // Only the bytes from `begin` to `end` reach the disk.
  void write(const HoldWrite& write, std::size_t begin = 0, std::size_t end = SIZE_MAX) {
    base::Buffer& file = bytes.at(write.file);
    file.resize(std::max(file.size(), write.offset + write.bytes.size()));
    for (std::size_t at = begin; at < std::min(end, write.bytes.size()); ++at)
      file[write.offset + at] = write.bytes[at];
  }

  DamagedHoldFiles read_into(HoldLog& log) const {
    return log.read({bytes[0], bytes[1]}, 0s, kWall);
  }

  std::array<base::Buffer, kHoldFiles> bytes;
};

Ids ids_in(const HoldLog& log) {
  return std::views::keys(log.holds()) | std::ranges::to<std::set>();
}

StoredHold stored_hold(std::uint64_t id, std::size_t name_bytes = 1) {
  return {{SessionId{id}, base::NodeId{1}, 2, 3,
           std::string(std::min(name_bytes, dlm::kMaxLockspaceName), 's'),
           std::string(name_bytes, 'r')},
          1h};
}

HoldLog small_log() {
  return {300, 1};
}

// Makes random changes, and remembers which holds each version had.
struct History {
  explicit History(std::uint64_t seed) : random(seed) {}

  HoldWrite change(HoldLog& log) {
    HoldLog::Changes changes;
    ++version;
    if (log.holds().size() > random.below(40)) {
      changes.ended.push_back(
          std::next(log.holds().begin(), static_cast<long>(random.below(log.holds().size())))
              ->first);
    } else {
      changes.stored.push_back(stored_hold(version));
    }
    HoldWrite write = log.append(std::move(changes), version, 0s, kWall);
    holds_at[version] = ids_in(log);
    return write;
  }

  base::Random random;
  std::uint64_t version = 0;
  std::map<std::uint64_t, Ids> holds_at{{0, {}}};
};

TEST_CASE("a torn write leaves the holds of the last durable version, or of a later one") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    History history(seed);
    Files files;
    HoldLog log = small_log();
    for (int step = 0; step < 300; ++step) {
      const std::uint64_t durable = log.version();
      const HoldWrite write = history.change(log);
      const bool is_torn = history.random.chance(1, 4);
      const std::size_t cut = history.random.below(write.bytes.size());
      if (!is_torn) {
        files.write(write);
      } else if (history.random.chance(1, 2)) {
        files.write(write, 0, cut);
      } else {
        files.write(write, cut);
      }
      HoldLog next = small_log();
      files.read_into(next);
      // A torn write can also supply the part that the previous one lacked.
      REQUIRE(next.version() >= (is_torn ? durable : history.version));
      REQUIRE(ids_in(next) == history.holds_at.at(next.version()));
      if (is_torn || history.random.chance(1, 8)) log = std::move(next);
    }
  }
}

TEST_CASE("damage to any byte only takes the holds back to an earlier version, and is reported") {
  History history(1);
  Files files;
  HoldLog log = small_log();
  for (int step = 0; step < 120; ++step) {
    files.write(history.change(log));
    if (step % 7 != 0) continue;
    for (std::size_t file = 0; file < kHoldFiles; ++file) {
      for (std::size_t at = 0; at < files.bytes[file].size(); ++at) {
        Files damaged = files;
        at % 5 == 0 ? damaged.bytes[file].resize(at)
                    : void(damaged.bytes[file][at] ^= std::byte{4});
        HoldLog next = small_log();
        const bool is_reported = damaged.read_into(next)[file];
        REQUIRE(ids_in(next) == history.holds_at.at(next.version()));
        REQUIRE((is_reported || next.version() == history.version));
      }
    }
  }
}

TEST_CASE("the largest holds fit the reserved room, and no write grows with their number") {
  constexpr std::size_t kHolds = MinimumHolds::kHoldsMax;
  constexpr std::size_t kBytesOfHold = 32 + dlm::kMaxLockspaceName + dlm::kMaxResourceName;
  HoldLog log(std::size_t{1} << 20, 256);
  std::size_t moves = 0;
  std::size_t file = 0;
  for (std::uint64_t next = 1, batch = HoldLog::kChangesMax / 2; next < 3 * kHolds;) {
    HoldLog::Changes changes;
    for (const std::uint64_t end = next + batch; next < end; ++next) {
      if (next > kHolds) changes.ended.push_back(SessionId{next - kHolds});
      changes.stored.push_back(stored_hold(next, dlm::kMaxResourceName));
    }
    const std::size_t count = changes.size();
    const HoldWrite write = log.append(std::move(changes), next, 0s, kWall);
    REQUIRE(write.offset + write.bytes.size() <= kHoldFileBytes);
    REQUIRE(write.bytes.size() <= (256 + 5 * count + 1) * kBytesOfHold);
    moves += std::exchange(file, write.file) != write.file ? 1 : 0;
    batch = next > 2 * kHolds ? 16 : batch;
  }
  CHECK(moves > 2);
  CHECK(log.holds().size() == kHolds);
}

}  // namespace
}  // namespace lockd
