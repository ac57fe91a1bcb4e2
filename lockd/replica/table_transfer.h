// Brings the table to the members that lack it. One holder serves a snapshot, and each newcomer
// loads it while it logs the commands that follow [safety rules 54 to 56, 60].
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "lockd/replica/chunk_window.h"
#include "lockd/replica/epoch_state.h"
#include "lockd/replica/snapshot_transfer.h"

namespace lockd {

class TableTransfer : private ReplicaContext {
 public:
  // `replayed` is called for each logged command when it is applied to the loaded table.
  TableTransfer(const ReplicaContext& context, Staging::Replayed replayed)
      : ReplicaContext(context), replayed_(std::move(replayed)) {}

  void on_configuration();
  void on(const Processor& origin, Want&& m);
  void on(const Processor& origin, Chunk&& m);
  void on(const Processor& origin, HoldTimes&& m);
  void on_snapshot(const Processor& origin, const Snapshot& m);

  // Every member counts the commands that the newcomers have to log, and sends none of its own
  // while they are too far ahead of the chunks [safety rule 54].
  void count_command(std::size_t bytes);
  bool holds_senders() const;

  // The bytes of the snapshot that have arrived, or 0 if no member is waiting for one.
  std::uint64_t bytes_loaded() const { return is_wanted() ? bytes_loaded_ : 0; }

  // Serving.
  void start_snapshot();
  std::optional<Chunk> poll_chunk(std::size_t room, State& state);
  [[nodiscard]] base::Steps freeze(State& state);
  bool contradicts(const Ready& ready) const;
  bool is_serving() const { return server_.has_value(); }
  void stop_serving() { server_.reset(); }

  // Loading, at a node that does not follow the epoch yet.
  void on_activate(const evs::Delivery& delivery, const Label& donor);
  void request();
  void on_command(const evs::Delivery& delivery);
  bool is_replaying() const { return staging_ && staging_->replaying(); }
  void replay_some();

  // A load that is complete may have sent READY, so no event may overtake a command that it replays
  // in steps [safety rule 145].
  bool is_complete() const { return staging_ && staging_->complete(); }
  [[nodiscard]] base::Steps finish_replay();

  HoldEnds take_hold_ends() { return std::move(staging_->hold_ends()); }
  EpochState::Table take_table(const Attempt& attempt);
  void stop_loading() {
    if (staging_) discards_.add(staging_);
  }

  void check_invariants() const;

 private:
  bool is_wanted() const;
  ChunkWindow new_window() const {
    return {config_.chunks_under_way, config_.chunks_under_way_max};
  }
  bool log_in_staging(const evs::Delivery& delivery);
  void review_staging(bool was_complete);

  Staging::Replayed replayed_;
  std::unique_ptr<Staging> staging_;
  std::optional<SnapshotServer> server_;
  ChunkWindow window_ = new_window();
  std::uint64_t bytes_loaded_ = 0;
  std::optional<std::int64_t> commands_ahead_;  // In bytes. It is set while chunks are missing.
  std::uint64_t snapshots_ = 0;
  std::map<std::uint64_t, std::uint64_t> snapshot_digests_;  // Of this ring's SNAPSHOTs, by number.
  bool snapshot_wanted_ = false;
  bool snapshot_sent_ = false;
};

}  // namespace lockd
