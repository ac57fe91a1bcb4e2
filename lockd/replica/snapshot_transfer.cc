#include "lockd/replica/snapshot_transfer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"

namespace lockd {

namespace {

// With each delivery that has to wait some that do are replayed, so that whoever orders much does
// not keep a newcomer from catching up.
constexpr std::size_t kChangesPerDelivery = 8;

// After a restart from a saved table, the nodes return in any order, and none loses its turn for
// it.
std::vector<base::NodeId> absent_nodes(const Activate& activate) {
  std::vector<base::NodeId> absent;
  if (activate.is_restart && !MUTANT("restart_makes_waiters_absent")) return absent;
  for (const Departure& departure : activate.departures) {
    const auto is_it = [&](const auto& member) { return member.first == departure.processor.node; };
    if (std::ranges::none_of(activate.reads, is_it) || MUTANT("returned_node_is_absent"))
      absent.push_back(departure.processor.node);
  }
  return absent;
}

}  // namespace

SnapshotServer::SnapshotServer(const SnapshotId& id, std::uint64_t digest, std::size_t chunk_bytes)
    : id_(id), digest_(digest), chunk_bytes_(chunk_bytes) {}

base::Steps SnapshotServer::freeze(State& state) {
  if (!std::exchange(frozen_, true))
    co_yield base::elements_of(writer_.emplace(state).write_head(state));
}

std::optional<Chunk> SnapshotServer::next(std::size_t under_way) {
  if (!sending_ || under_way_ >= under_way) {
    return std::nullopt;
  }
  if (next_ == chunks_.size()) {
    write();
  }
  Chunk chunk{id_, digest_, false, next_ * chunk_bytes_, chunks_[next_]};
  ++next_;
  sending_ = something_left();
  chunk.last = !sending_;
  ++under_way_;
  return chunk;
}

// One more chunk. With the last record the frozen copy goes.
void SnapshotServer::write() {
  base::Buffer chunk = std::move(begun_);
  base::ByteWriter out(chunk);
  while (chunk.size() < chunk_bytes_ && writer_) {
    if (!writer_->write_some(out, chunk_bytes_ - chunk.size())) {
      writer_.reset();
    }
  }
  const auto end =
      chunk.begin() + static_cast<std::ptrdiff_t>(std::min(chunk.size(), chunk_bytes_));
  begun_.assign(end, chunk.end());
  chunk.erase(end, chunk.end());
  chunks_.push_back(std::move(chunk));
}

bool SnapshotServer::something_left() const {
  return next_ < chunks_.size() || writer_ || !begun_.empty();
}

void SnapshotServer::delivered() {
  if (under_way_ > 0) {
    --under_way_;
  }
}

void SnapshotServer::interrupt() {
  sending_ = false;
  under_way_ = 0;
}

void SnapshotServer::resume(std::uint64_t offset) {
  next_ = static_cast<std::size_t>(std::min<std::uint64_t>(next_, offset / chunk_bytes_));
  sending_ = something_left();
}

Staging::Staging(const SnapshotId& id, Lineage lineage, const ReplicaConfig& config,
                 Replayed replayed)
    : id_(id), lineage_(std::move(lineage)), config_(config), replayed_(std::move(replayed)) {
  loader_.emplace(config.state_limits);
}

bool Staging::log(const evs::Delivery& delivery, base::Duration delivered) {
  if (complete()) {
    replay(delivery, delivered);
    return true;
  }
  if (MUTANT("log_after_snapshot_lost")) return true;
  log_bytes_ += delivery.payload.size();
  if (log_bytes_ > config_.staging_log_bytes_max + offset_) {
    return false;
  }
  log_.emplace_back(delivery, delivered);
  if (!work_.is_busy()) replay_some(kChangesPerDelivery);
  return true;
}

void Staging::add(const Chunk& chunk) {
  if (chunk.id != id_ || chunk.offset != offset_ || has_all_chunks_) {
    return;
  }
  loader_->add(chunk.bytes);
  offset_ += chunk.bytes.size();
  image_digest_ = chunk.digest;
  has_all_chunks_ = chunk.last || loader_->failed();
  if (!has_all_chunks_) return;
  work_.start(load());
  MUTANT("sessions_loaded_in_one_step") ? work_.finish()
                                        : void(work_.run(config_.records_per_step));
}

base::Steps Staging::load() {
  co_yield base::elements_of(loader_->read_rest(state_));
  loader_.reset();
  if (!state_ || state_->digest() != image_digest_) {
    state_.reset();
    log_.clear();
    broken_ = true;
  }
}

// At least one, whatever it changes.
void Staging::replay_some(std::size_t changes) {
  if (work_.is_busy()) return void(work_.run(config_.records_per_step));
  for (std::size_t changed = 0; changed < changes && replaying() && !work_.is_busy();) {
    const auto [delivery, delivered] = std::move(log_.front());
    log_.pop_front();
    log_bytes_ -= delivery.payload.size();
    changed += replay(delivery, delivered);
  }
}

bool Staging::complete() const {
  return state_ && !work_.is_busy() && (log_.empty() || MUTANT("ready_before_log_is_replayed"));
}

// How much it was: 1 for itself, and what it changed.
std::size_t Staging::replay(const evs::Delivery& delivery, base::Duration delivered) {
  std::optional<RingMessage> message = decode_ring_message(delivery.payload);
  CHECK(message.has_value());  // It was decoded when it was delivered.
  if (auto* activate = std::get_if<Activate>(&message->body)) {
    work_.start(replay_activate(delivery, std::move(*activate)));
    return 1 + work_.run(config_.records_per_step);
  }
  Command& command = std::get<Ordered>(message->body).command;
  if (std::holds_alternative<NodePresent>(command.body)) {
    work_.start(replay_presence(delivery, std::move(command)));
    return 1 + work_.run(config_.records_per_step);
  }
  Effects nobody_is_told;
  state_->apply(delivery.sender, command, nobody_is_told);
  for (const Effect& effect : nobody_is_told) {
    const auto* changed = std::get_if<HoldChanged>(&effect);
    if (changed != nullptr && !MUTANT("replayed_hold_counts_from_ready"))
      hold_ends_.follow(*state_, changed->hold, delivered);
  }
  replayed_(delivery, *state_, nobody_is_told);
  return 1 + nobody_is_told.size() + state_->changes().size();
}

base::Steps Staging::replay_activate(evs::Delivery delivery, Activate activate) {
  Effects nobody_is_told;
  co_yield base::elements_of(apply_activate(delivery.ring, activate, *state_, nobody_is_told));
  replayed_(delivery, *state_, nobody_is_told);
}

base::Steps Staging::replay_presence(evs::Delivery delivery, Command command) {
  Effects nobody_is_told;
  co_yield base::elements_of(state_->apply_presence(delivery.sender, command, nobody_is_told));
  replayed_(delivery, *state_, nobody_is_told);
}

State Staging::take() {
  CHECK(state_.has_value());
  return std::move(*state_);
}

base::Steps apply_activate(RingId ring, const Activate& activate, State& state, Effects& effects) {
  state.raise_token_base(activate.token_base);
  const std::vector<base::NodeId> absent = absent_nodes(activate);
  co_yield base::elements_of(state.apply_departures(ring, activate.departures, effects, absent));
  state.begin_membership(activate.set, activate.reads);
  state.set_lease_terms(activate.leases);
  if (activate.is_restart && !state.minimum_holds().all().empty() &&
      !MUTANT("saved_holds_begin_again"))
    state.begin_restoring_holds();
}

}  // namespace lockd
