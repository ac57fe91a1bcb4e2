// Stores the voting record in the file `record2`, and detects a lost, outdated or copied file. In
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

// Whether the directory has a voting record, or may have one. An interrupted `lockd init` leaves
// none.
bool has_record(const std::string& state_dir);

// Returns the record in `record.inherited`, or nothing if that file is missing or damaged.
base::Result<std::optional<Record>, std::string> read_inherited_file(const std::string& state_dir);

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

  // What open() would find; nothing is changed. Both refuse a record that needs a migration.
  static base::Result<RecordStore, RecordFile::Error> examine(
      const std::string& state_dir, const ClusterId& cluster, base::NodeId self,
      RecordFile::Lock lock = RecordFile::Lock::exclusive);

  // Like examine(), but it accepts a record of any cluster format.
  static base::Result<RecordStore, RecordFile::Error> read(
      const std::string& state_dir, const ClusterId& cluster, base::NodeId self,
      RecordFile::Lock lock = RecordFile::Lock::exclusive);

  // Writes the first record into an existing directory. Returns errno, or 0 once it is durable.
  static int create(const std::string& state_dir, const Record& record);

  // Accepts a copy as valid, because the operator has declared the original permanently gone.
  // Returns a message for the user. [safety rule 41]
  base::Result<std::string, std::string> accept_copy();

  // Whether the record is a copy, or a daemon has put one aside and has had no vote since.
  bool has_copy() const;

  // What an earlier release has left in the file `record`, even if `record2` is newer.
  const std::optional<Record>& format1_record() const { return first_.record(); }

  // The oldest cluster format in either file.
  base::Format oldest_format() const;

  const Record& record() const { return record_; }
  Loss loss() const { return loss_; }
  bool is_founding_unconfirmed() const;

  // Whether the uuid was generated with this record, which has not taken part in a founding yet.
  bool has_new_uuid() const;
  std::string advice() const;  // Explains the loss and what to do. Empty if there is no loss.

  // Durable on success. After a failure a record of the same generation has to be written next.
  base::Result<void, std::string> write(const Record& record);

  // Atomically makes this the only record, in a new file. It must not be older than the one before.
  base::Result<void, std::string> replace(Record record);

 private:
  RecordStore(std::string state_dir, const ClusterId& cluster, RecordFile first)
      : state_dir_(std::move(state_dir)), cluster_(cluster), first_(std::move(first)) {}

  std::string copy_path() const { return state_dir_ + "/record2.copy"; }
  base::Result<Record, std::string> record_to_start_with() const;
  void keep_copy() const;
  void move_marker(const Record& durable);
  base::Result<void, std::string> retire_first();

  std::string state_dir_;
  ClusterId cluster_;
  RecordFile first_;
  bool is_original_ = false;  // The record is in the file into which it was written.
  std::string marker_;        // The path of the generation marker; empty before the first one.
  Record record_;
  Loss loss_ = Loss::none;
};

}  // namespace lockd
