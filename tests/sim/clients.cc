// The clients of the simulated world, and the pipes between them and their daemons.
#include <algorithm>
#include <chrono>
#include <utility>

#include "tests/sim/read_copies.h"
#include "tests/sim/world.h"

namespace sim {

using std::chrono::microseconds;

std::unique_ptr<Client> World::new_client(std::size_t index) {
  if (options_.storage.repairers > 0 && index >= options_.clients + options_.barrier_clients)
    return new_repairer(index == administrator_ ? clients_[index]->machine() : index % serving());
  // The liar shares a machine, and so its cached locks, with an honest client. It takes only plain
  // locks, because the checker does not learn the flags of its requests.
  const bool lies = options_.liars && index == kLiar && !healed_;
  const bool on_first = options_.lone_sender ? index < 5 : options_.liars && index <= 2;
  const bool anywhere = options_.plan && index >= serving();
  const std::size_t machine = on_first   ? 0
                              : anywhere ? random_.below(serving())
                                         : index % serving();
  const bool probes = options_.plan && index < serving();
  Traffic traffic = options_.traffic;
  if (lies) traffic = {.own = true, .alone = true, .brief = true};
  if (probes) traffic = {.large_requests = options_.plan->large_requests};
  auto client = std::make_unique<Client>(machine, machines_[machine]->clock(), random_.fork(),
                                         lies ? liars_checker_ : lock_checker_,
                                         lies ? liars_resources_ : resources_, traffic,
                                         ++clients_made_, lies ? AskedLease{} : draw_lease(index));
  if (lies && !client->wire().config().borrows) return new_client(index);
  client->lies = lies;
  client->time_in_call = [this, index] { return read_time_in_call(index); };
  if (index == 0) client->hoard = options_.many_holders;
  if (options_.limits && random_.chance(2, 3))
    client->hoard = options_.limits->locks_per_session - 1;
  if (options_.revoke_every == Duration(0) || index != revoker()) choose_user(*client);
  // A program that moved to another node's socket would count as running there.
  client->roams = random_.chance(1, 3) && !probes && !traffic.retention;
  if (probes) {
    const bool judged = contains(options_.plan->judged(), machine);
    client->probe_every = options_.plan->probe_every * (judged ? 1 : 4);
  }
  if (options_.agents > 0 && index % 2 == 0) client->agent = index / 2 % options_.agents;
  // Other nodes know of this machine's drift only once its daemon has been in an epoch.
  if (options_.poor_clock == machine) {
    client->roams = false;
    client->agent.reset();
  }
  client->host = client->agent ? host_of_agent(*client->agent) : host_of(machine);
  if (options_.recovery.is_on) prepare_for_recovery(*client);
  if (index >= options_.clients) {
    client->take_part(barrier_plan_, barrier_checker_, coverage_);
  }
  return client;
}

// All but the witness.
std::size_t World::serving() const {
  return options_.nodes - (options_.witness ? 1 : 0);
}

bool World::accepts_connections(std::size_t node) const {
  return machines_[node]->running() && !machines_[node]->paused && !machines_[node]->leaving();
}

void World::to_client(const Occurrence& occurrence) {
  Client& client = *clients_[occurrence.node];
  const Instant now = machines_[client.machine()]->clock().at(now_);
  acting_ = client.server;
  acting_client_ = occurrence.node;
  in_library_ = true;
  switch (occurrence.what) {
    case Happening::daemon_bytes:
      if (client.connection != occurrence.number) return;
      if (!client.take_notes()) hardware_[client.machine()].may_need_reboot = true;
      client.wire().handle_bytes(now, occurrence.bytes);
      break;
    case Happening::daemon_gone:
      if (client.connection != occurrence.number) return;
      client.connection.reset();
      client.wire().handle_disconnected(now);
      drop_passed_notes(client);
      break;
    case Happening::client_timer:
      if (client.timer_number != occurrence.number) return;
      client.wire().handle_timeout(now);
      break;
    case Happening::client_acts:
      client.act(now_);
      queue_.push(std::max(client.next_act(), now_), Happening::client_acts, occurrence.node);
      if (end_if_refused(occurrence.node)) return;
      if (options_.recovery.is_on && stop_after_loss(occurrence.node)) return;
      if (!healed_ && !options_.faultless && client.is_repairing() && random_.chance(1, 6)) {
        coverage_.add("storage.repairer_died");
      } else {
        if (client.paused || healed_ || !client.blocks_with_hoard() || !random_.chance(1, 3)) break;
        coverage_.add("client.ended_with_many");
      }
      // The checker has been told of this release, so the call must get as far as its write.
      if (client.abandoned_work_at == now_) after_client(occurrence.node);
      return kill_client(occurrence.node);
    default:
      break;
  }
  after_client(occurrence.node);
  if (client.paused) resume_client(occurrence.node);  // It has paused inside a library call.
}

void World::after_client(std::size_t index) {
  Client& client = *clients_[index];
  client.take_events(now_);
  if (base::value(client.last_token) > highest_ceiling_) {
    violations_.push_back({"TM", "a client was told a token that no disk has reserved"});
  }
  if (base::value(client.last_token) >> 53 != 0) {
    violations_.push_back({"TM", "a token has passed 2^53"});
  }
  if (client.last_listing.ticket > highest_ceiling_ + 1)
    violations_.push_back({"TM", "a ticket covers session ids that no disk has reserved"});
  if (client.trespassed) {
    violations_.push_back({"ACL", "a client was granted a lock that an access rule denies it"});
  }
  if (const auto session = client.wire().session(); session && client.lies) {
    lock_checker_.client_closed(now_, *session);  // A liar is promised nothing.
  }
  note_lease_of(client);
  if (traces_traffic() && !client.last_event.empty()) {
    say(client.machine(), "client " + std::to_string(index) + " " + client.last_event);
    client.last_event.clear();
  }
  if (client.wire().wants_connection() && !client.connection) connect(index);
  if (!client.wire().wants_connection() && client.connection) {
    client.hang_up();
    disconnect(index);
  }
  while (auto bytes = client.wire().poll_transmit()) {
    if (client.connection && client.agent) {
      say_to_agent(*client.agent, *client.connection, *bytes);
    } else if (client.connection) {
      queue_.push(pipe_time(index), Happening::client_bytes, client.server, *client.connection,
                  std::move(*bytes));
    }
  }
  client.take_events(now_);
  if (majority_checker_) judge_client(client);
  ++client.timer_number;
  if (const auto deadline = client.next_timeout()) {
    queue_.push(std::max(*deadline, now_ + Duration(1)), Happening::client_timer, index,
                client.timer_number);
  }
}

void World::connect(std::size_t index) {
  Client& client = *clients_[index];
  if (client.agent) return connect_to_agent(index);
  for (std::size_t i = 1; client.roams && i < serving() && !machines_[client.server]->running();
       ++i) {
    client.server = (client.server + 1) % serving();
  }
  Machine& machine = *machines_[client.server];
  const Instant now = machines_[client.machine()]->clock().at(now_);
  if (!accepts_connections(client.server)) {
    // A paused daemon's kernel would take the connection; to the client that is a slow daemon.
    client.wire().handle_disconnected(now);
    return;
  }
  const std::uint64_t connection = connections_.size();
  connections_.push_back(index);
  client.connection = connection;
  acting_ = client.server;
  if (client.server != client.machine()) coverage_.add("client.elsewhere");
  machine.connect(now_, lockd::ConnectionId{connection}, peer_of(client));
  after_machine(client.server);
  if (client.connection) client.wire().handle_connected(now, client.pid());
}

void World::disconnect(std::size_t index) {
  Client& client = *clients_[index];
  if (client.agent) {
    leave_agent(*client.agent, *client.connection, lockd::HangUp::closed_by_client);
  } else {
    queue_.push(pipe_time(index), Happening::client_gone, client.server, *client.connection);
  }
  client.connection.reset();
  drop_passed_notes(client);
  client.wire().handle_disconnected(machines_[client.machine()]->clock().at(now_));
}

// Clients ask for nothing new. Root logs in at a node of the core to drop what dead processes have
// left behind, and to recover the remaining failures.
void World::wind_down() {
  traffic_ = false;
  whole_for_ = 0;
  for (auto& client : clients_) client->wind_down();
  for (HttpClient& client : http_clients_) client.wind_down();
  if (groups_) groups_->wind_down();
  const bool repairs = options_.storage.repairers > 0;
  if (!with_daemons() || !(options_.traffic.orphans || repairs)) return;
  const auto node = static_cast<std::size_t>(std::ranges::find(core_, true) - core_.begin());
  if (node >= serving()) return;
  administrator_ = clients_.size();
  clients_.push_back(repairs ? new_repairer(node)
                             : std::make_unique<Client>(node, machines_[node]->clock(),
                                                        random_.fork(), lock_checker_, resources_,
                                                        Traffic{}, ++clients_made_));
  deferred_clients_.emplace_back();
  pipe_times_.emplace_back();
  clients_.back()->wind_down();
  if (repairs) queue_.push(now_, Happening::client_acts, *administrator_);
  after_client(*administrator_);
}

// At the end of a run, at every look: once nobody waits any more, what is kept for nobody is given
// back; now and then root drops what dead processes have left behind.
void World::tidy_up() {
  if (whole_for_ == 0) return;
  if (groups_) groups_->tidy_up(read_record(*machines_.front()->daemon().replica().table()));
  bool waits = std::ranges::any_of(http_clients_, &HttpClient::waits);
  for (const auto& client : clients_) {
    waits = waits || (core_[client->server] && client->waits());
  }
  for (auto& client : clients_) {
    if (!waits) client->let_go();
  }
  for (HttpClient& client : http_clients_) {
    if (!waits) client.let_go();
  }
  if (whole_for_ % 6 != 0) return;
  // A program gives up if its user's other programs keep all sessions that the limit allows.
  for (std::size_t i = 0; options_.limits && i < clients_.size(); ++i) {
    if (clients_[i]->at_session_limit && !clients_[i]->at_rest()) kill_client(i);
  }
  if (!administrator_) return;
  Client& root = *clients_[*administrator_];
  // Orphans and their waiters can use up root's sessions on one node, so root tries the next one.
  if (root.at_session_limit && !root.connection) {
    do root.server = (root.server + 1) % serving();
    while (!core_[root.server]);
  }
  if (!root.wire().open()) return;
  if (machines_[root.server]->daemon().replica().table()->counts().locks == 0) return;
  for (std::size_t node = 0; node < machines_.size(); ++node)
    root.drop_orphans(now_, node_id(node));
  after_client(*administrator_);
}

// Later than all that this client's pipes carry already.
Duration World::pipe_time(std::size_t index) {
  Duration& last = pipe_times_[index];
  last = std::max(last + Duration(1), now_ + random_.between(microseconds(5), microseconds(100)));
  return last;
}

}  // namespace sim
