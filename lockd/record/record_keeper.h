// This node's record: what is durable, and what is to become so, with one write under way at a
// time, so that a late write of an old attempt never overwrites a newer one [safety rule 22]. What
// it says is decided by the replica.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "lockd/record/record.h"

namespace lockd {

// A write of the record that the driver is to make durable: encode_set_record() into
// slot_of(record.generation), then fdatasync, then Replica::handle_record_written(id).
struct RecordWrite {
  std::uint64_t id = 0;
  Record record;
};

class RecordKeeper {
 public:
  explicit RecordKeeper(std::optional<Record> durable) : durable_(std::move(durable)) {}

  // What is on disk for certain. None: this node is an amnesiac, and nothing is ever written.
  const std::optional<Record>& durable() const { return durable_; }
  bool voter() const { return durable_ && durable_->role == RecordRole::voter; }

  // Replaces what is wanted and not under way yet. The generation is set here.
  void want(Record record) { wanted_ = std::move(record); }
  void forget_wanted() { wanted_.reset(); }

  // What is or will be durable if all goes well: what the next change starts from.
  const Record& latest() const {
    return wanted_ ? *wanted_ : under_way_ ? under_way_->record : *durable_;
  }

  // Whether the last record that was wanted is durable.
  bool is_settled() const { return !wanted_ && !under_way_ && !failed_; }

  std::optional<RecordWrite> poll();

  // True if that was the write under way, and it is durable now.
  bool written(std::uint64_t id, bool ok);

 private:
  std::optional<Record> durable_;
  std::optional<Record> wanted_;
  std::optional<RecordWrite> under_way_;
  std::uint64_t last_id_ = 0;
  bool failed_ = false;
};

inline std::optional<RecordWrite> RecordKeeper::poll() {
  if (!durable_ || !wanted_ || under_way_) {
    return std::nullopt;
  }
  // The generation decides the slot. A write that failed may have left either content in its slot;
  // the next one takes the same generation, hence the same slot, and the durable record in the
  // other one stays.
  wanted_->generation = durable_->generation + 1;
  under_way_ = RecordWrite{++last_id_, std::move(*wanted_)};
  wanted_.reset();
  return under_way_;
}

inline bool RecordKeeper::written(std::uint64_t id, bool ok) {
  if (!under_way_ || under_way_->id != id) {
    return false;
  }
  if (ok) {
    durable_ = std::move(under_way_->record);
  }
  failed_ = !ok;
  under_way_.reset();
  return ok;
}

}  // namespace lockd
