#include "lockd/clients/clients.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "lockd/clients/connections/retired_requests.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

// A daemon that was paused can read a query before it notices that its ring has ended.
template <typename Answer>
void mark_if_stale(Instant now, const Replica& replica, Answer& answer) {
  if constexpr (requires { answer.stale; }) {
    if (replica.lease_deadline() && replica.lease_left(now) == base::Duration::zero() &&
        !MUTANT("paused_node_seems_current"))
      answer.stale = true;
  } else if constexpr (requires { answer.page; }) {
    mark_if_stale(now, replica, answer.page);
  }
}

}  // namespace

Clients::Clients(const SessionsConfig& config, base::Processor self, Replica& replica,
                 Queries& queries, MemberRequests& members, Instances& instances,
                 Watchers& watchers, std::function<Secret()> draw_secret)
    : config_(config),
      self_(self),
      replica_(replica),
      queries_(queries),
      members_(members),
      instances_(instances),
      watchers_(watchers),
      access_(config_.uid),
      outbox_(config_, replica, statistics_),
      rights_(config_.rights, self, replica, outbox_),
      waits_(replica),
      slots_(replica, outbox_, rights_, waits_, statistics_, times_),
      connections_(config_, slots_, instances, watchers, statistics_),
      notes_(config_, self.node, replica, slots_),
      vouching_(config_, self, replica, members, outbox_, slots_, connections_, notes_),
      answers_(config_, self.node, replica, connections_, notes_, statistics_),
      news_(replica, access_, queries, connections_, answers_),
      requests_(self, replica, access_, outbox_, rights_, waits_, slots_, connections_, answers_,
                news_, statistics_, times_),
      barriers_(config_, replica, outbox_, connections_, answers_),
      leases_(config_, replica, outbox_, rights_, connections_, answers_),
      early_renewals_(config_, replica, rights_, slots_, answers_),
      losses_(config_, replica, connections_, statistics_),
      http_calls_(config_, replica, Permissions(self.node, replica, access_, connections_), outbox_,
                  connections_, answers_, statistics_, draw_secret),
      sessions_(config_, self, replica, outbox_, slots_, connections_, answers_, leases_, losses_,
                statistics_, std::move(draw_secret)),
      watcher_clients_(replica, access_, queries, watchers, connections_),
      instance_clients_(config_, self, access_, replica, instances, connections_, statistics_),
      copy_clients_(config_, self, access_, replica, instances, instance_clients_, connections_,
                    answers_, statistics_),
      node_requests_(access_, self, replica, instances, connections_, statistics_),
      caller_queries_(config_, replica, access_),
      corosync_clients_(config_, self.node, access_, replica, instance_clients_, connections_,
                        statistics_) {
  if (const MemberSetPtr set = replica.member_set()) access_.use(set->settings.rules);
}

// ---- Bytes ----

void Clients::connect(Instant now, ConnectionId id, const Peer& peer) {
  if (!next_sweep_) next_sweep_ = now.boot + config_.lease / 8;
  connections_.add(now, id, peer);
}

std::size_t Clients::receive_one(Instant now, ConnectionId id, base::Bytes bytes) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr || connection->is<stage::CutOff>()) return bytes.size();
  protocol::FrameCutter& frames = connection->wire.frames();
  frames.lend(bytes);
  const auto frame = frames.next();
  const std::size_t consumed = bytes.size() - frames.give_back();
  if (!frame || (frame->has_value() && !take_request(now, id, **frame))) {
    ++statistics_.malformed;
    connections_.refuse(now, id, protocol::Refusal::malformed,
                        "the data received is not a valid request in Ringlock's client protocol");
  }
  return consumed;
}

// False if it is none.
bool Clients::take_request(Instant now, ConnectionId id, base::Bytes content) {
  if (const auto message = protocol::decode_evs_multicast(content)) {
    instance_clients_.on(now, id, *message);
    return true;
  }
  if (is_retired_request(content) && !MUTANT("retired_request_not_recognised")) {
    connections_.refuse_old_library(now, id);
    return true;
  }
  const auto request = protocol::decode_request(content);
  if (request) std::visit([&](const auto& one) { on(now, id, one); }, *request);
  return request.has_value();
}

void Clients::hang_up(Instant now, ConnectionId id, HangUp how) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return connections_.forget(id);
  SessionSlot* slot = connections_.slot_of(*connection);
  // A gateway's callers outlive it, and still rely on their locks [safety rule 74].
  if (connection->wire.is_gateway() && !MUTANT("gateway_end_frees_locks")) how = HangUp::broken;
  // A client outlives a forwarding process. One that has just resumed holds locks before it can say
  // which process it is [safety rule 86].
  const bool may_be_forwarded = connection->forwarded || (slot != nullptr && !slot->repeats_up_to);
  if (may_be_forwarded && !MUTANT("forwarder_end_frees_locks")) how = HangUp::broken;
  if (how == HangUp::closed_by_client && connection->is<stage::Instance>())
    copy_clients_.on_close_by_client(id);
  if (slot != nullptr && how == HangUp::closed_by_client && !slot->may_be_served_elsewhere()) {
    // Every process that had the socket has closed it: the client's own end [safety rule 10].
    slot->connection.reset();
    const auto cause = slot->loss.lost_at_exit(now) ? Close::Cause::lost : Close::Cause::exited;
    if (slot->phase != SessionSlot::Phase::closing) slots_.order_close(now, *slot, cause);
  } else {
    connections_.part(now, *connection);
  }
  connections_.forget(id);
}

std::optional<ClientOutput> Clients::poll_output(bool with_bulk) {
  instance_clients_.send_batches();
  instance_clients_.tell_credits();
  return connections_.poll_output(with_bulk);
}

void Clients::wrote(ConnectionId id, std::size_t bytes) {
  connections_.wrote(id, bytes);
  watcher_clients_.on_written(id);
}

bool Clients::reads_much(ConnectionId id) const {
  const auto found = connections_.all().find(id);
  return found != connections_.all().end() && found->second.is<stage::Instance>();
}

void Clients::drop_queries(ConnectionId id) {
  const Connection* connection = connections_.find(id);
  if (connection != nullptr && connection->is<stage::Querying>()) connections_.close(id);
}

// ---- What clients say ----

template <typename Request>
void Clients::on(Instant now, ConnectionId id, const Request& request) {
  if constexpr (requires { requests_.on(now, id, request); }) {
    requests_.on(now, id, request);
  } else if constexpr (requires { barriers_.on(now, id, request); }) {
    barriers_.on(now, id, request);
  } else if constexpr (requires { http_calls_.on(now, id, request); }) {
    http_calls_.on(now, id, request);
  } else if constexpr (requires { watcher_clients_.on(now, id, request); }) {
    watcher_clients_.on(now, id, request);
  } else if constexpr (requires { instance_clients_.on(now, id, request); }) {
    instance_clients_.on(now, id, request);
  } else if constexpr (requires { copy_clients_.on(now, id, request); }) {
    copy_clients_.on(now, id, request);
  } else if constexpr (requires { node_requests_.on(now, id, request); }) {
    node_requests_.on(now, id, request);
  } else if constexpr (requires { corosync_clients_.on(now, id, request); }) {
    corosync_clients_.on(now, id, request);
  } else if constexpr (requires(const Peer& peer) { members_.answer(now, peer, request); }) {
    connections_.send(now, id, members_.answer(now, connections_.find(id)->wire.peer(), request));
  } else if constexpr (requires { members_.answer(request); }) {
    connections_.send(now, id, members_.answer(request));
  } else if constexpr (requires(const Reader& reader) { queries_.answer(reader, request); }) {
    const Reader reader(access_, connections_.find(id)->wire.peer());
    auto answer = queries_.answer(reader, request);
    mark_if_stale(now, replica_, answer);
    connections_.send(now, id, answer);
  } else {
    connections_.send(now, id, queries_.answer(now, request));
  }
}

void Clients::on(Instant now, ConnectionId id, const protocol::Hello& hello) {
  Connection& connection = *connections_.find(id);
  if (!connection.is<stage::Greeting>()) {
    return connections_.refuse(now, id, protocol::Refusal::malformed,
                               "Hello may be sent only once");
  }
  connection.stamp = hello.stamp;
  if (hello.version != protocol::kVersion) {
    return connections_.refuse(now, id, protocol::Refusal::version,
                               "this daemon speaks version " + std::to_string(protocol::kVersion) +
                                   " of the client protocol, not " + std::to_string(hello.version) +
                                   "; install the daemon and the library from the same release");
  }
  if (hello.kind == protocol::HelloKind::query) {
    connection.stage = stage::Querying{};
    protocol::Welcome welcome;
    welcome.node = self_.node;
    welcome.lease = config_.lease;
    welcome.primary = replica_.table() != nullptr;
    welcome.note.echo = hello.stamp;
    connections_.send(now, id, welcome);
    return;
  }
  if (config_.witness && !may_use_witness(connection.wire.peer(), hello)) {
    return connections_.refuse(now, id, protocol::Refusal::no_clients,
                               "this node is a witness; connect to the daemon on another node");
  }
  if (hello.kind == protocol::HelloKind::evs)
    return instance_clients_.open(now, id, corosync_clients_.is_privileged(connection.wire.peer()));
  sessions_.on(now, id, hello);
  if (hello.kind == protocol::HelloKind::resume && slots_.find(hello.resume.session) != nullptr)
    early_renewals_.on_resume(hello.resume.session);
}

void Clients::on(Instant now, ConnectionId id, const protocol::ActFor& request) {
  Connection& connection = *connections_.find(id);
  if (!connection.is<stage::Greeting>() || connection.wire.is_gateway() ||
      !base::is_caller_name(request.caller)) {
    return connections_.refuse(
        now, id, protocol::Refusal::malformed,
        "a gateway must send a valid caller name exactly once, before Hello");
  }
  connection.wire.act_for(request.caller);
  check_gateway(now, id, connection.wire);
}

void Clients::on(Instant now, ConnectionId id, const protocol::ProcessId& client) {
  Connection& connection = *connections_.find(id);
  const std::uint32_t at_socket = connection.wire.process().pid;  // It is 0 in another container.
  const bool was_forwarded = connection.forwarded;
  connection.forwarded = was_forwarded || (at_socket != 0 && at_socket != client.pid);
  if (const SessionSlot* slot = connections_.slot_of(connection); slot && !was_forwarded)
    vouching_.report_if_forwarded(now, *slot);
}

void Clients::check_gateway(Instant now, ConnectionId id, const ClientConnection& wire) {
  if (!wire.is_gateway()) return;
  const std::string& caller = wire.peer().caller;
  if (auto why = access_.gateway_refusal(wire.process(), caller,
                                         caller_queries_.is_server_for(wire.process(), caller)))
    connections_.refuse(now, id, protocol::Refusal::not_permitted, std::move(*why));
}

// Nodes take turns to restart by a lock (debian/lockd-restart). A witness needs that lock too, and
// an administrator may revoke a lock or recover a failure there.
bool Clients::may_use_witness(const Peer& peer, const protocol::Hello& hello) const {
  const bool is_known = hello.command.starts_with("lockd-restart ") ||
                        hello.command == "lockctl revoke" || hello.command == "lockctl failures";
  return hello.kind != protocol::HelloKind::evs && is_known &&
         (access_.is_owner(peer) || MUTANT("witness_serves_any_user"));
}

void Clients::on(Instant now, ConnectionId id, const protocol::Keepalive& keepalive) {
  Connection& connection = *connections_.find(id);
  connection.stamp = keepalive.stamp;
  if (connections_.slot_of(connection) != nullptr) {
    SessionSlot* slot = connections_.require_session(now, id);
    if (slot == nullptr) return;
    slots_.hear(now, *slot, keepalive.stamp, keepalive.acknowledged, std::nullopt);
    if (keepalive.acknowledged != RequestId{}) slot->called = now;
    news_.tell_due_blocks(now, *slot);
    // Its machine is running, so the RESUME withdraws a confirmation of its fencing [safety rule
    // 104].
    const State* table = replica_.table();
    if (table != nullptr && slot->phase == SessionSlot::Phase::attached &&
        table->failures().suspect(slot->id).fenced && !MUTANT("keepalive_leaves_session_fenced"))
      slots_.order_resume(now, *slot);
  }
  answers_.tell_state(now, id);
}

void Clients::on(Instant now, ConnectionId id, const protocol::Close& close) {
  Connection& connection = *connections_.find(id);
  if (connections_.slot_of(connection) == nullptr) {
    if (MUTANT("copies_close_is_proof")) copy_clients_.on_close_by_client(id);
    connections_.part(now, connection);
    return connections_.close(id);
  }
  SessionSlot* slot = connections_.require_session(now, id);
  if (slot == nullptr) return;
  const auto cause = slot->loss.lost_at_close(close) ? Close::Cause::lost : Close::Cause::orderly;
  if (slot->phase != SessionSlot::Phase::closing) slots_.order_close(now, *slot, cause);
}

void Clients::on(Instant now, ConnectionId id, const protocol::Capabilities& capabilities) {
  SessionSlot* slot = connections_.slot_of(*connections_.find(id));
  if (slot == nullptr) {
    return connections_.refuse(now, id, protocol::Refusal::malformed, kNeedsSession);
  }
  slot->takes_rights = capabilities.caches;
  slot->borrows =
      capabilities.caches && capabilities.borrows && config_.rights.new_places != nullptr;
  slot->repeats_up_to = capabilities.last;
  answers_.tell(now, *slot, protocol::Margin{answers_.margin_of(*slot)});
  slot->loss.on_capabilities();
  // A connection asks only once, so a client cannot fill the ring with requests for a lease.
  if (!std::exchange(slot->has_capabilities, true)) leases_.ask(now, *slot, capabilities.lease);
  early_renewals_.on_capabilities(now, *slot);
  news_.tell_due_blocks(now, *slot);
}

void Clients::on(Instant now, ConnectionId id, const protocol::LocksLost& lost) {
  SessionSlot* slot = connections_.slot_of(*connections_.find(id));
  if (slot == nullptr) {
    return connections_.refuse(now, id, protocol::Refusal::malformed, kNeedsSession);
  }
  losses_.on(now, *slot, lost);
}

// A connection gives this notice only once, so a client cannot fill the ring with it.
void Clients::on(Instant now, ConnectionId id, const protocol::OnlyBackground& /*notice*/) {
  SessionSlot* slot = connections_.require_session(now, id);
  if (slot != nullptr && !std::exchange(slot->has_only_background, true))
    slots_.order_background_notice(now, *slot);
}

void Clients::on(Instant now, ConnectionId id, const protocol::LastCallQuery& query) {
  protocol::LastCall answer;
  answer.query = query.query;
  const SessionSlot* slot = slots_.find(query.session);
  answer.known = slot != nullptr && slot->connection.has_value();
  if (answer.known) answer.ago = std::max(now.boot - slot->called.boot, base::Duration::zero());
  connections_.send(now, id, answer);
}

// The doctor of lockctl 0.11.0 asks this. No session has an old library [safety rule 144].
void Clients::on(Instant now, ConnectionId id, const protocol::OldClientsQuery& query) {
  protocol::OldClients answer;
  answer.query = query.query;
  connections_.send(now, id, answer);
}

void Clients::on(Instant now, ConnectionId id, const protocol::ClusterQuery& query) {
  connections_.send(now, id, members_.answer(now, query));
}

void Clients::on(Instant now, ConnectionId id, const protocol::CallersQuery& query) {
  const Peer& peer = connections_.find(id)->wire.peer();
  connections_.send(now, id, caller_queries_.answer(now, peer, query));
}

void Clients::on(Instant now, ConnectionId id, const protocol::StatusQuery& query) {
  protocol::Status status = queries_.answer(now, query);
  const State* table = replica_.last_table();
  const std::pair<const char*, std::uint64_t> counters[] = {
      {"connections_open", connections()},
      {"connections_refused", statistics_.connections_refused},
      {"clients_malformed", statistics_.malformed},
      {"clients_slow", statistics_.slow_readers},
      {"sessions_here", sessions()},
      {"sessions_per_user_max", sessions_.per_user_max()},
      {"sessions_opened", statistics_.sessions_opened},
      {"sessions_refused", statistics_.sessions_refused},
      {"sessions_resumed", statistics_.sessions_resumed},
      {"sessions_lost", statistics_.sessions_lost},
      {"locks_lost", statistics_.locks_lost + replica_.statistics().locks_expired},
      {"revocations", replica_.statistics().revocations},
      {"failures", table != nullptr ? table->failures().all().size() : 0},
      {"locks_retained", table != nullptr ? retained_locks_in(*table) : 0},
      {"http_sessions", table != nullptr ? table->http_sessions().all().size() : 0},
      {"http_renewals", statistics_.http_renewals},
      {"requests_denied", statistics_.requests_denied},
      {"grants_told", statistics_.granted_told},
      {"rights", rights_.size()},
      {"rights_given", rights_.statistics().given},
      {"rights_asked_back", rights_.statistics().asked},
      {"rights_unused", rights_.statistics().unused},
      {"rights_lent", rights_.statistics().lent},
      {"grants_under_rights", rights_.statistics().granted},
      {"watchers", watchers_.size()},
      {"watch_events_told", watchers_.statistics().told},
      {"watch_events_lost", watchers_.statistics().lost},
      {"evs_instances", instances_.size()},
      {"evs_messages_sent", instances_.statistics().sent},
      {"evs_messages_delivered", instances_.statistics().delivered},
  };
  // In front: what grows with the cluster stands at the end, and is cut if there is no room.
  std::vector<protocol::Counter> all;
  for (const auto& [name, value] : counters) all.push_back({name, value});
  if (statistics_.old_libraries != 0)
    all.push_back({"clients_outdated", statistics_.old_libraries});
  if (!connections_.find(id)->wire.peer().is_local()) all.push_back({"asked_through_agent", 1});
  std::ranges::move(status.counters, std::back_inserter(all));
  if (all.size() > protocol::kCountersMax) all.resize(protocol::kCountersMax);
  status.counters = std::move(all);
  connections_.send(now, id, status);
}

void Clients::on(Instant now, ConnectionId id, const protocol::MetersQuery& query) {
  protocol::Meters answer = queries_.answer(now, query);
  answer.meters.push_back(meter_of("lock_wait", times_.waits()));
  answer.meters.push_back(meter_of("lock_hold", times_.holds()));
  connections_.send(now, id, answer);
}

// ---- What comes of it ----

void Clients::tell_rights(Instant now) {
  while (const auto outcome = rights_.poll_outcome(now)) requests_.on(now, *outcome);
}

void Clients::tell(Instant now, const Effect& outcome) {
  tell_rights(now);
  std::visit([&](const auto& one) { on(now, one); }, outcome);
}

std::size_t Clients::work_of(const Effect& outcome) {
  // The answer to an arrival visits every barrier of its session.
  const auto* replied = std::get_if<Replied>(&outcome);
  if (replied != nullptr && replica_.table() != nullptr &&
      (replied->reply.status == Status::arrived ||
       replied->reply.status == Status::already_answered)) {
    return std::max<std::size_t>(1, replica_.table()->barriers().count_of(replied->session));
  }
  const auto* resumed = std::get_if<Resumed>(&outcome);
  const SessionSlot* slot = resumed != nullptr ? slots_.find(resumed->session) : nullptr;
  return 1 + (slot != nullptr ? slot->open_requests() : 0);
}

template <typename Outcome>
void Clients::on(Instant now, const Outcome& outcome) {
  if constexpr (requires { sessions_.on(now, outcome); }) {
    sessions_.on(now, outcome);
  } else if constexpr (requires { outcome.session; }) {
    if constexpr (requires { rights_.on(now, outcome); }) {
      if (is_for_house(outcome.session)) return rights_.on(now, outcome);
    }
    SessionSlot* slot = slots_.find_attached(outcome.session, outcome.generation);
    if (slot == nullptr) return;
    if constexpr (requires { requests_.on(now, *slot, outcome); }) {
      requests_.on(now, *slot, outcome);
    } else if constexpr (requires { barriers_.on(now, *slot, outcome); }) {
      barriers_.on(now, *slot, outcome);
    } else if constexpr (requires { leases_.on(now, *slot, outcome); }) {
      leases_.on(now, *slot, outcome);
    } else {
      news_.on(now, *slot, outcome);
    }
  }
  // Our own DETACHED, and barriers that have opened, are seen by review() and by the replica.
}

void Clients::on(Instant now, const Resumed& resumed) {
  SessionSlot* slot = sessions_.on(now, resumed);
  if (slot == nullptr) return;
  vouching_.report_if_forwarded(now, *slot);
  slots_.order_background_notice(now, *slot);
  leases_.on_resumed(now, *slot);
  requests_.submit_again(now, *slot);
  waits_.begin_again(*slot);
  requests_.tell_waiting(now, *slot);
  news_.tell_blocks(now, *slot);
  barriers_.tell_all(now, *slot);
  news_.tell_lockspaces(now, *slot);
}

void Clients::on(Instant now, const Replied& replied) {
  SessionSlot* slot = slots_.find_attached(replied.session, replied.generation);
  if (slot == nullptr) return;
  const Requests::Next next = requests_.on(now, *slot, replied.reply);
  if (const auto* arrival = std::get_if<ArrivalAnswered>(&next)) {
    barriers_.answer(now, *slot, *arrival);
  } else if (std::holds_alternative<Requests::SessionGone>(next)) {
    sessions_.lose_ended(now, replied.session);
  }
}

void Clients::on(Instant now, const Unsearched& unsearched) {
  const SessionSlot* slot = slots_.find_attached(unsearched.session, unsearched.generation);
  if (slot != nullptr) waits_.search(now, *slot, unsearched.wait);
}

bool Clients::is_for_house(SessionId id) const {
  const Session* session = replica_.table()->find(id);
  return session != nullptr && session->kind() == SessionKind::cache;
}

// ---- Time ----

void Clients::review(Instant now) {
  if (MemberSetPtr set = replica_.member_set(); set != rules_of_) {
    const bool has_new_callers =
        set && rules_of_ && set->settings.lock_api.tokens != rules_of_->settings.lock_api.tokens;
    rules_of_ = std::move(set);
    notes_.follow_marks();
    const bool known = rules_of_ != nullptr;
    const bool has_new_rules =
        access_.use(known ? rules_of_->settings.rules : std::vector<base::AccessRule>());
    new_rules_ = new_rules_ || has_new_rules;
    if (has_new_rules || has_new_callers) {
      for (const auto& [id, connection] : connections_.all())
        check_gateway(now, id, connection.wire);
    }
  }
  if (replica_.table() == nullptr) return;
  if (replica_.table_version() != reviewed_version_) {
    reviewed_version_ = replica_.table_version();
    // A table that continues has kept its results, so its waiting requests need no visit.
    const std::uint64_t replacements = replica_.tables_replaced();
    if (std::exchange(reviewed_replacements_, replacements) != replacements ||
        MUTANT("every_epoch_visits_waiters")) {
      last_rechecked_ = SessionId{};
    }
    rights_.review(now);
    sessions_.begin_review();
    http_calls_.review();
  }
  sessions_.continue_review(now);
  const std::uint64_t restrictions = replica_.table()->lockspaces().restrictions();
  if (std::exchange(reviewed_restrictions_, restrictions) != restrictions) new_rules_ = true;
  // Who is lent a lock takes it without asking: so new rules find nothing lent.
  if (std::exchange(new_rules_, false) && !MUTANT("rules_spare_loans")) rights_.publish_all(now);
}

void Clients::advance(Instant now) {
  early_renewals_.advance(now);
  outbox_.retry(now);
  http_calls_.advance(now);
  if (barriers_.has_full_command()) barriers_.order_receipts(now);
  const bool serving = may_tell(now);
  if (serving) tell_rights(now);
  // Who asks for a right is not heard without a lease.
  if (!serving && replica_.table() != nullptr && !MUTANT("right_used_without_lease")) {
    rights_.publish_all(now);
  }
  if (serving != told_serving_) {
    told_serving_ = serving;
    answers_.begin_telling_states();
  }
  answers_.continue_telling_states(now);
  vouching_.advance(now, serving && replica_.tokens_reserved());
  copy_clients_.advance(now);
  if (!serving || !replica_.tokens_reserved()) return;
  for (const SessionId id : barriers_.take_ignored()) {
    SessionSlot* slot = slots_.find(id);
    if (slot != nullptr && slot->phase == SessionSlot::Phase::attached)
      barriers_.tell_all(now, *slot);
  }
  if (!sessions_.is_reviewing()) recheck_waiting(now);
}

// A table that was loaded has no results to report, so the answers are read from its state.
void Clients::recheck_waiting(Instant now) {
  for (std::size_t work = 0; last_rechecked_;) {
    if (work >= config_.sessions_per_step && !MUTANT("waiters_rechecked_in_one_step") &&
        !MUTANT("every_epoch_visits_waiters"))
      return;
    const auto next = slots_.all().upper_bound(*last_rechecked_);
    if (next == slots_.all().end()) return last_rechecked_.reset();
    last_rechecked_ = next->first;
    SessionSlot& slot = *slots_.find(next->first);
    ++work;
    if (slot.phase != SessionSlot::Phase::attached) continue;
    work += slot.open_requests() + replica_.table()->barriers().count_of(slot.id);
    requests_.tell_waiting(now, slot);
    requests_.tell_stored(now, slot);
    barriers_.tell_all(now, slot);
  }
}

bool Clients::has_work_left(Instant now) const {
  return (sessions_.is_reviewing() && replica_.table() != nullptr) ||
         answers_.is_telling_states() || copy_clients_.has_work_left() ||
         (last_rechecked_ && may_tell(now) && replica_.tokens_reserved());
}

std::optional<base::Duration> Clients::next_timeout() const {
  std::optional<base::Duration> next = next_sweep_;
  for (const auto& due :
       {waits_.next_timeout(), barriers_.receipts_due(), rights_.next_timeout(),
        outbox_.next_timeout(), corosync_clients_.next_timeout(), http_calls_.next_timeout(),
        early_renewals_.next_timeout(), vouching_.next_timeout(), copy_clients_.next_timeout()}) {
    if (due) next = next ? std::min(*next, *due) : due;
  }
  return next;
}

void Clients::handle_timeout(Instant now) {
  outbox_.retry(now);
  requests_.end_waits(now, config_.sessions_per_step);
  rights_.handle_timeout(now);
  http_calls_.handle_timeout(now);
  if (barriers_.receipts_due() && *barriers_.receipts_due() <= now.boot) {
    barriers_.order_receipts(now);
  }
  if (!next_sweep_ || now.boot < *next_sweep_) return;
  // The time-out stays due until both parts of the sweep have visited everything.
  has_swept_connections_ = has_swept_connections_ || connections_.drop_speechless(now);
  if (!has_swept_connections_ || !sessions_.sweep(now)) return;
  has_swept_connections_ = false;
  http_calls_.sweep();
  times_.count_ended();
  next_sweep_.reset();
  if (connections() > 0 || sessions() > 0) next_sweep_ = now.boot + config_.lease / 8;
}

void Clients::check_invariants() const {
  slots_.check_invariants();
  rights_.check_invariants();
  connections_.check_invariants();
}

}  // namespace lockd
