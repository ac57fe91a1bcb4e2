#include "lockd/replica/table_transfer.h"

#include "base/check.h"
#include "base/mutant.h"

namespace lockd {

void TableTransfer::on_configuration() {
  if (staging_) staging_->lineage().pass(ring_.configuration());
  if (ring_.in_transition()) return;
  snapshot_wanted_ = snapshot_sent_ = false;
  snapshot_digests_.clear();
  commands_ahead_.reset();
  bytes_loaded_ = 0;
  window_ = new_window();
  if (server_) server_->interrupt();
}

void TableTransfer::on(const Processor&, Want&& m) {
  if (!epoch_.active || epoch_.active->server != self_ || !epoch_.follows()) {
    return;
  }
  if (m.rest && server_ && server_->id() == m.rest->id) {
    server_->resume(m.rest->offset);
  } else {
    snapshot_wanted_ = true;
  }
}

// One snapshot serves every newcomer that wants one when it is ordered.
void TableTransfer::start_snapshot() {
  if (snapshot_wanted_ && !snapshot_sent_ && (!server_ || server_->idle())) {
    snapshot_sent_ = true;
    ring_.send(Snapshot{++snapshots_});
  }
}

void TableTransfer::on_snapshot(const Processor& origin, const Snapshot& m) {
  const SnapshotId id{ring_.regular().id, m.number};
  if (epoch_.follows()) {
    snapshot_digests_[m.number] = epoch_.table->state.digest();
    if (origin == self_) {
      snapshot_wanted_ = false;
      snapshot_sent_ = false;
      server_.emplace(id, epoch_.table->state.digest(), config_.chunk_bytes);
      ++statistics_.snapshots_served;
    }
  } else if (!staging_ || staging_->reading()) {
    statistics_.snapshots_restarted += staging_ ? 1 : 0;
    stop_loading();
    staging_ = std::make_unique<Staging>(id, epoch_.new_lineage(), config_, replayed_);
  }
}

// The snapshot that this node serves is the table as it is now.
base::Steps TableTransfer::freeze(State& state) {
  if (!MUTANT("image_is_of_a_later_table")) co_yield base::elements_of(server_->freeze(state));
}

std::optional<Chunk> TableTransfer::poll_chunk(std::size_t room, State& state) {
  constexpr std::size_t kChunkOverhead = 128;
  if (!server_ || epoch_.active->server != self_ || room < config_.chunk_bytes + kChunkOverhead)
    return std::nullopt;
  if (MUTANT("image_is_of_a_later_table")) base::finish(server_->freeze(state));
  std::optional<Chunk> chunk = server_->next(window_.size());
  if (chunk && !MUTANT("chunk_window_is_fixed")) window_.on_sent(ring_.now().boot);
  return chunk;
}

bool TableTransfer::is_wanted() const {
  return epoch_.active && epoch_.active->holders.size() < ring_.regular().members.size();
}

void TableTransfer::count_command(std::size_t bytes) {
  if (commands_ahead_) *commands_ahead_ += static_cast<std::int64_t>(bytes);
}

bool TableTransfer::holds_senders() const {
  return commands_ahead_ && std::cmp_greater(*commands_ahead_, config_.staging_log_bytes_max / 4) &&
         is_wanted() && !MUTANT("senders_outrun_snapshot");
}

bool TableTransfer::contradicts(const Ready& ready) const {
  const auto known = snapshot_digests_.find(ready.id.number);
  return epoch_.follows() && ready.id.ring == ring_.regular().id &&
         known != snapshot_digests_.end() && known->second != ready.digest;
}

void TableTransfer::on_activate(const evs::Delivery& delivery, const Label& donor) {
  // A staging goes on if it is one of the chosen chain: then a holder was with it all the way
  // [safety rule 56].
  const bool keep =
      staging_ && (staging_->lineage().label() == donor || MUTANT("staging_kept_across_chains"));
  if (keep && log_in_staging(delivery)) {
    staging_->lineage() = epoch_.new_lineage();
    ++statistics_.stagings_kept;
  } else if (staging_) {
    stop_loading();
    ++statistics_.snapshots_restarted;
  }
  server_.reset();
}

void TableTransfer::request() {
  if (staging_ && staging_->complete()) {
    ring_.send(Ready{staging_->id(), staging_->image_digest()});
  } else if (staging_ && staging_->reading()) {
    ring_.send(Want{Want::Rest{staging_->id(), staging_->offset()}});
  } else if (!staging_) {
    ring_.send(Want{});
  }  // Else it replays, and wants nothing more.
}

void TableTransfer::on_command(const evs::Delivery& delivery) {
  if (!staging_ || log_in_staging(delivery)) return;
  // The log is full, so the node loads again from a later place in the order [safety rule 54].
  stop_loading();
  ++statistics_.snapshots_restarted;
  if (epoch_.active->confirmed) ring_.send(Want{});
}

base::Steps TableTransfer::finish_replay() {
  while (staging_ && !staging_->complete()) {
    staging_->replay_some(config_.replay_step);
    co_yield config_.records_per_step;
  }
}

// What is being delivered, in the log of the snapshot that loads. It may be what completes it.
bool TableTransfer::log_in_staging(const evs::Delivery& delivery) {
  const bool was_complete = staging_->complete();
  if (!staging_->log(delivery, ring_.delivered().boot)) {
    return false;
  }
  review_staging(was_complete);
  return true;
}

void TableTransfer::on(const Processor& origin, Chunk&& m) {
  if (!epoch_.active || origin != epoch_.active->server) {
    return;
  }
  if (origin == self_) window_.on_delivered(ring_.now().boot);
  if (origin == self_ && server_ && server_->id() == m.id) {
    server_->delivered();
  }
  bytes_loaded_ = m.offset + m.bytes.size();
  commands_ahead_ = commands_ahead_.value_or(0) - std::ssize(m.bytes);
  if (m.last) commands_ahead_.reset();
  if (!staging_ || epoch_.follows()) {
    return;
  }
  const bool was_complete = staging_->complete();
  staging_->add(m);
  review_staging(was_complete);
}

void TableTransfer::on(const Processor& origin, HoldTimes&& m) {
  if (!epoch_.active || origin != epoch_.active->server || !staging_) return;
  for (const HoldTime& time : m.times)
    staging_->hold_ends().limit(time.hold, ring_.delivered().boot, time.milliseconds_left);
}

// A bounded part of what the order brought while the image came. Not in a transition, which is
// short.
void TableTransfer::replay_some() {
  if (!ring_.in_transition() && staging_ && staging_->replaying()) {
    staging_->replay_some(config_.replay_step);
    review_staging(false);
  }
}

// A staging that is complete replays at once what comes from here on [safety rule 60]. In a ring
// that is not active yet, READY is sent when it is.
void TableTransfer::review_staging(bool was_complete) {
  if (staging_->broken())
    return ring_.stop(
        "state digest differs: the loaded snapshot does not match its sender's table");
  if (!was_complete && staging_->complete() && epoch_.active && epoch_.active->confirmed &&
      !ring_.in_transition()) {
    ring_.send(Ready{staging_->id(), staging_->image_digest()});
  }
}

EpochState::Table TableTransfer::take_table(const Attempt& attempt) {
  CHECK(staging_ && staging_->complete());
  EpochState::Table table{staging_->take(), staging_->lineage(), epoch_.active->steps, attempt};
  staging_.reset();
  return table;
}

void TableTransfer::check_invariants() const {
  CHECK(!staging_ || !epoch_.follows());
  CHECK(!server_ || epoch_.table);
}

}  // namespace lockd
