#include "lockd/daemon.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace {

std::function<std::uint64_t()> drawn_from(std::function<Secret()> draw_secret) {
  return [draw_secret = std::move(draw_secret)] {
    const Secret secret = draw_secret();
    return base::ByteReader(secret.bits).u64();
  };
}

DaemonConfig with_host(DaemonConfig config, const std::optional<Record>& record) {
  config.sessions.host = {machine_of(config.replica, record), config.replica.boot_id};
  config.sessions.has_machine_id = config.replica.machine_id != 0 && config.replica.boot_id != 0;
  return config;
}

}  // namespace

DaemonConfig DaemonConfig::from(const ReplicaConfig& replica) {
  DaemonConfig config;
  config.replica = replica;
  config.sessions.sessions_per_user_max = replica.state_limits.sessions.sessions_per_user_max;
  config.sessions.node_lease = replica.lease;
  config.sessions.lease = replica.lease - replica.lease_margin;
  config.sessions.margin = replica.wait_for(replica.lease) - config.sessions.lease;
  config.sessions.remaining_min = config.sessions.lease / 32;
  config.queries.lease = config.sessions.lease;
  for (const ReplicaNode& node : replica.nodes) {
    config.queries.nodes.push_back({node.id, node.votes, node.witness, ""});
    config.members.listed.push_back(node.id);
    if (node.id == replica.self) config.sessions.witness = node.witness;
  }
  return config;
}

Daemon::Daemon(const DaemonConfig& config, base::Processor self, std::optional<Record> record,
               std::function<Secret()> draw_secret)
    : config_(with_host(config, record)),
      replica_(config.replica, self, std::move(record)),
      queries_(config_.queries, self, replica_),
      members_(config_.members, self, replica_, config_.queries.ring, drawn_from(draw_secret)),
      instances_(config.instances, self),
      watchers_(config.watchers, queries_),
      clients_(config_.sessions, self, replica_, queries_, members_, instances_, watchers_,
               std::move(draw_secret)) {}

void Daemon::handle_event(Instant now, evs::Event&& event, std::optional<Instant> delivered) {
  replica_.set_watcher(watchers_.size() > 0 ? &watchers_ : nullptr);
  if (auto* delivery = std::get_if<evs::Delivery>(&event)) {
    return handle_delivery(now, std::move(*delivery), delivered.value_or(now));
  }
  const auto& change = std::get<evs::ConfigurationChange>(event);
  events_.push_back(ConfigurationChanged{change});
  clients_.instances().tell(instances_.on_configuration(now, change));
  tell_instances();
  clients_.corosync().quorum().on_configuration(now, change.configuration);
  watchers_.on_configuration(now, change);
  clients_.watchers().tell();
  replica_.handle_event(now, std::move(event));
}

void Daemon::handle_delivery(Instant now, evs::Delivery&& delivery, Instant delivered) {
  const std::byte kind = delivery.payload.empty() ? std::byte{0} : delivery.payload.back();
  if (kind == static_cast<std::byte>(PayloadKind::replica)) {
    delivery.payload.pop_back();
    if (!instances_.processes().settled()) {
      instances_.on_other(delivery.sender, ring_of_message(delivery.payload));
      tell_instances();
    }
    replica_.handle_event(now, std::move(delivery), delivered);
    if (!instances_.processes().knows_quorum()) pass_on_quorum();
    for (TableReport& report : replica_.take_reports())
      std::visit([this](auto& one) { events_.emplace_back(std::move(one)); }, report);
    clients_.watchers().tell();
  } else if (kind == static_cast<std::byte>(PayloadKind::group) ||
             kind == static_cast<std::byte>(PayloadKind::member)) {
    delivery.payload.pop_back();
    const bool of_member = kind == static_cast<std::byte>(PayloadKind::member);
    for (const InstanceNews& news : instances_.on_delivery(delivery, of_member))
      clients_.instances().tell(news);
  } else if (kind == static_cast<std::byte>(PayloadKind::flow)) {
    delivery.payload.pop_back();
    instances_.on_word(now, delivery.sender, delivery.payload);
  } else if (kind == static_cast<std::byte>(PayloadKind::process)) {
    delivery.payload.pop_back();
    instances_.on_process_word(delivery.sender, delivery.payload);
    tell_instances();
  } else if (kind == static_cast<std::byte>(PayloadKind::votes)) {
    delivery.payload.pop_back();
    if (!clients_.corosync().on_delivery(delivery.sender.node, delivery.payload))
      ++foreign_payloads_;
  } else {
    ++foreign_payloads_;
  }
}

void Daemon::pass_on_quorum() {
  const std::optional<std::uint64_t> attempt = replica_.attempt_of_ring();
  if (!attempt) return;
  instances_.on_quorum(*attempt);
  tell_instances();
}

void Daemon::tell_instances() {
  while (const auto news = instances_.poll_news()) clients_.instances().tell(*news);
}

std::optional<Outgoing> Daemon::poll_multicast(std::size_t room) {
  Outgoing next;
  PayloadKind kind = PayloadKind::replica;
  if (room == 0) return std::nullopt;
  if (sent_in_turn_ >= config_.results_per_turn) {
    results_left_at_ = turn_began_;
    return std::nullopt;
  }
  // First of all: a member that has said something else has no processes.
  if (auto process_word = instances_.poll_process_word(room - 1)) {
    kind = PayloadKind::process;
    next.service = evs::Service::agreed;
    next.payload = std::move(*process_word);
  } else if (instances_.processes().list_due()) {
    return std::nullopt;  // It needs more room.
  } else if (auto votes = clients_.corosync().quorum().poll_multicast(room - 1)) {
    kind = PayloadKind::votes;
    next.service = evs::Service::agreed;
    next.payload = std::move(*votes);
  } else if (auto message = replica_.poll_multicast(room - 1)) {
    next.payload = std::move(*message);
    ++sent_in_turn_;
    if (MUTANT("grant_on_agreed")) next.service = evs::Service::agreed;
  } else if (auto word = instances_.poll_word(room - 1)) {
    kind = PayloadKind::flow;
    next.service = evs::Service::unordered;
    next.payload = std::move(*word);
  } else if (auto to_groups = instances_.poll_multicast(room)) {
    kind = to_groups->of_member ? PayloadKind::member : PayloadKind::group;
    next.service = to_groups->service;
    next.payload = std::move(to_groups->message);
  } else {
    return std::nullopt;
  }
  next.payload.push_back(static_cast<std::byte>(kind));
  return next;
}

std::optional<ClientOutput> Daemon::poll_output(bool with_bulk) {
  return clients_.poll_output(with_bulk);
}

void Daemon::handle_evidence(Instant now, const evs::TokenEvidence* evidence) {
  turn_began_ = now.boot;
  sent_in_turn_ = 0;
  replica_.handle_evidence(now, evidence);
  // First what was lost, then what may be promised [safety rule 7].
  clients_.review(now);
  report_results(now);
  clients_.advance(now);
  if (clients_.has_work_left(now)) results_left_at_ = now.boot;
  if (replica_.member_set() != nullptr) instances_.on_member_set();
  instances_.watch_readers(now,
                           [this](ConnectionId id) { return clients_.instances().reading(id); });
  if (const auto quorum = instances_.review_quorum(now, replica_.phase())) {
    clients_.instances().tell(*quorum);
  }
  clients_.corosync().review(now);
  shut_down(now);
  note_phase(now);
}

void Daemon::report_results(Instant now) {
  results_left_at_.reset();
  for (std::size_t work = 0; clients_.may_tell(now) && replica_.tokens_reserved();) {
    if (work >= config_.results_per_turn && !MUTANT("results_without_budget")) {
      results_left_at_ = now.boot;
      return;
    }
    const std::optional<Effect> effect = replica_.poll_effect();
    if (!effect) return;
    work += clients_.work_of(*effect);
    clients_.tell(now, *effect);
  }
}

void Daemon::handle_record_written(Instant now, std::uint64_t id, bool ok) {
  replica_.handle_record_written(now, id, ok);
}

void Daemon::handle_connect(Instant now, ConnectionId connection, const Peer& peer) {
  clients_.connect(now, connection, peer);
}

void Daemon::handle_bytes(Instant now, ConnectionId connection, base::Bytes bytes) {
  while (!bytes.empty()) bytes = bytes.subspan(handle_request(now, connection, bytes));
}

void Daemon::handle_hang_up(Instant now, ConnectionId connection, HangUp how) {
  clients_.hang_up(now, connection, how);
}

void Daemon::handle_timeout(Instant now) {
  replica_.handle_timeout(now);
  clients_.watchers().tell();
  clients_.handle_timeout(now);
  instances_.handle_timeout(now);
  shut_down(now);
}

std::optional<base::Duration> Daemon::next_timeout() const {
  std::optional<base::Duration> earliest = replica_.next_timeout();
  const auto at = [&](base::Duration due) { earliest = earliest ? std::min(*earliest, due) : due; };
  if (const auto sweep = clients_.next_timeout()) at(*sweep);
  if (const auto word = instances_.next_timeout()) at(*word);
  if (results_left_at_) at(*results_left_at_);
  if (stopping_) {
    at(stopping_->boot + (shut_down_ ? config_.last_holder_wait : rights_wait()));
  }
  return earliest;
}

void Daemon::stop(Instant now) {
  if (stopping_) return;
  stopping_ = now;
  events_.push_back(DaemonStopping{clients_.sessions()});
  replica_.announce_stop();
  clients_.give_rights_back(now);
  shut_down(now);
}

// A cached lock that a client holds is lost unless it reaches the table, so the daemon waits for it
// even through a change of the ring. The clients keep half of their lease to find another daemon.
// The same goes for NODE_STOPPING, without which the node could be fenced.
base::Duration Daemon::rights_wait() const {
  if (clients_.is_shut_down()) return base::Duration::zero();
  if (replica_.is_announcing_stop() && !MUTANT("stop_outruns_announcement"))
    return config_.sessions.lease / 2;
  if (clients_.has_holds_under_way() && !MUTANT("stop_abandons_cached_locks")) {
    return config_.sessions.lease / 2;
  }
  // An entry that stays in the table blocks its lock for a whole lease. Nodes that stop together
  // therefore keep their majority until all of them have returned their entries.
  const State* table = replica_.last_table();
  const bool others_need_majority = table != nullptr && replica_.must_finish() &&
                                    table->counts().rights > 0 &&
                                    !MUTANT("stop_strands_cache_entries");
  const bool waits = table != nullptr && (!clients_.rights_given_back() || others_need_majority);
  return waits ? config_.rights_wait : base::Duration::zero();
}

// What this node grants by itself goes into the table first, if there is one to take it.
void Daemon::shut_down(Instant now) {
  if (!stopping_ || shut_down_ || now.boot - stopping_->boot < rights_wait()) return;
  shut_down_ = clients_.shut_down(now);
}

bool Daemon::may_leave(Instant now) const {
  if (!stopping_ || failure()) return stopping_.has_value();
  if (!shut_down_) return false;
  const ReplicaStatus status = replica_.status(now);
  const bool last_holder = status.phase == ReplicaPhase::active && status.holders == 1 &&
                           status.configuration.members.size() > 1;
  return !last_holder || now.boot - stopping_->boot >= config_.last_holder_wait;
}

void Daemon::note_phase(Instant now) {
  const State* table = replica_.last_table();
  const bool cold = table != nullptr && table->cold();
  if (replica_.phase() != phase_) {
    events_.push_back(PhaseChanged{phase_, replica_.status(now)});
  }
  if (watchers_.size() > 0 && (replica_.phase() != phase_ || cold != cold_)) {
    watchers_.on_quorum(now, queries_.answer(now, liblock::protocol::StatusQuery{}));
    clients_.watchers().tell();
  }
  phase_ = replica_.phase();
  cold_ = cold;
  if (failure() && !std::exchange(failure_noted_, true))
    events_.push_back(DaemonFailed{*failure()});
}

std::optional<DaemonEvent> Daemon::poll_event() {
  if (events_.empty()) return clients_.poll_event();
  DaemonEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

void Daemon::check_invariants() const {
  replica_.check_invariants();
  clients_.check_invariants();
  instances_.check_invariants();
}

}  // namespace lockd
