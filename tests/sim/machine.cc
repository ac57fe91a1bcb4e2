#include "tests/sim/machine.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "lockd/record/legacy.h"
#include "lockd/record/set_record.h"
#include "tests/sim/ballast.h"
#include "tests/sim/group_table.h"

namespace sim {

namespace {

using std::chrono::milliseconds;
using Call = WorkChecker::Call;

// Datagrams and requests arrive between two steps of long work.
constexpr Duration kStepPauseMax = std::chrono::microseconds(200);

// Simulated clients are slow, so the clock is too. Their cached locks can then outrun it.
constexpr base::TokenClock kSlowTokenClock{4000};

base::WallTime draw_wall_clock_error(base::Random& random) {
  using std::chrono::years;
  constexpr base::WallTime kErrors[] = {milliseconds(0), milliseconds(1500), milliseconds(90'000),
                                        years(50), years(500)};
  return kErrors[random.below(std::size(kErrors))] * (random.chance(1, 2) ? 1 : -1);
}

evs::net::ClusterKey cluster_key() {
  evs::net::ClusterKey key;
  key.cluster.fill(std::byte{0x11});
  return key;
}

evs::net::Salt draw_salt(base::Random& random) {
  evs::net::Salt salt;
  for (auto& byte : salt) byte = static_cast<std::byte>(random.below(256));
  return salt;
}

// Some lives run a program that knows the cluster's cipher alone.
evs::net::Aead* offered_by(const evs::net::Salt& salt, SealChecker& seal_checker) {
  return std::to_integer<unsigned>(salt[0]) % 4 == 0 ? nullptr : &seal_checker.aead();
}

// Some lives begin shortly before their sub-key ends.
std::uint64_t draw_counter(base::Random& random) {
  const std::uint64_t sub_key_end = std::uint64_t{1} << evs::net::kSubKeyBits;
  return random.chance(1, 4) ? sub_key_end - 1 - random.below(500) : 1;
}

evs::Config ring_config(std::size_t index, const RunOptions& options) {
  evs::Config config;
  config.self = node_id(index);
  for (std::size_t i = 0; i < options.nodes; ++i) config.nodes.push_back(node_id(i));
  if (options.numbers_near_32_bits) {
    const std::uint64_t end = std::uint64_t{1} << 32;
    config.first_sequence = end - 1 - options.seed % 64;
    config.first_ring_sequence = end - 2 - index - options.seed % 16;
  }
  // Some members are told later than others; here one is not told at all.
  config.floor_moves = options.floor_moves && (options.seed + index) % 8 != 0;
  config.heartbeats = options.ring_heartbeats();
  if (options.seed / 16 % 2 == 1 && (options.seed + index) % 16 != 0 && !options.plan)
    config.collect_from_members = 3;
  if (options.plan) {
    config.floor_moves = true;
    config.window_growth = 8;  // As in lockd/shell/config.cc.
  }
  // A solo lasts half of it, and simulated senders are slow.
  if (options.lone_sender) config.token_retransmit = milliseconds(30);
  if (options.turns) config.token_retransmit = milliseconds(60);
  if (options.small_windows) {
    config.personal_window = 2;
    config.rotation_window = 5;
    config.outstanding_max = 16;
    // A batch is short here, and still has a tail in half of the runs.
    config.acknowledge_packets_max = 1;
    config.accelerated_window = options.seed % 2;
    config.datagram_bytes_max = 512;
  }
  return config;
}

// Short leases and few tokens, so that waits run out and ranges end within a run.
lockd::ReplicaConfig replica_config(std::size_t index, const RunOptions& options, Duration lease,
                                    lockd::Format reads, std::vector<lockd::ReplicaNode> listed) {
  lockd::ReplicaConfig config;
  config.cluster = kCluster;
  config.self = node_id(index);
  config.reads = reads;
  config.nodes = std::move(listed);
  config.lease = lease;
  config.lease_margin = options.lease_margin;
  config.clock_drift_ppm = std::max<std::uint32_t>(options.drift_of(index), 1);
  if (options.restarts.orderly) config.table_wait = std::chrono::minutes(1);
  if (options.plan) return config;
  config.digest_interval = options.lone_sender ? 64 : 8;
  config.token_range = 64;
  config.holds_per_write = 8;
  if (options.workload == Workload::holds && options.seed % 2 == 0)
    config.hold_store_timeout = std::chrono::milliseconds(700);
  config.hold_file_bytes_min = 256U << options.seed % 4;
  if (options.disaster != Disaster::none) config.token_clock = kSlowTokenClock;
  config.chunk_bytes = options.chunk_bytes > 0 ? options.chunk_bytes : 256;
  if (options.chunk_bytes > 0) config.chunks_under_way = config.chunks_under_way_max = 1;
  // Sometimes each search for a deadlock is too long for one command.
  if (options.seed % 3 != 2) config.state_limits.looks = options.seed % 3 == 0 ? 1 : 8;
  if (options.seed % 4 == 1) config.records_per_step = 4;
  if (options.purge_step > 0) config.state_limits.purge_step = options.purge_step;
  if (const auto& tiny = options.limits) {
    dlm::Limits& locks = config.state_limits.locks;
    locks.locks = locks.resources = tiny->locks;
    config.state_limits.sessions.sessions_per_user_max = tiny->sessions_per_user;
  }
  return config;
}

// Machine i is bit i, whatever the nodes are that a ring member knows.
evs::NodeMask machines_of(evs::NodeMask to, const std::vector<base::NodeId>& nodes) {
  evs::NodeMask machines = 0;
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    machines |= (to >> i & 1) << (base::value(nodes[i]) - 1);
  }
  return machines;
}

}  // namespace

base::NodeId node_id(std::size_t index) {
  return base::NodeId{static_cast<std::uint32_t>(index + 1)};
}

std::vector<lockd::ReplicaNode> all_listed(const RunOptions& options) {
  std::vector<lockd::ReplicaNode> listed;
  for (std::size_t i = 0; i < options.nodes; ++i) {
    listed.push_back({node_id(i), options.votes_of(i), options.witness && i + 1 == options.nodes});
  }
  return listed;
}

Machine::Life::Life(const evs::Config& config, base::Random& random, Instant now,
                    SealChecker& seal_checker, evs::TraceSink* trace, std::uint32_t number)
    : salt(draw_salt(random)),
      sealer(seal_checker.aead(), cluster_key(), config.self, salt, draw_counter(random),
             offered_by(salt, seal_checker)),
      opener(seal_checker, cluster_key(), config.self, salt, config.nodes,
             offered_by(salt, seal_checker)),
      plain_wire(config.self, number),
      node(config, base::Incarnation{random.u64()}, random.fork(), now, trace) {}

Machine::Machine(std::size_t index, const RunOptions& options, base::Random random,
                 SealChecker& seal_checker, MachineObserver& observer)
    : index_(index),
      options_(options),
      random_(random),
      clock_(random_, options.clocks, options.drift_of(index)),
      seal_checker_(seal_checker),
      observer_(observer),
      config_(ring_config(index, options)),
      machines_(config_.nodes),
      listed_(all_listed(options)),
      disk_(index, ++disks_, lockd::RecordRole::voter),
      reads_(options.updates ? lockd::kOldestFormat : lockd::kNewestFormat) {}

void Machine::start(Duration true_time) {
  CHECK(!running());
  paused = false;
  reads_ = installed_.value_or(reads_);
  const Instant now = clock_.at(true_time);
  evs::TraceSink* trace = this;
  life_ = std::make_unique<Life>(config_, random_, now, seal_checker_, trace, ++lives_);
  if (options_.with_daemons()) {
    lockd::DaemonConfig config =
        lockd::DaemonConfig::from(replica_config(index_, options_, lease_, reads_, listed_));
    config.replica.lease_limit = lease_limit();
    // The mark stays on the first disk for ever.
    config.replica.new_uuid = options_.new_uuid && index_ == 0 && disks_ == 1;
    config.replica.boot_id = boots();
    config.replica.machine_id = machine_id;
    config.sessions.notes = notes;
    if (copy_notes && machine_id != 0 && std::exchange(copy_notes->boot, boots()) != boots())
      copy_notes->folder.reset();
    config.sessions.copy_notes = copy_notes;
    config.sessions.copy_window_min = kReturnWindow;
    config.sessions.copy_window_max = 3 * kReturnWindow;
    config.replica.cluster = cluster_;
    if (disk_.record()->last_active.number == 0) {
      config.replica.inherited = inherited_.set;
      config.replica.inherited_drift_ppm = inherited_.drift_max_ppm;
    }
    // In some runs a right is given early, and kept for long.
    lockd::RightsConfig& rights = config.sessions.rights;
    rights.uses.least = options_.seed % 5 == 0 ? 2 : 1;
    rights.uses.lasting = 255;
    rights.lent_after = 1;
    if (options_.seed % 2 == 0) rights.uses.held_max = std::chrono::milliseconds(200);
    if (options_.seed % 7 < 3) rights.unused_max = std::chrono::milliseconds(300);
    rights.new_places = [this](lockd::ConnectionId connection) {
      auto places = std::make_shared<liblock::protocol::LentPlaces>();
      return observer_.on_places(connection, places) ? places : nullptr;
    };
    if (options_.has_backlogs()) {
      config.sessions.work_in_flight_max = options_.backlogs.work_in_flight;
      config.results_per_turn = options_.backlogs.results_per_turn;
    }
    if (options_.has_ballast) Ballast::scale_down(config);
    life_->work = WorkChecker(options_.has_ballast ? Ballast::kScale : 1);
    life_->daemon.emplace(config, life_->node.self(), disk_.record(), [this] {
      lockd::Secret secret;
      for (auto& byte : secret.bits) byte = static_cast<std::byte>(random_.below(256));
      return secret;
    });
    life_->backlog.emplace(*life_->daemon, config_.token_timeout,
                           Duration(milliseconds(1)) / Ballast::kScale,
                           [this] { return read_work_clock(); });
    life_->daemon->set_observer(&observer_);
    load_table();
    life_->daemon->set_format_hold(holds_format() && reads_ == lockd::kNewestFormat);
    if (update_confirmed_ && reads_ == lockd::kNewestFormat) life_->daemon->confirm_update();
    if (options_.wall_clocks == WallClocks::wrong)
      wall_clock_error_ = draw_wall_clock_error(random_);
    load_holds(true_time);
  }
  drain(now);
}

std::uint64_t Machine::clock_ceiling(Duration true_time) const {
  const auto clock = options_.has_ballast ? lockd::ReplicaConfig().token_clock : kSlowTokenClock;
  return clock.ceiling(wall_time(true_time));
}

// As in lockd/shell/disk/saved_table_file.cc.
void Machine::load_table() {
  if (saved_file && saved_file->boot != boots()) saved_file.reset();
  if (!saved_file) return;
  const SavedFile file = *saved_file;
  if (!MUTANT("saved_table_not_removed")) saved_file.reset();
  if (life_->daemon->restore(file.bytes) && daemon().replica().last_table() != nullptr)
    observer_.on_table_restored(index_, file.writer);
}

void Machine::load_holds(Duration true_time) {
  const base::WallTime before = std::exchange(disk_.clock_error, wall_clock_error_);
  if (wall_clock_error_ > before) disk_.clock_ahead = true_time;
  if (wall_clock_error_ < before) disk_.clock_back = true_time;
  const Instant now = clock_.at(true_time);
  if (options_.wall_clocks != WallClocks::unset)
    life_->daemon->set_wall_clock(now, wall_time(true_time));
  life_->daemon->read_holds(now, disk_.hold_files());
}

// As in Service::end(). A write that is waiting for its next try is never reported.
void Machine::save_table(Instant now, bool disk_works) {
  lockd::Daemon& daemon = *life_->daemon;
  life_->backlog->apply_all(now);
  const bool finishes = daemon.replica().must_finish();
  if (finishes) {
    life_->node.finish(now);
    while (auto event = life_->node.poll_event()) {
      observer_.on_last_event(index_, *event);
      daemon.handle_event(now, std::move(*event));
    }
    daemon.finish();
  }
  if (writing_ && !write_failed_) daemon.handle_record_written(now, writing_->id, true);
  if (const auto write = finishes ? poll_record_write() : std::nullopt) {
    disk_works ? disk_.write(write->record) : disk_.write_in_part(write->record, random_);
    daemon.handle_record_written(now, write->id, disk_works);
  }
  if (auto bytes = daemon.replica().save()) {
    observer_.on_bytes(index_, "saved table", *bytes);
    saved_file = {std::move(*bytes), processor(), boots()};
  }
}

std::optional<lockd::RecordWrite> Machine::poll_record_write() {
  auto write = life_->daemon->poll_record_write();
  if (write) observer_.on_bytes(index_, "record", lockd::encode_set_record(write->record, {}));
  return write;
}

// A write under way is on the disk whole, or in part, or not at all.
void Machine::crash() {
  observer_.on_life_ends(index_);
  seal_checker_.life_ended(life_->salt);
  if (life_->daemon) wanted_at_crash_ = daemon().replica().members().wanted;
  life_.reset();
  paused = false;
  leaving_ = write_failed_ = false;
  if (writing_ && random_.chance(2, 3)) disk_.write_in_part(writing_->record, random_);
  writing_.reset();
  if (writing_holds_ && random_.chance(2, 3)) disk_.write_in_part(*writing_holds_, random_);
  writing_holds_.reset();
}

std::vector<lockd::MemberSetPtr> Machine::pending_sets() const {
  std::vector<lockd::MemberSetPtr> sets;
  if (auto wanted = running() ? daemon().replica().members().wanted : wanted_at_crash_)
    sets.push_back(std::move(wanted));
  if (!writing_) return sets;
  for (const lockd::Attempt& attempt : writing_->record.attempts) {
    if (attempt.basis) sets.push_back(attempt.basis->set);
  }
  return sets;
}

void Machine::stop(Duration true_time) {
  leaving_ = true;
  if (!life_->daemon) return;
  const Instant now = clock_.at(true_time);
  life_->daemon->prepare_stop(now);
  drain(now);
}

bool Machine::may_leave(Duration true_time) const {
  return leaving_ && (!life_->daemon || life_->daemon->may_leave(clock_.at(true_time)));
}

// The shell waits for a write under way, but no longer retries one that has failed.
void Machine::leave(Duration true_time, bool disk_works) {
  const Instant now = clock_.at(true_time);
  life_->node.leave(now);
  while (auto transmit = life_->node.poll_transmit()) {
    send(evs::net::RecordType::ring, machines_of(transmit->to, life_->node.config().nodes),
         transmit->datagram);
  }
  if (writing_ && !write_failed_) disk_.write(writing_->record);
  if (life_->daemon) save_table(now, disk_works);
  writing_.reset();
  crash();
}

// The ratios are those of lockd/shell/config.cc.
void Machine::set_token_timeout(Duration timeout) {
  CHECK(!running());
  const Duration token = timeout > Duration(0) ? timeout : evs::Config().token_timeout;
  config_.token_timeout = token;
  config_.token_retransmit = std::max<Duration>(token / 150, milliseconds(1));
  config_.token_hold_max = std::min(token / 3, options_.lease / 8);
  config_.consensus_timeout = token * 6 / 5;
  config_.join_interval = token / 12;
  config_.presence_interval = 2 * token / 3;
  config_.fail_to_receive_timeout = 3 * token;
}

void Machine::confirm_update(Duration true_time) {
  update_confirmed_ = true;
  if (!running()) return;
  life_->daemon->confirm_update();
  drain(clock_.at(true_time));
}

void Machine::set_lease_limit(Duration true_time, Duration limit) {
  lease_limit_ = limit;
  if (!running()) return;
  life_->daemon->set_lease_limit(lease_limit());
  drain(clock_.at(true_time));
}

Duration Machine::lease_limit() const {
  return std::max(lease_, lease_limit_);
}

void Machine::record_lease_limit() {
  lockd::Record record = *disk_.record();
  record.lease_max = lease_limit();
  disk_.write(record);
}

void Machine::new_disk(lockd::RecordRole role) {
  CHECK(!running());
  disk_ = Disk(index_, ++disks_, role);
}

void Machine::was_active(std::uint64_t epoch, const lockd::MemberSetPtr& set) {
  lockd::Record record = *disk_.record();
  ++record.generation;
  record.set = set;
  record.last_active = {epoch, set->founded};
  // A disaster can only preserve what the records knew before it.
  if (options_.disaster != Disaster::none) {
    record.lease_max = options_.disaster == Disaster::restore ? lease_limit() : lease_;
    record.drift_max_ppm = options_.drift_max();
  }
  disk_.write(record);
}

base::WallTime Machine::wall_time(Duration true_time) const {
  return base::TokenClock::kOrigin + std::chrono::years(1) +
         std::chrono::floor<base::WallTime>(true_time) + wall_clock_error_;
}

void Machine::recover(Duration true_time, const lockd::ClusterId& cluster) {
  cluster_ = cluster;
  // As in record_to_inherit(), a cluster that was never founded passes on what it inherited.
  if (disk_.record()->set != nullptr) inherited_ = *disk_.record();
  const lockd::Legacy legacy =
      lockd::recovered_legacy(inherited_.set != nullptr ? inherited_ : *disk_.record(),
                              {clock_ceiling(true_time), lease_limit()});
  const Disk old = disk_;
  new_disk(lockd::RecordRole::voter);
  if (legacy.keeps_holds) disk_.take_holds_from(old);
  lockd::Record record = *disk_.record();
  record.token_ceiling = legacy.token_ceiling;
  record.lease_max = legacy.lease;
  disk_.write(record);
}

void Machine::wipe(const lockd::ClusterId& cluster) {
  cluster_ = cluster;
  new_disk(lockd::RecordRole::amnesiac);
}

void Machine::list(std::vector<lockd::ReplicaNode> listed) {
  listed_ = std::move(listed);
  config_.nodes.clear();
  for (const lockd::ReplicaNode& node : listed_) config_.nodes.push_back(node.id);
}

bool Machine::lists(const std::vector<lockd::ReplicaNode>& nodes) const {
  return std::ranges::equal(listed_, nodes, [](const auto& one, const auto& other) {
    return one.id == other.id && one.votes == other.votes;
  });
}

void Machine::hear(Duration true_time, const Machine& sender) {
  const Instant now = clock_.at(true_time);
  const lockd::Notice notice = sender.daemon().replica().notice();
  if (sender.cluster_ == cluster_) {
    const base::Buffer text = encode(notice);
    observer_.on_bytes(index_, "notice", text);
    life_->daemon->handle_notice(now, *lockd::decode_notice(text));
  } else {
    const bool of_ancestor = sender.cluster_ == kCluster;
    const base::Buffer text =
        of_ancestor ? encode(notice) : encode_for_relatives(sender.cluster_, notice);
    if (const auto heard = lockd::decode_from_relative(cluster_, text, of_ancestor))
      life_->daemon->handle_relative(now, *heard);
  }
  drain(now);
}

void Machine::change_members(Duration true_time, const lockd::MemberSet& set) {
  order(true_time, lockd::ChangeMembers{set});
}

void Machine::order(Duration true_time, const lockd::Command::Body& command) {
  const Instant now = clock_.at(true_time);
  life_->daemon->order(now, command);
  drain(now);
}

liblock::protocol::ChangeAnswer Machine::change_callers(
    Duration true_time, const liblock::protocol::ChangeCallers& request) {
  const Instant now = clock_.at(true_time);
  auto answer = life_->daemon->member_requests().answer(now, lockd::Peer(), request);
  drain(now);
  return answer;
}

void Machine::receive(Duration true_time, const base::Buffer& datagram) {
  const Instant now = clock_.at(true_time);
  if (!options_.sealed) {
    const auto plain = life_->plain_wire.unwrap(datagram, life_->node.config().nodes);
    if (!plain) return;
    life_->node.handle_datagram(now, plain->sender, plain->text);
    return drain(now);
  }
  const auto opened = life_->opener.open(now, datagram);
  for (const evs::net::HandshakeRecord& record : life_->opener.opener().to_send()) {
    send(record.type, evs::NodeMask{1} << (base::value(record.to) - 1), record.text);
  }
  if (!opened || !*opened) return;
  life_->node.handle_datagram(now, (*opened)->sender(), (*opened)->plaintext);
  drain(now);
}

void Machine::handle_timeout(Duration true_time) {
  const Instant now = clock_.at(true_time);
  life_->node.handle_timeout(now);
  if (life_->daemon)
    life_->work.measure(Call::timeout, [&] { life_->daemon->handle_timeout(now); });
  if (life_->daemon && !options_.has_ballast && random_.chance(1, 64)) life_->daemon->shed_memory();
  drain(now);
}

void Machine::record_written(Duration true_time, std::uint64_t id) {
  if (!writing_ || writing_->id != id) return;
  disk_.write(writing_->record);
  writing_.reset();
  write_failed_ = false;
  const Instant now = clock_.at(true_time);
  life_->daemon->handle_record_written(now, id, true);
  drain(now);
}

// The shell retries the write and tells the daemon nothing (lockd/shell/disk/disk_writer.h).
bool Machine::record_failed(std::uint64_t id) {
  if (!writing_ || writing_->id != id) return false;
  disk_.write_in_part(writing_->record, random_);
  write_failed_ = true;
  return true;
}

void Machine::holds_written(Duration true_time, std::uint64_t number) {
  if (!writing_holds_ || hold_writes_ != number) return;
  disk_.write(*std::exchange(writing_holds_, std::nullopt));
  const Instant now = clock_.at(true_time);
  life_->daemon->handle_holds_written(now);
  drain(now);
}

bool Machine::holds_failed(std::uint64_t number) {
  if (!writing_holds_ || hold_writes_ != number) return false;
  disk_.write_in_part(*writing_holds_, random_);
  return true;
}

void Machine::damage_holds(Duration true_time, base::Random& random) {
  disk_.damage_holds(random);
  disk_.holds_damaged = true_time;
}

void Machine::connect(Duration true_time, lockd::ConnectionId connection, const lockd::Peer& peer) {
  const Instant now = clock_.at(true_time);
  life_->daemon->handle_connect(now, connection, peer);
  drain(now);
}

void Machine::client_bytes(Duration true_time, lockd::ConnectionId connection, base::Bytes bytes) {
  const Instant now = clock_.at(true_time);
  observer_.on_bytes(index_, "request", bytes);
  while (!bytes.empty()) {
    life_->work.measure(Call::request, [&] {
      bytes = bytes.subspan(life_->daemon->handle_request(now, connection, bytes));
    });
  }
  drain(now);
}

void Machine::client_gone(Duration true_time, lockd::ConnectionId connection, lockd::HangUp how) {
  const Instant now = clock_.at(true_time);
  life_->work.measure(Call::hang_up, [&] { life_->daemon->handle_hang_up(now, connection, how); });
  drain(now);
}

bool Machine::multicast(Duration true_time, evs::Service service, base::Bytes payload) {
  observer_.on_multicast(index_, service, payload);
  const Instant now = clock_.at(true_time);
  const bool taken = life_->node.multicast(now, service, payload).has_value();
  drain(now);
  return taken;
}

std::optional<Duration> Machine::next_timeout() const {
  if (!running()) return std::nullopt;
  auto deadline = life_->node.next_timeout();
  if (life_->daemon) {
    auto other = life_->daemon->next_timeout();
    const bool is_busy = daemon().replica().is_busy();
    if (is_busy) other = life_->next_step;
    if (other && (!deadline || *other < *deadline)) deadline = other;
    if (has_backlog() && !is_busy)
      deadline = std::min(deadline.value_or(Duration::max()), life_->busy_until);
  }
  if (!deadline) return std::nullopt;
  return clock_.when(*deadline);
}

void Machine::record(const evs::TraceRecord& record) {
  observer_.on_trace(index_, record);
}

void Machine::drain(Instant now) {
  if (life_->daemon) {
    drain_into_daemon(now);
  } else {
    while (auto event = life_->node.poll_event()) observer_.on_event(index_, *event);
  }
  // Passive members must be safe whatever their clients do, so here they change by the clock.
  if (options_.lone_sender && options_.seed / 32 % 2 == 1) {
    const auto period = static_cast<std::size_t>(now.boot / life_->node.config().token_retransmit);
    life_->node.set_passive(period % (3 + index_) != 0);
  }
  while (auto transmit = life_->node.poll_transmit()) {
    send(evs::net::RecordType::ring, machines_of(transmit->to, life_->node.config().nodes),
         transmit->datagram);
  }
}

// Who may be in the ring, and whether it is to form anew; what follows is handed to the daemon too.
bool Machine::follow_members(Instant now) {
  if (life_->node.state() == evs::NodeState::left) return false;
  if (lockd::MemberSetPtr set = life_->daemon->replica().member_set(); life_->policy_of != set) {
    life_->policy_of = std::move(set);
    const lockd::RingPolicy policy = life_->daemon->ring_policy();
    life_->node.set_votes(policy.votes);
    if (options_.plan) life_->node.collect_acknowledgements_from(policy.collect_from_members);
    life_->node.use_heartbeats(now,
                               policy.heartbeats && (!options_.plan || options_.plan->heartbeats));
  }
  const std::vector<base::NodeId>& nodes = life_->daemon->replica().ring_nodes();
  const bool others = nodes != life_->node.config().nodes;
  if (others) {
    life_->opener.set_nodes(nodes);
    life_->node.set_nodes(now, nodes);
  }
  const bool anew = life_->daemon->poll_new_ring();
  if (anew) life_->node.form_anew(now);
  return others || anew;
}

void Machine::send(evs::net::RecordType type, evs::NodeMask to, base::Bytes text) {
  observer_.on_bytes(index_, "datagram", text);
  if (!options_.sealed) {
    life_->plain_wire.wrap(text, sealed_);
    return observer_.on_transmit(index_, to, sealed_);
  }
  const bool offered = type == evs::net::RecordType::ring &&
                       life_->opener.opener().may_seal_as_offered(text, machines_, to);
  life_->sealer.seal(type, text, sealed_, offered);
  for (std::size_t i = 0; i < machines_.size() && offered; ++i) {
    if ((to >> i & 1) != 0) seal_checker_.sealed_as_offered(life_->salt, machines_[i], text);
  }
  observer_.on_transmit(index_, to, sealed_);
}

void Machine::hand_out(lockd::Daemon& daemon) {
  life_->work.measure(Call::output, [&] {
    while (auto output = daemon.poll_output()) {
      const lockd::ConnectionId connection = output->connection;
      const std::size_t size = output->bytes.size();
      observer_.on_bytes(index_, "response", output->bytes);
      observer_.on_output(index_, connection, output->bytes, output->close);
      if (!output->close) daemon.handle_written(connection, size);
    }
  });
}

// Only runs with ballast pay for their work, because the number of blocks depends on the compiler.
Duration Machine::time_of_work() const {
  constexpr Duration kTimePerBlock{3};
  return life_->spent + kTimePerBlock * (options_.has_ballast ? blocks_executed() : 0);
}

// The backlog reads this before each event, so a long step shows in the next reading.
Duration Machine::read_work_clock() {
  life_->work.begin_event();
  const Duration reading = time_of_work();
  if (is_slow_ && random_.chance(1, options_.backlogs.events_per_long_step))
    life_->spent += random_.between(Duration(0), options_.backlogs.longest_step);
  return reading;
}

// As in Service::on_event() and Service::pump(). Nodes are slow only while faults happen.
void Machine::apply_events(Instant now) {
  lockd::Backlog& backlog = *life_->backlog;
  bool is_busy = now.boot < life_->busy_until;
  is_slow_ = options_.has_backlogs() && clock_.when(now.boot) < options_.faulty_time;
  const Duration began = time_of_work();
  while (auto event = life_->node.poll_event()) {
    observer_.on_event(index_, *event);
    if (const Duration delay = observer_.before_daemon(index_, *event); delay > Duration(0)) {
      life_->busy_until = std::max(life_->busy_until, now.boot + delay);
      is_busy = true;
    }
    is_busy ? backlog.add(now, std::move(*event)) : backlog.offer(now, std::move(*event));
  }
  if (!is_busy) {
    if (backlog.ignores_ring(now)) life_->work.note_ring_ignored();
    backlog.finish_turn(now);
    life_->busy_until = now.boot + (time_of_work() - began);
  }
  life_->node.set_congested(backlog.is_congested(now));
}

// The loop of lockd/daemon.h.
void Machine::drain_into_daemon(Instant now) {
  lockd::Daemon& daemon = *life_->daemon;
  if (options_.wall_clocks != WallClocks::unset)
    daemon.set_wall_clock(now, wall_time(clock_.when(now.boot)));
  for (bool again = true; again;) {
    life_->work.measure(Call::events, [&] { apply_events(now); });
    const bool operational = life_->node.state() == evs::NodeState::operational;
    life_->work.measure(Call::results, [&] {
      life_->backlog->handle_evidence(now, operational ? &life_->node.evidence() : nullptr);
    });
    if (leaving_ && daemon.may_stop(now)) daemon.stop(now);
    again = false;
    life_->work.measure(Call::sending, [&] {
      while (auto message = daemon.poll_multicast(
                 life_->backlog->may_send(now) ? life_->node.send_room() : 0)) {
        observer_.on_multicast(index_, message->service, message->payload);
        CHECK(life_->node.queue(message->service, message->payload).has_value());
        again = true;
      }
    });
    if (again) life_->node.send_queued(now);
    // What was decided in this ring is told before the node leaves it.
    hand_out(daemon);
    again = follow_members(now) || again;
  }
  if (auto write = poll_record_write()) {
    CHECK(!writing_);
    writing_ = std::move(*write);
    observer_.on_record_write(index_, writing_->id);
  }
  if (auto write = daemon.poll_hold_write()) {
    CHECK(!writing_holds_);
    observer_.on_bytes(index_, "holds", write->bytes);
    writing_holds_ = std::move(*write);
    observer_.on_hold_write(index_, ++hold_writes_);
  }
  hand_out(daemon);
  while (daemon.poll_event()) {
  }
  daemon.take_discards();
  if (daemon.replica().is_busy() && life_->next_step <= now.boot)
    life_->next_step = now.boot + random_.between(Duration(0), kStepPauseMax);
  life_->work.end_turn(daemon);
}

}  // namespace sim
