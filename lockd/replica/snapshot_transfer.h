// The table on its way to members that have none: the image at its server, cut into chunks, and the
// staging at a newcomer, which is no table before its READY. Both go in bounded steps; when they
// are sent, kept and dropped is the replica's business [safety rules 53 to 60].
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "base/steps.h"
#include "evs/event.h"
#include "lockd/replica/config.h"
#include "lockd/replica/hold_ends.h"
#include "lockd/replica/lineage.h"
#include "lockd/replica/ring_message.h"
#include "lockd/state/image_loader.h"
#include "lockd/state/image_writer.h"
#include "lockd/state/state.h"

namespace lockd {

// The image of a table at the place of a SNAPSHOT in the order, written as it is sent, and kept for
// those that want the rest of it once more.
class SnapshotServer {
 public:
  // A chunk has so many bytes, but for the last; the digest is the state's.
  SnapshotServer(const SnapshotId& id, std::uint64_t digest, std::size_t chunk_bytes);

  // To be run before next(): the image is of the state as it is now, which may go on afterwards. A
  // second call does nothing. One server of a state at a time: CHECK.
  [[nodiscard]] base::Steps freeze(State& state);

  const SnapshotId& id() const { return id_; }

  // The next chunk to multicast, which is written now if it was not before; none if all are sent,
  // or too many are under way.
  std::optional<Chunk> next(std::size_t under_way);

  // One of its chunks was delivered here.
  void delivered();

  // The ring has changed: what was under way may be lost, and nothing goes on before resume().
  void interrupt();

  // Somebody wants the rest from here on.
  void resume(std::uint64_t offset);

  // Nothing is left to send or under way.
  bool idle() const { return !sending_ && under_way_ == 0; }

 private:
  void write();
  bool something_left() const;

  SnapshotId id_;
  std::uint64_t digest_ = 0;
  std::size_t chunk_bytes_;
  std::optional<State::Writer> writer_;  // While there is something to write.
  std::deque<base::Buffer> chunks_;      // In pieces, since a long buffer grows by jumps.
  base::Buffer begun_;                   // What was written beyond them.
  std::size_t next_ = 0;                 // Of the chunks.
  std::size_t under_way_ = 0;
  bool frozen_ = false;
  bool sending_ = true;
};

// What a newcomer has so far: it reads the image, then replays what came after it, and is complete
// when it has caught up.
class Staging {
 public:
  // Hears of each step that is replayed, and of the state after it.
  using Replayed = std::function<void(const evs::Delivery&, const State&, const Effects&)>;

  // Begins at the delivery of a SNAPSHOT in an active epoch; `lineage` is that of the epoch's
  // tables. `config` must outlive the staging.
  Staging(const SnapshotId& id, Lineage lineage, const ReplicaConfig& config, Replayed replayed);

  const SnapshotId& id() const { return id_; }
  Lineage& lineage() { return lineage_; }
  const Lineage& lineage() const { return lineage_; }

  // What the order brings after the SNAPSHOT: the delivery of a command or of an ACTIVATE. Replays
  // it at once if nothing is before it, otherwise a few of those that are, so that they grow fewer.
  // False if the log is full: the staging is of no use any more.
  bool log(const evs::Delivery& delivery, base::Duration delivered);

  // A chunk that does not continue what is here is ignored.
  void add(const Chunk& chunk);

  // Once all chunks are here, this reads some more of the image, or else replays deliveries of the
  // log until they have changed about so much.
  void replay_some(std::size_t changes);

  // Whether chunks are missing.
  bool reading() const { return !has_all_chunks_; }

  // Bytes of the image that are here.
  std::uint64_t offset() const { return offset_; }

  // Whether replay_some() has something to do.
  bool replaying() const { return work_.is_busy() || (state_ && !log_.empty()); }

  // The state is here, as it is at this place in the order.
  bool complete() const;

  // The image was no state, or not the one that was promised: a bug on one side.
  bool broken() const { return broken_; }

  // Of the image, as the holders saw it at the SNAPSHOT.
  std::uint64_t image_digest() const { return image_digest_; }

  // The table, when READY was delivered.
  State take();

  // What the server and the replayed commands have said about the minimum holds.
  HoldEnds& hold_ends() { return hold_ends_; }

 private:
  std::size_t replay(const evs::Delivery& delivery, base::Duration delivered);
  base::Steps replay_activate(evs::Delivery delivery, Activate activate);
  base::Steps replay_presence(evs::Delivery delivery, Command command);
  base::Steps load();

  SnapshotId id_;
  Lineage lineage_;
  const ReplicaConfig& config_;
  Replayed replayed_;
  std::optional<State::Loader> loader_;  // While it reads.
  std::uint64_t offset_ = 0;
  std::uint64_t image_digest_ = 0;
  std::size_t log_bytes_ = 0;
  std::deque<std::pair<evs::Delivery, base::Duration>> log_;
  HoldEnds hold_ends_;
  std::optional<State> state_;
  bool has_all_chunks_ = false;
  bool broken_ = false;
  base::StepRunner work_;  // The end of the load, or an ACTIVATE. The log waits for it.
};

// Applies an ACTIVATE that has a donor to a table of that donor's label.
[[nodiscard]] base::Steps apply_activate(RingId ring, const Activate& activate, State& state,
                                         Effects& effects);

}  // namespace lockd
