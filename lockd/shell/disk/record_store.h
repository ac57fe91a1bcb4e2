// The record on disk, in whichever of its two files it is: `record` while the cluster uses the
// first format, `record2` from the second one on. It owns which of them counts, and finds out when
// a file is lost, outdated or a copy: then the node gets a new, empty record, and with it no vote.
// All calls block on the disk: the daemon makes them from a worker thread.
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

// Names a disk as no other one.
base::Result<StoreId, std::string> draw_store();

// This file exists if `lockd init` made a voter, and nobody said that the cluster is meant to be a
// new one [safety rule 27].
std::string unconfirmed_path(const std::string& state_dir);

class RecordStore {
 public:
  // Why the record that was found does not count.
  enum class Loss : std::uint8_t {
    none,
    damaged,   // No slot of either file is valid.
    copied,    // It was written into another file: somebody has copied or restored it.
    outdated,  // A newer one was written in this folder: a backup was restored over it.
  };

  // The record in this folder, locked until the RecordStore goes. A copy gets a new store id.
  // `record2` lies in a new file afterwards, so that copies which were made before are known as
  // such.
  static base::Result<RecordStore, RecordFile::Error> open(const std::string& state_dir,
                                                           const ClusterId& cluster,
                                                           base::NodeId self);

  // What open() would find; nothing is changed.
  static base::Result<RecordStore, RecordFile::Error> examine(const std::string& state_dir,
                                                              const ClusterId& cluster,
                                                              base::NodeId self);

  // A copy counts from now on, because the original is gone for good: a person says so. The answer
  // is for people. [safety rule 41]
  static base::Result<std::string, std::string> accept_copy(const std::string& state_dir,
                                                            const ClusterId& cluster,
                                                            base::NodeId self);

  const Record& record() const { return record_; }
  Loss loss() const { return loss_; }
  bool is_founding_unconfirmed() const;
  std::string advice() const;  // What a loss means, and what to do; empty without one.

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
  bool uses_first_ = false;  // The first file may be valid, or its proof may be there.
  bool is_proven_ = false;   // `record.id` shows that the first file is no copy.
  bool is_second_ = false;   // The record was found in the second file.
  std::string marker_;       // The path of the generation marker; empty before the first one.
  Record record_;
  Loss loss_ = Loss::none;
};

}  // namespace lockd
