#include "lockd/shell/service.h"

#include <poll.h>
#include <sched.h>
#include <unistd.h>

#include <chrono>
#include <csignal>
#include <utility>

#include "base/check.h"
#include "base/os/clocks.h"
#include "base/os/wall_clock.h"
#include "lockd/members/member_change.h"
#include "lockd/shell/log/event_log.h"

namespace lockd {

namespace {

// Housekeeping runs in the first turn after this time, and does not wake the loop itself.
constexpr base::Duration kHousekeepingInterval = std::chrono::milliseconds(5);

using Activity = TurnWatch::Activity;

base::Duration read_steady_clock() {
  return base::read_clock(CLOCK_MONOTONIC);
}

}  // namespace

// ---- The ring ----

void Service::on_event(Instant now, evs::Event&& event) {
  if (ended_) return;
  has_output_ = true;
  if (trace_ != nullptr) trace_->told(event);
  if (is_of_kind(event, PayloadKind::admin)) {
    auto& delivery = std::get<evs::Delivery>(event);
    delivery.payload.pop_back();
    return administration_->handle_delivery(now.boot, delivery.sender.node, delivery.payload);
  }
  begin(std::holds_alternative<evs::Delivery>(event) ? Activity::deliveries
                                                     : Activity::ring_change);
  backlog_->offer(now, std::move(event));
}

void Service::begin(Activity activity) {
  turns_->begin(activity, base::read_clock(CLOCK_MONOTONIC_COARSE));
}

// The sender may wait for this very processor, where nodes share a machine. Its client needs the
// answer sooner than this node needs the command in its table.
void Service::on_acknowledged() {
  polling_.give_way(read_steady_clock, sched_yield);
}

void Service::on_progress(Instant now) {
  if (ended_) return;
  pump(now);
  if (trace_ != nullptr) trace_->flush();
}

void Service::on_notice(Instant now, base::NodeId from, base::Bytes text) {
  if (steward_ && !ended_) steward_->hear(now, from, text);
  if (relatives_ && !ended_) relatives_->hear(now, text, false);
  unsettled_ = true;
}

void Service::on_ancestor_notice(Instant now, base::Bytes text) {
  if (relatives_ && !ended_) relatives_->hear(now, text, true);
}

// ---- The clients. Their input is carried on once in a turn of the loop, so that many requests
// share a packet. ----

void Service::on_refusal(Instant now, evs::net::Refusal why, const std::string& from) {
  // A relative's ring datagrams never open, and the log has better advice for that case.
  if (why == evs::net::Refusal::forged && daemon_->replica().relatives().any_is_heard(now)) return;
  refusals_.tell(now, why, from);
}

void Service::on_connect(ConnectionId connection, const Peer& peer) {
  scheduler_.add(connection, peer);
  daemon_->handle_connect(base::read_clocks(), connection, peer);
  unsettled_ = true;
}

void Service::on_bytes(ConnectionId connection, base::Bytes bytes) {
  note_client_traffic();
  scheduler_.receive(connection, bytes);
  if (daemon_->reads_much(connection)) clients_->read_much(connection);
  polling_.count_client();
}

void Service::on_hang_up(ConnectionId connection, HangUp how) {
  scheduler_.hang_up(connection, how);
}

Instant Service::read_clocks() {
  return base::read_clocks();
}

std::size_t Service::serve_request(Instant now, ConnectionId connection, base::Bytes bytes) {
  unsettled_ = true;
  begin(Activity::requests);
  return daemon_->handle_request(now, connection, bytes);
}

void Service::serve_hang_up(Instant now, ConnectionId connection, HangUp how) {
  unsettled_ = true;
  begin(Activity::requests);
  daemon_->handle_hang_up(now, connection, how);
}

void Service::set_reading(ConnectionId connection, bool on) {
  if (AgentListener::owns(connection)) return agents_->set_reading(connection, on);
  clients_->set_reading(connection, on);
}

void Service::on_writable(ConnectionId connection) {
  daemon_->handle_writable(connection);
  has_output_ = true;
}

// A query must see the grants that other nodes have reported, so input waits until this node has
// applied all that it acknowledged as a passive member.
bool Service::is_behind() const {
  return member_->node().is_behind() || !backlog_->empty();
}

void Service::note_client_traffic() {
  if (!passive_->on_traffic()) return;
  member_->set_passive(false);
  if (!is_behind()) return;
  scheduler_.set_paused(true);
  passive_->begin_wait(base::read_clocks().boot);
}

void Service::resume_clients() {
  const Instant now = base::read_clocks();
  if (!passive_->try_end_wait(now.boot, is_behind()))
    return wake_by(now, *passive_->wait_deadline());
  scheduler_.set_paused(false);
}

// ---- The loop ----

// Runs last in each turn, before the loop waits. Most turns only pass a datagram on, and those must
// not touch the daemon: after a wake-up, each function that runs costs cache misses.
void Service::before_waiting() {
  if (ended_) return;
  if (passive_->wait_deadline()) resume_clients();
  scheduler_.finish_turn();
  const Instant now = base::read_clocks();
  if (now.boot >= std::min(due_, housekeeping_at_)) keep_house(now);
  if (!backlog_->empty()) unsettled_ = true;
  if (unsettled_ || has_output_) {
    serve(now);
    if (ended_) return;
  } else if (agents_ != nullptr) {
    flush();  // The links have output of their own.
  }
  const bool has_work = scheduler_.has_backlog() || !backlog_->empty() ||
                        daemon_->has_bulk_output() || (passive_->wait_deadline() && !is_behind());
  wake_by(now, has_work ? now.boot : due_);
  if (may_poll_) poll_for_input();
}

// Time-outs, and the observers that do not have to see every turn.
void Service::keep_house(Instant now) {
  housekeeping_at_ = now.boot + kHousekeepingInterval;
  begin(Activity::timeouts);
  turns_->sample(base::read_clock(CLOCK_THREAD_CPUTIME_ID));
  has_output_ = true;
  watch_clocks(now);
  if (const auto due = daemon_->next_timeout(); due && *due <= now.boot) {
    daemon_->handle_timeout(now);
    unsettled_ = true;
  }
  begin(Activity::other);
  member_->set_passive(passive_->review(now.boot, daemon_->may_be_passive()));
  relatives_->attend(now);
  advice_->attend(now);
  watch_disk(now);
  probation_log_.attend(now, member_->node());
  distance_.attend(now, member_->node(), config_.lease, config_.lease_margin);
  shed_memory(now);
}

// Carries out what the daemon's inputs have caused.
void Service::serve(Instant now) {
  if (unsettled_) pump(now);
  // A node that another one has ordered to end may be broken, so it does not wait for disks.
  if (is_waiting_to_stop() && (daemon_->may_stop(now) || daemon_->stop_order())) {
    begin_leaving(now);
    pump(now);
  }
  has_output_ = false;
  write_trace();
  write_tree();
  if (agents_ != nullptr) agents_->set_serves(daemon_->clients().may_tell(now));
  begin(Activity::output);
  flush();
  begin(Activity::other);
  // The links stay until the cached locks of their clients are in the table [safety rule 67].
  if (agents_ != nullptr && daemon_->has_dismissed_clients()) agents_->stop();
  if (daemon_->waits_for_readers()) pump(now);
  write_record();
  write_holds();
  steward_->attend(now);
  follow_members();
  write_events();
  obey();
  if (daemon_->failure() || (stage_ == Stage::leaving && daemon_->may_leave(now))) return end();
  due_ =
      std::min(steward_->next_timeout(), daemon_->next_timeout().value_or(base::Duration::max()));
  if (daemon_->has_bulk_output()) has_output_ = true;
}

// The delay is rounded up. The loop has another clock, so before_waiting() checks the time again.
void Service::wake_by(Instant now, base::Duration due) {
  if (timer_at_ && now.boot < *timer_at_ && *timer_at_ <= due) return;
  timer_at_ = due;
  const auto left =
      std::chrono::ceil<std::chrono::milliseconds>(std::max(due, now.boot) - now.boot);
  uv_timer_start(
      timer_, [](uv_timer_t* timer) { static_cast<Service*>(timer->data)->timer_at_.reset(); },
      static_cast<std::uint64_t>(left.count()), 0);
}

void Service::follow_members() {
  MemberSetPtr members = daemon_->replica().member_set();
  if (members == members_ || members == nullptr) return;
  if (members_ == nullptr || members_->id != members->id) {
    log_.info("members and rules in effect",
              {{"version", members->version}, {"change", members->change}});
  }
  members_ = std::move(members);
  members_file_->write(*members_, addresses_->book());
  if (agents_ != nullptr) agents_->set_members(*members_, addresses_->book());
}

// The loop's descriptor is readable when one of its sockets is.
void Service::poll_for_input() {
  if (uv_backend_timeout(&loop_) == 0) return;
  pollfd sockets{uv_backend_fd(&loop_), POLLIN, 0};
  polling_.poll(
      read_steady_clock, [&] { return ::poll(&sockets, 1, 0) != 0; }, sched_yield);
}

// Whoever waits for the signal hears of it, as if it came from outside.
void Service::obey() {
  if (stage_ != Stage::serving || obeyed_ || !daemon_->stop_order()) return;
  obeyed_ = true;
  log_.warning("shutdown requested", {{"by", *daemon_->stop_order()}});
  ::kill(::getpid(), SIGTERM);
}

void Service::watch_clocks(Instant now) {
  daemon_->set_wall_clock(now, base::read_wall_clock());
  const bool agreed = clock_watch_.agree();
  clock_watch_.observe(now, base::time_in_suspend());
  if (clock_watch_.agree() == agreed) return;
  daemon_->set_clocks_agree(!agreed);
  if (agreed) {
    log_.error("this machine's clocks differ in rate by more than 20%: locks are not renewed",
               {{"advice", "check CLOCK_BOOTTIME and CLOCK_MONOTONIC_RAW"}});
  } else {
    log_.info("this machine's clocks agree again: locks are renewed");
  }
}

// What an input has made possible: outcomes for clients, messages for the ring.
void Service::pump(Instant now) {
  unsettled_ = false;
  has_output_ = true;
  const evs::Node& node = member_->node();
  const bool has_backlog = !backlog_->empty();
  if (has_backlog) begin(Activity::deliveries);
  backlog_->finish_turn(now);
  if (has_backlog) now = base::read_clocks();
  member_->set_congested(backlog_->is_congested(now));
  begin(Activity::results);
  backlog_->handle_evidence(
      now, node.state() == evs::NodeState::operational ? &node.evidence() : nullptr);
  bool any = false;
  while (auto message = poll_multicast(backlog_->may_send(now) ? node.send_room() : 0)) {
    if (trace_ != nullptr) trace_->gave(message->service, message->payload);
    const auto queued = member_->queue(message->service, std::move(message->payload));
    // It had room, and it leaves only when this is over.
    CHECK(queued.has_value());
    any = true;
  }
  if (any) member_->send_queued();
  begin(Activity::other);
}

// The tunnels go first, because a busy group would leave them no room.
std::optional<Outgoing> Service::poll_multicast(std::size_t room) {
  auto message = room == 0 ? std::nullopt : administration_->tunnels().poll_multicast(room - 1);
  if (!message) return daemon_->poll_multicast(room);
  message->push_back(static_cast<std::byte>(PayloadKind::admin));
  return Outgoing{evs::Service::agreed, std::move(*message)};
}

void Service::shed_memory(Instant now) {
  if (disposal_.busy()) return;
  if (Discards::Objects objects = daemon_->take_discards(); !objects.empty())
    return disposal_.run([objects = std::move(objects)]() mutable { objects.clear(); }, [] {});
  if (!memory_.is_due(now.boot, [] { return base::read_clock(CLOCK_THREAD_CPUTIME_ID); })) return;
  daemon_->shed_memory();
  member_->shed_memory();
  clients_->shed_memory();
  IdleMemory::give_back();
}

void Service::flush() {
  const auto hand_over = [this](auto& server, const ClientOutput& output) {
    const std::size_t taken =
        output.bytes.empty() ? 0 : server.write(output.connection, output.bytes);
    if (output.close) {
      server.close(output.connection);
      scheduler_.remove(output.connection);
    } else {
      daemon_->handle_written(output.connection, taken);
    }
  };
  std::optional<base::Duration> deadline;
  const auto has_time = [&] {
    const base::Duration now = base::read_clocks().raw;
    if (!deadline) deadline = now + ClientScheduler::kTurnBudget;
    return now < *deadline;
  };
  // The other output goes first, so that it cannot use up this time.
  const auto next_output = [&] {
    auto output = daemon_->poll_output(false);
    while (!output && daemon_->has_bulk_output() && has_time()) {
      output = daemon_->poll_output();
      const bool may_wait = output && !output->close && AgentListener::owns(output->connection);
      if (may_wait && !agents_->may_write_bulk(output->connection)) output.reset();
    }
    return output;
  };
  while (const auto output = next_output()) {
    note_client_traffic();
    if (AgentListener::owns(output->connection)) {
      hand_over(*agents_, *output);
    } else {
      hand_over(*clients_, *output);
      if (clients_->has_stopped_reading(output->connection))
        daemon_->handle_broken_pipe(output->connection);
    }
  }
  if (agents_ != nullptr) agents_->flush();
}

void Service::write_events() {
  while (const auto event = daemon_->poll_event()) write(log_, *event);
  const std::uint64_t turned_away = clients_->turned_away();
  if (std::exchange(turned_away_told_, turned_away) != turned_away) {
    log_.repeated(LogLevel::warning, "cannot accept a client connection",
                  {{"cause", "out of file descriptors; raise the limit on open files"},
                   {"count", turned_away}});
  }
  const std::uint64_t without_memory = clients_->served_without_memory();
  if (std::exchange(without_memory_told_, without_memory) != without_memory) {
    log_.repeated(LogLevel::warning, "client served without shared memory, which is slower",
                  {{"cause", "the kernel refused to pass a file descriptor"},
                   {"advice",
                    "stop the program that keeps connections to lockd open without reading them, "
                    "or raise the limit on open files"},
                   {"count", without_memory}});
  }
}

void Service::write_record() {
  auto write = daemon_->poll_record_write();
  if (!write) return;
  writer_.write([this, record = std::move(write->record)] { return record_.write(record); },
                [this, id = write->id](bool durable) {
                  daemon_->handle_record_written(base::read_clocks(), id, durable);
                  unsettled_ = true;
                  stop_loop_if_done();
                });
}

// A passive node would be late to report its write, and a program waits for that.
void Service::write_holds() {
  auto write = daemon_->poll_hold_write();
  if (!write) return;
  hold_writer_.write([this, write = std::move(*write)] { return hold_store_->write(write); },
                     [this](bool durable) {
                       if (durable && !ended_) daemon_->handle_holds_written(base::read_clocks());
                       unsettled_ = true;
                       stop_loop_if_done();
                     });
  note_client_traffic();
}

void Service::watch_disk(Instant now) {
  probe_->attend(now.boot,
                 std::max(writer_.writing_for(now.boot), hold_writer_.writing_for(now.boot)));
  slow_disks_->attend(now, probe_->sync_time());
}

// Before clients are told what follows from it.
void Service::write_trace() {
  if (trace_ == nullptr) return;
  trace_->flush();
  if (const std::string failure = trace_->failure(); !failure.empty()) {
    log_.error("cannot write the ring trace; lockd continues without it", {{"cause", failure}});
  }
}

// Before clients are told that they are in a lockspace.
void Service::write_tree() {
  const State* table = daemon_->replica().table();
  if (!tree_ || table == nullptr) return;
  if (const auto written = tree_->publish(table->lockspaces()); !written) {
    log_.repeated(LogLevel::error, "cannot update the lockspaces in dlm_tree",
                  {{"cause", written.error()}});
  }
}

bool Service::grants_locks() const {
  return daemon_->clients().may_tell(base::read_clocks());
}

std::string Service::status() const {
  if (const auto slow = daemon_->replica().disks_delaying_stop();
      is_waiting_to_stop() && !slow.empty()) {
    return "shutdown is waiting for the slow disk of " + nodes_in_words(slow);
  }
  const ReplicaStatus status = daemon_->replica().status(base::read_clocks());
  const std::string votes = std::to_string(status.votes_present) + " votes present, " +
                            std::to_string(status.votes_needed) + " needed";
  if (status.phase == ReplicaPhase::active) return "locks are granted; " + votes;
  return "no locks are granted; " + votes + "; see: lockctl members";
}

void Service::stop() {
  const Instant now = base::read_clocks();
  if (stage_ == Stage::serving && !ended_) {
    stage_ = Stage::waiting_to_stop;
    // The successor will look for a file that has been named since the last reload.
    if (const auto next = load_config(config_.source); next && !next->saved_table.empty())
      saved_table_->configure(*next);
    daemon_->prepare_stop(now);
    unsettled_ = true;
    return;
  }
  if (is_waiting_to_stop() && !ended_) begin_leaving(now);
  end();
}

void Service::begin_leaving(Instant now) {
  stage_ = Stage::leaving;
  clients_->stop_listening();
  if (agents_ != nullptr) agents_->stop_listening();
  daemon_->stop(now);
}

// Tells the ring, lets go of clients and sockets, and ends the loop when the disk is done too.
void Service::end() {
  if (ended_) return;
  ended_ = true;
  flush();
  if (!daemon_->failure()) {
    if (trace_ != nullptr) trace_->left();
    member_->leave();
    backlog_->apply_all(base::read_clocks());
    if (saved_table_->is_enabled() && daemon_->replica().must_finish()) finish_table();
  }
  if (tree_) tree_->end();
  clients_.reset();
  agents_.reset();
  writer_.give_up();
  hold_writer_.give_up();
  stop_loop_if_done();
}

void Service::finish_table() {
  for (evs::Event& event : member_->finish())
    daemon_->handle_event(base::read_clocks(), std::move(event));
  daemon_->finish();
  finished_ = true;
}

void Service::stop_loop_if_done() {
  if (!ended_ || writer_.busy()) return;
  if (finished_) write_record();
  if (writer_.busy()) return;
  if (saved_table_->is_enabled() && !std::exchange(saved_, true))
    saved_table_->store(daemon_->replica());
  if (!probe_->busy() && !hold_writer_.busy()) uv_stop(&loop_);
}

}  // namespace lockd
