// What goes wrong in the simulated world.
#include <chrono>
#include <utility>

#include "tests/sim/world.h"

namespace sim {

using std::chrono::milliseconds;

// A fault at a moment when knowledge is uneven between the members.
void World::strike(std::size_t node) {
  coverage_.add("fault.strike");
  if (options_.has_restarts() && random_.chance(2, 3)) return stop_some(node);
  switch (random_.below(3)) {
    case 0:
      if (options_.crash_every == Duration(0)) break;
      if (options_.blackouts && random_.chance(1, 2)) {
        crash_all();
      } else {
        crash(node);
      }
      break;
    case 1:
      if (options_.pause_every > Duration(0)) {
        pause(node, pause_length());
      }
      break;
    default:
      if (options_.partition_every > Duration(0)) {
        network_.partition();
        say(node, "network cut by a strike");
      }
  }
}

void World::crash_some() {
  const auto up = running();
  if (up.empty()) return;
  std::size_t node = up[random_.below(up.size())];
  // A node with an agent has the most to hand over.
  if (!agents_.empty() && machines_[agents_[0].node]->running() && random_.chance(1, 2)) {
    node = agents_[0].node;
  }
  if (options_.blackouts && random_.chance(1, 3)) {
    crash_all();
  } else if (options_.farewells && !machines_[node]->paused && random_.chance(1, 2)) {
    stop(node);
  } else {
    crash(node);
  }
}

void World::crash_all() {
  coverage_.add("fault.blackout");
  for (std::size_t node : running()) crash(node);
}

// In the order of Service::stop() in lockd/shell/service.cc. As there, a second signal ends the
// daemon without further waiting.
void World::stop(std::size_t node) {
  acting_ = node;
  if (machines_[node]->leaving()) return leave(node);
  say(node, "stops");
  coverage_.add("fault.farewell");
  machines_[node]->stop(now_);
  after_machine(node);
}

void World::leave(std::size_t node) {
  const base::Processor who = machines_[node]->processor();
  acting_ = node;
  const std::optional<lockd::Record> before = machines_[node]->disk().record();
  machines_[node]->leave(now_, healed_ || now_ >= disk_fails_until_[node]);
  if (before) saved_table_checker_.stopped(*before, *machines_[node]->disk().record());
  spoil_saved_table(node);
  say(node, "leaves");
  evs_checker_.left(who);
  went_down(node);
}

void World::crash(std::size_t node) {
  say(node, "crash");
  coverage_.add("fault.crash");
  evs_checker_.failed(machines_[node]->processor());
  machines_[node]->crash();
  if (options_.disk_loss && !disk_lost_) {
    disk_lost_ = true;
    coverage_.add("fault.disk_loss");
    machines_[node]->new_disk(lockd::RecordRole::amnesiac);
  }
  if (options_.change_every > Duration(0) && !healed_) {
    change_disk(node);
    change_file(node);
  }
  went_down(node);
}

void World::went_down(std::size_t node) {
  lock_checker_.somebody_failed();
  damage_holds(node);
  ++machines_[node]->timer_number;
  deferred_[node].clear();
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    if (clients_[i]->server == node && clients_[i]->connection && !clients_[i]->agent) {
      queue_.push(pipe_time(i), Happening::daemon_gone, i, *clients_[i]->connection);
    }
  }
  for (const auto& [connection, place] : place_of_) {
    if (place == node) send_to_program(connection, {}, true);
  }
  cut_links_of(node);
  if (processes_) processes_->cut(node);
  if (ballast_ && node < serving()) ballast_->cut(node);
  const Duration down = random_.chance(1, 3) || options_.quick_restarts || now_ < calm_until_
                            ? random_.between(milliseconds(0), milliseconds(50))
                            : random_.between(milliseconds(50), milliseconds(2000));
  if (down < evs::Config().token_timeout) coverage_.add("fault.restart_before_token_loss");
  queue_.push(now_ + down, Happening::restart, node);
}

void World::restart(std::size_t node) {
  say(node, "start");
  acting_ = node;
  if (!healed_ && !options_.plan && (now_ == Duration(0) || leases_random_.chance(1, 2)))
    configure_leases(node);
  machines_[node]->start(now_);
  if (groups_) groups_->started(node, machines_[node]->copy_notes->boot);
  after_machine(node);
}

// Some outlast every lease.
Duration World::pause_length() {
  return random_.between(milliseconds(1), milliseconds(random_.chance(1, 3) ? 3000 : 1500));
}

void World::pause(std::size_t node, Duration how_long) {
  if (machines_[node]->paused) return;
  say(node, "pause");
  coverage_.add("fault.pause");
  machines_[node]->paused = true;
  queue_.push(now_ + how_long, Happening::resume, node, ++machines_[node]->timer_number);
}

// What waited at the sockets is read first, as the driver does; then the timers.
void World::resume(std::size_t node) {
  say(node, "resume");
  machines_[node]->paused = false;
  for (Occurrence& waited : std::exchange(deferred_[node], {})) step(std::move(waited));
  if (!machines_[node]->running() || machines_[node]->paused) return;
  acting_ = node;
  machines_[node]->handle_timeout(now_);
  after_machine(node);
}

void World::pause_client(std::size_t client, Duration how_long) {
  coverage_.add("fault.client_pause");
  clients_[client]->paused = true;
  queue_.push(now_ + how_long, Happening::client_resume, client);
}

void World::resume_client(std::size_t client) {
  if (!clients_[client]->paused) return;
  clients_[client]->paused = false;
  const bool other_is_behind = std::exchange(client_is_behind_, true);
  for (Occurrence& waited : std::exchange(deferred_clients_[client], {})) step(std::move(waited));
  client_is_behind_ = other_is_behind;
  clients_[client]->wire().handle_timeout(machines_[clients_[client]->machine()]->clock().at(now_));
  after_client(client);
}

// Either its connection breaks or carries nonsense, or the process dies and another takes its
// place.
void World::fail_client(std::size_t index) {
  Client& client = *clients_[index];
  if (client.paused || !client.connection || !client.wire().open()) return;
  if (options_.nonsense && random_.chance(1, 2)) {
    coverage_.add("fault.client_nonsense");
    base::Buffer frame;
    base::ByteWriter(frame).bytes32(base::bytes_of("no message of ours"));
    queue_.push(pipe_time(index), Happening::daemon_bytes, index, *client.connection,
                std::move(frame));
    return;
  }
  if (random_.chance(1, 2)) return break_connection(index);
  kill_client(index);
}

// The connection breaks just before it would carry the result of a queued request.
void World::lose_result(const lockd::Settled& settled) {
  if (!options_.lost_results || healed_ || settled.at != machines_[acting_]->processor()) return;
  const bool plain = settled.reply.status == lockd::Status::granted && settled.reply.notes == 0;
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    Client& client = *clients_[i];
    if (client.wire().session() != settled.session || !client.connection || client.agent) continue;
    if (!random_.chance(plain ? 1 : 6, 8)) continue;
    coverage_.add("fault.lost_result");
    break_connection(i);
  }
}

void World::break_connection(std::size_t index) {
  const Client& client = *clients_[index];
  coverage_.add("fault.client_connection");
  if (client.agent) {
    leave_agent(*client.agent, *client.connection, lockd::HangUp::broken);
  } else {
    queue_.push(pipe_time(index), Happening::client_broken, client.server, *client.connection);
  }
  queue_.push(pipe_time(index), Happening::daemon_gone, index, *client.connection);
}

void World::kill_client(std::size_t index) {
  say(clients_[index]->machine(), "client " + std::to_string(index) + " dies");
  coverage_.add("fault.client_death");
  if (options_.recovery.is_on) clients_[index]->end_work(false, trusting_lockspaces());
  replace_client(index);
}

// The process ends, and another one takes its place.
void World::replace_client(std::size_t index) {
  Client& client = *clients_[index];
  count(client);
  client.die(now_);
  if (client.connection) {
    // A client that has not read its session's first Welcome has neither a lock nor a deadline.
    if (!client.outlives_socket() || !client.wire().session())
      wire_tap_.process_ended(now_, *client.connection);
    disconnect(index);
  }
  const std::uint64_t timer_number = client.timer_number;
  std::vector<LeftBehind> left = client.left_behind();
  // An orphan that is adopted at once would never meet a restart.
  if (options_.quick_restarts && random_.chance(3, 4)) left.clear();
  clients_[index] = new_client(index);
  clients_[index]->hear_of(left);
  clients_[random_.below(clients_.size())]->hear_of(left);
  clients_[index]->timer_number = timer_number;
  if (!traffic_) clients_[index]->wind_down();
  after_client(index);
}

// A disk that fails does so for a while. The shell retries each write after a pause.
void World::end_write(std::size_t node, std::uint64_t id) {
  constexpr Duration kRetryPause = milliseconds(200);
  Machine& machine = *machines_[node];
  Duration& fails_until = disk_fails_until_[node];
  if (options_.disk_errors && now_ >= fails_until && random_.chance(1, 6)) {
    fails_until = now_ + random_.between(milliseconds(1), milliseconds(1500));
  }
  if (healed_ || now_ >= fails_until) {
    machine.record_written(now_, id);
  } else if (machine.record_failed(id)) {
    say(node, "a write fails");
    coverage_.add("fault.disk_error");
    queue_.push(now_ + kRetryPause, Happening::record_written, node, id);
  }
  highest_ceiling_ = std::max(highest_ceiling_, machine.disk().record()->token_ceiling);
}

void World::heal() {
  if (callers_) callers_->stop_commands();
  healed_ = true;
  network_.become_perfect();
  if (options_.core) choose_core();
  if (options_.plan) end_plan();
  say(0, partition_lasts_ ? "the core heals" : "everything heals");
  for (std::size_t i = 0; i < machines_.size(); ++i) {
    if (machines_[i]->running() && machines_[i]->paused) resume(i);
    if (gone_[i] && machines_[i]->running()) crash(i);
    if (!gone_[i] && !machines_[i]->running()) restart(i);
  }
  for (std::size_t i = 0; i < clients_.size(); ++i) resume_client(i);
  if (options_.liars) kill_client(kLiar);
  if (!options_.changes()) return;
  members_right_ = false;
  queue_.push(now_, Happening::put_right, 0);
}

}  // namespace sim
