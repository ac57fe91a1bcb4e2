// What the table knows about the copies of its minimum holds on the members' disks, and which
// requests wait for them [safety rule 146]. Each beginning or end of a hold draws a new version
// from the counter of the fencing tokens, so versions also grow across cold starts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/steps.h"
#include "lockd/members/membership.h"
#include "lockd/state/minimum_holds.h"

namespace lockd {

class HoldStorage {
 public:
  // No hold begins while this many requests wait. Each further request has ended a hold.
  static constexpr std::size_t kWaitsMax = 2 * MinimumHolds::kHoldsMax;

  struct Wait {
    base::SessionId session{};
    base::RequestId request{};
    base::SessionId hold{};  // It is 0 if the request has ended holds.
  };

  struct Outcome {
    Wait wait;
    bool is_stored = false;
  };

  // The version of the last change, or 0 if there has never been a hold.
  std::uint64_t version() const { return version_; }
  void set_version(std::uint64_t version) { version_ = version; }

  // Programs may rely on all changes up to this version.
  std::uint64_t promised() const { return promised_; }
  void promise_all() { promised_ = version_; }

  // The holds, or only their times, have yet to be read from the disks [safety rule 148].
  bool is_restoring() const { return is_restoring_; }
  void set_restoring(bool is_restoring) { is_restoring_ = is_restoring; }

  // The disks report again in each epoch, because a file may have been lost in a restart.
  void forget_disks() { disks_.clear(); }
  void note_disk(const Disk& disk, std::uint64_t version);
  std::uint64_t version_at(base::NodeId node) const;

  // Promises what a majority has stored, in the set in force and in the wanted one.
  void count_disks(const Membership& membership);

  // Whether the wanted set may come into force [safety rule 150].
  bool allows_change(const Membership& membership) const;

  // The request waits for the present version, which no other request does.
  void add_wait(const Wait& wait);
  const std::map<std::uint64_t, Wait>& waits() const { return waits_; }

  void give_up_to(std::uint64_t version);

  // The requests up to this version have an outcome.
  std::uint64_t decided() const { return std::max(promised_, overdue_); }
  bool has_outcome() const { return !waits_.empty() && waits_.begin()->first <= decided(); }
  std::optional<Outcome> take_outcome();

  // It is 0 for a table that has never stored a hold.
  std::uint64_t digest() const;

  // read_image() needs an empty table, and marks the reader as failed if the bytes are invalid.
  [[nodiscard]] base::Steps write_image(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_image(base::ByteReader& in);

 private:
  struct Copy {
    StoreId store{};
    std::uint64_t version = 0;
  };

  std::uint64_t stored_by_majority(const MemberSet& set) const;
  void insert_wait(std::uint64_t version, const Wait& wait);

  std::uint64_t version_ = 0;
  std::uint64_t promised_ = 0;
  std::uint64_t overdue_ = 0;
  bool is_restoring_ = false;
  std::map<base::NodeId, Copy> disks_;
  std::map<std::uint64_t, Wait> waits_;
  std::uint64_t waits_digest_ = 0;
};

}  // namespace lockd
