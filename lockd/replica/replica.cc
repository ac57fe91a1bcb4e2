#include "lockd/replica/replica.h"

#include <algorithm>
#include <utility>

#include "lockd/replica/impl.h"

namespace lockd {

Replica::Replica(const ReplicaConfig& config, Processor self, std::optional<Record> record)
    : impl_(std::make_unique<Impl>(config, self, std::move(record))) {}
Replica::~Replica() = default;

void Replica::handle_event(Instant now, evs::Event&& event, std::optional<Instant> delivered) {
  impl_->handle_event(now, std::move(event), delivered.value_or(now));
}

bool Replica::is_busy() const {
  return impl_->work_.is_busy() && !stop_reason();
}
Discards::Objects Replica::take_discards() {
  return impl_->discards_.take();
}
void Replica::set_ring_ended(bool ended) {
  impl_->ring_ended_ = ended;
}
void Replica::set_clocks_agree(bool agree) {
  impl_->clocks_agree_ = agree;
}
void Replica::set_wall_clock(Instant now, base::WallTime time) {
  impl_->ring_.set_wall_clock(now, time);
}

void Replica::handle_evidence(Instant now, const evs::TokenEvidence* evidence) {
  impl_->handle_evidence(now, evidence);
}
void Replica::handle_record_written(Instant now, std::uint64_t id, bool ok) {
  impl_->handle_record_written(now, id, ok);
}
DamagedHoldFiles Replica::read_holds(Instant now, const HoldFileContents& files) {
  impl_->ring_.set_time(now);
  return impl_->hold_keeper_.read(files);
}
std::optional<HoldWrite> Replica::poll_hold_write() {
  return impl_->poll_hold_write();
}
void Replica::handle_holds_written(Instant now) {
  impl_->handle_holds_written(now);
}
void Replica::handle_timeout(Instant now) {
  impl_->handle_timeout(now);
}
base::Result<void, SubmitError> Replica::submit(Instant now, const Command::Body& body) {
  return impl_->submit(now, body);
}
std::uint64_t Replica::last_command() const {
  return impl_->own_.last_number();
}

bool Replica::is_pending(std::uint64_t command) const {
  return impl_->own_.contains(command);
}

std::size_t Replica::pending_commands() const {
  return impl_->own_.size();
}

bool Replica::awaits_change() const {
  return impl_->own_.has_unapplied_change();
}
bool Replica::awaits_cache_entry() const {
  return impl_->own_.tokens_requested() > 0;
}

std::optional<base::Buffer> Replica::poll_multicast(std::size_t room) {
  return impl_->poll_multicast(room);
}
std::optional<RecordWrite> Replica::poll_record_write() {
  return impl_->ring_.stop_reason() ? std::nullopt : impl_->keeper_.poll();
}
std::optional<Effect> Replica::poll_effect() {
  return impl_->poll_effect();
}
std::vector<TableReport> Replica::take_reports() {
  return impl_->reports_.take();
}
std::vector<SessionId> Replica::take_changed_http_sessions() {
  return std::exchange(impl_->changed_http_sessions_, {});
}
bool Replica::tokens_reserved() const {
  return impl_->tokens_reserved();
}
std::optional<Duration> Replica::next_timeout() const {
  return impl_->next_timeout();
}
std::optional<Instant> Replica::lease_deadline() const {
  return impl_->lease_.deadline();
}
Duration Replica::lease_left(Instant now) const {
  return impl_->lease_.left(now);
}
Duration Replica::lease_left(Instant now, SessionId session, Generation generation) const {
  return impl_->lease_left(now, session, generation);
}
bool Replica::checks_sessions() const {
  return impl_->checks_.is_active();
}
bool Replica::has_room_for_check() const {
  return impl_->checks_.has_room();
}
void Replica::check_sessions(std::vector<SessionId> sessions) {
  impl_->checks_.check(std::move(sessions));
}
std::vector<CheckedSession> Replica::take_checked_sessions() {
  return impl_->checks_.take_results();
}
std::optional<Confirmation> Replica::confirmation_of(SessionId session,
                                                     Generation generation) const {
  return impl_->checks_.find(session, generation);
}
const State* Replica::table() const {
  return impl_->epoch_.serving() && !impl_->ring_ended_ ? last_table() : nullptr;
}
Duration Replica::promises_last(std::optional<SessionId> session) const {
  return impl_->expiry_.promises_last(session);
}
std::optional<Duration> Replica::hold_left(Instant now, SessionId id) const {
  if (!impl_->epoch_.serving()) return std::nullopt;
  return impl_->hold_timers_.end_of(id).transform(
      [&](Duration end) { return std::max(Duration::zero(), end - now.boot); });
}
std::optional<Duration> Replica::wait_left(Instant now, SessionId session) const {
  return impl_->expiry_.wait_left(now, session);
}
std::optional<ColdStart> Replica::cold_start(Instant now) const {
  return impl_->cold_start(now);
}
bool Replica::end_cold_start(Instant now, const base::RingId& ring) {
  return impl_->end_cold_start(now, ring);
}
bool Replica::is_overdue(Instant now, SessionId session) const {
  return impl_->expiry_.is_overdue(now, session);
}
Duration Replica::wait_for(Duration lease) const {
  return impl_->expiry_.wait_for(lease);
}
void Replica::set_format_hold(bool held) {
  impl_->members_.set_format_hold(held);
  impl_->on_format_hold_changed();
}
void Replica::confirm_update() {
  impl_->members_.confirm_update();
  impl_->on_format_hold_changed();
}
bool Replica::holds_format() const {
  return impl_->members_.holds_format();
}
Format Replica::known_format() const {
  return impl_->members_.known_format();
}
void Replica::set_lease_limit(Duration limit) {
  impl_->activation_.set_lease_limit(limit);
}
LeaseStatus Replica::leases() const {
  return impl_->leases();
}
Duration Replica::extra_margin() const {
  const ReplicaConfig& config = impl_->config_;
  return impl_->expiry_.wait_for(config.lease) - config.wait_for(config.lease);
}

const State* Replica::last_table() const {
  return impl_->epoch_.table ? &impl_->epoch_.table->state : nullptr;
}
std::uint64_t Replica::table_version() const {
  return impl_->table_version_;
}
std::uint64_t Replica::tables_replaced() const {
  return impl_->statistics_.snapshots_loaded + impl_->statistics_.cold_starts;
}

const std::vector<base::NodeId>& Replica::ring_nodes() const {
  return impl_->members_.ring_nodes();
}
bool Replica::poll_new_ring() {
  return impl_->members_.poll_new_ring() || impl_->activation_.poll_limit_changed();
}
void Replica::prepare_stop(Instant now) {
  impl_->prepare_stop(now);
}
void Replica::announce_stop() {
  impl_->announcements_.announce();
}
bool Replica::is_announcing_stop() const {
  return impl_->announcements_.is_announcing();
}
bool Replica::must_finish() const {
  return impl_->must_finish();
}
void Replica::finish() {
  impl_->finish();
}
std::optional<base::Buffer> Replica::save(bool with_table) const {
  return impl_->save(with_table);
}
base::Result<void, std::string> Replica::restore(base::Bytes file) {
  return impl_->restore(file);
}
bool Replica::may_stop(Instant now) const {
  return impl_->stopping_ && impl_->stopping_->may_stop(now);
}
std::vector<base::NodeId> Replica::disks_delaying_stop() const {
  return impl_->stopping_ ? impl_->stopping_->late_disks() : std::vector<base::NodeId>();
}
std::vector<base::NodeId> Replica::disks_delaying_epoch(Instant now) const {
  return impl_->activation_.disks_delaying_epoch(now);
}
MemberSetPtr Replica::member_set() const {
  return impl_->members_.member_set();
}
std::optional<std::uint64_t> Replica::attempt_of_ring() const {
  const std::optional<Round>& round = impl_->activation_.round();
  if (round && round->choice() != nullptr) return round->choice()->attempt.number;
  if (round && round->no_choice()) return 0;
  return std::nullopt;
}
MembersStatus Replica::members() const {
  return impl_->members_.members();
}
Notice Replica::notice() const {
  return impl_->members_.notice();
}
void Replica::handle_notice(Instant now, const Notice& notice) {
  impl_->members_.handle_notice(now, notice);
}
void Replica::handle_relative(Instant now, const Notice& notice) {
  impl_->members_.handle_relative(now, notice);
}
const Relatives& Replica::relatives() const {
  return impl_->members_.relatives();
}
OwnCluster Replica::own_cluster() const {
  return impl_->members_.own_cluster();
}
const Neighbours& Replica::neighbours() const {
  return impl_->members_.neighbours();
}
ReplicaPhase Replica::phase() const {
  return impl_->phase();
}
ReplicaStatus Replica::status(Instant now) const {
  return impl_->status(now);
}
const ReplicaStatistics& Replica::statistics() const {
  return impl_->statistics_;
}
const std::optional<std::string>& Replica::stop_reason() const {
  return impl_->ring_.stop_reason();
}
void Replica::set_watcher(TableWatcher* watcher) {
  impl_->watcher_ = watcher;
}
void Replica::set_observer(ReplicaObserver* observer) {
  impl_->observer_ = observer;
}

void Replica::shed_memory() {
  if (impl_->epoch_.table) impl_->epoch_.table->state.shed_memory();
}

void Replica::check_invariants() const {
  impl_->check_invariants();
}

}  // namespace lockd
