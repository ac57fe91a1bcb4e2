// Stores the voting record: in the file `record` in cluster format 1, and in `record2` from format
// 2 on. It decides which file is authoritative, and detects a lost, outdated or copied file. In
// that case the node gets a new, empty record and has no vote. All calls block on the disk, so the
// daemon makes them from a worker thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/result.h"
#include "lockd/record/record.h"
#include "lockd/record/set_record.h"
#include "lockd/shell/disk/record_file.h"

namespace lockd {

// Generates a random id that uniquely identifies a store.
base::Result<StoreId, std::string> draw_store();

// This file exists if `lockd init` created a voter and the operator did not confirm that the
// cluster is meant to be new [safety rule 27].
std::string unconfirmed_path(const std::string& state_dir);

// This file exists if the cluster's uuid was generated together with the record [safety rule 91].
std::string new_uuid_path(const std::string& state_dir);

class RecordStore {
 public:
  // Why the record that was found is not valid.
  enum class Loss : std::uint8_t {
    none,
    damaged,   // No slot of either file is valid.
    copied,    // It was written to a different file, and then copied or restored.
    outdated,  // A newer one was written in this directory: a backup was restored over it.
  };

  // Opens the record in this directory, and locks it for the lifetime of the RecordStore. A copy
  // gets a new store id. `record2` is rewritten as a new file, so that earlier copies can be
  // detected.
  static base::Result<RecordStore, RecordFile::Error> open(const std::string& state_dir,
                                                           const ClusterId& cluster,
                                                           base::NodeId self);

  // What open() would find; nothing is changed.
  static base::Result<RecordStore, RecordFile::Error> examine(
      const std::string& state_dir, const ClusterId& cluster, base::NodeId self,
      RecordFile::Lock lock = RecordFile::Lock::exclusive);

  // Accepts a copy as valid, because the operator has declared the original permanently gone.
  // Returns a message for the user. [safety rule 41]
  static base::Result<std::string, std::string> accept_copy(const std::string& state_dir,
                                                            const ClusterId& cluster,
                                                            base::NodeId self);

  const Record& record() const { return record_; }
  Loss loss() const { return loss_; }
  bool is_founding_unconfirmed() const;

  // Whether the uuid was generated with this record, which has not taken part in a founding yet.
  bool has_new_uuid() const;
  std::string advice() const;  // Explains the loss and what to do. Empty if there is no loss.

  // Durable on success. After a failure a record of the same generation has to be written next.
  base::Result<void, std::string> write(const Record& record);

 private:
  RecordStore(std::string state_dir, RecordFile first)
      : state_dir_(std::move(state_dir)), first_(std::move(first)) {}

  std::string second_path() const { return state_dir_ + "/record2"; }
  std::string copy_path() const { return state_dir_ + "/record2.copy"; }
  std::string proof_path() const { return state_dir_ + "/record.id"; }
  void move_marker(const Record& durable);
  base::Result<void, std::string> leave_first();
  base::Result<void, std::string> write_second(const Record& record);
  base::Result<void, std::string> renew_first();
  base::Result<void, std::string> renew_second();
  base::Result<void, std::string> begin_anew(const ClusterId& cluster, base::NodeId self,
                                             const Record& lost);

  std::string state_dir_;
  RecordFile first_;
  bool uses_first_ = false;  // The first file may be valid, or its proof may exist.
  bool is_proven_ = false;   // `record.id` shows that the first file is not a copy.
  bool is_second_ = false;   // The record was found in the second file.
  std::string marker_;       // The path of the generation marker; empty before the first one.
  Record record_;
  Loss loss_ = Loss::none;
};

}  // namespace lockd
