// Machines that reboot, lose their notes or are replaced, and a fencing service that follows the
// daemon's targets. The lock checker judges safety by the work that really goes on. NEED: no node
// is rebooted if all its holders have stopped [safety rules 129 to 136].
#include <chrono>

#include "lockd/clients/recovery/fencing_targets.h"
#include "tests/sim/world.h"

namespace sim {

using std::chrono::milliseconds;

void World::begin_recovery() {
  hardware_.resize(machines_.size());
  for (std::size_t node = 0; node < machines_.size(); ++node) {
    install_machine(node);
    // The cluster has run before with these marks.
    if (!options_.storage.mark_at) machines_[node]->notes->boot_on_disk = 0;
  }
  run_at(options_.recovery.fault_every, [this] { strike_machine(); });
  run_at(now_, [this] { run_fencers(); });
}

// The disk stays.
void World::install_machine(std::size_t node) {
  Machine& machine = *machines_[node];
  Hardware& hardware = hardware_[node];
  const std::size_t generation = ++hardware.generation;
  auto notes = std::make_shared<NoteFiles>();
  notes->boot = 1000 * generation;
  notes->in_memory = node != 0 || !options_.recovery.lacks_tmpfs;
  if (machine.notes) notes->boot_on_disk = machine.notes->boot_on_disk;
  notes->pass = [this](lockd::ConnectionId connection, const base::NoteName& name,
                       NoteFiles::Descriptor file) {
    const auto number = static_cast<std::uint64_t>(connection);
    Client& client = *clients_[*connections_[number]];
    if (client.connection == number && !client.outlives_socket()) {
      client.passed_notes[name] = std::move(file);
    } else {
      hardware_[client.machine()].may_need_reboot = true;
    }
  };
  machine.notes = std::move(notes);
  machine.machine_id = node == 0 && options_.recovery.lacks_machine_id ? 0 : 100 * generation;
  hardware.host = base::to_string(node_id(node)) + "." + std::to_string(generation);
  hardware.hosts[lockd::identify_machine(node_id(node), machine.disk().record()->store,
                                         machine.machine_id)] = hardware.host;
  hardware.backup.reset();
}

std::string World::host_of(std::size_t node) const {
  return hardware_.empty() ? base::to_string(node_id(node)) : hardware_[node].host;
}

// In these runs, the second agent is another instance of the first.
std::string World::host_of_agent(std::size_t agent) const {
  return options_.recovery.is_on && agent == 1 ? agent_name(0) + "/second" : agent_name(agent);
}

// ---- Programs ----

void World::prepare_for_recovery(Client& client) {
  if (client.outlives_socket() && !client.agent) client.host = "elsewhere";
  client.is_wrapper = !options_.recovery.is_orderly && random_.chance(1, 4);
  if (client.is_wrapper) client.wire().notes().withhold_exit();
}

std::set<std::string> World::trusting_lockspaces() const {
  std::set<std::string> names;
  for (const base::RetainingLockspace& mark : options_.storage.marks) {
    if (mark.trust_exits) names.insert(mark.name);
  }
  return names;
}

// The library has not read them, so it can state nothing.
void World::drop_passed_notes(Client& client) {
  if (!std::exchange(client.passed_notes, {}).empty())
    hardware_[client.machine()].may_need_reboot = true;
}

// Returns true if the process has ended.
bool World::stop_after_loss(std::size_t index) {
  Client& client = *clients_[index];
  if (client.losses == 0 || client.paused || client_is_behind_) return false;
  if (!options_.recovery.is_orderly && client.ignores_losses) return false;
  if (client.is_wrapper) {
    coverage_.add("recovery.job_ended");
    client.wire().notes().declare(base::NoteState::job_ended);
    client.is_wrapper = false;
  } else if (random_.chance(1, 2)) {
    coverage_.add("recovery.close_stopped");
    client.wire().notes().declare(base::NoteState::stopped);
    client.end_work(true, {});
  }
  client.write_notes();
  kill_client(index);
  return true;
}

// ---- Faults ----

void World::strike_machine() {
  if (healed_) return;
  run_at(now_ + random_.between(Duration(0), 2 * options_.recovery.fault_every),
         [this] { strike_machine(); });
  const std::size_t node = random_.below(machines_.size());
  if (client_is_behind_) return;
  if (options_.recovery.loses_notes && random_.chance(2, 3)) return spoil_notes(node);
  if (options_.recovery.replaces_machines && machines_[node]->machine_id != 0 &&
      random_.chance(2, 3))
    return replace_machine(node);
  coverage_.add("recovery.power_failed");
  const bool all = random_.chance(1, 4);
  for (std::size_t other = 0; other < machines_.size(); ++other) {
    if (all || other == node) cut_power({node_id(other), "", 0});
  }
}

// Losing the notes while the disk is from an earlier boot would break the administrator's duty.
void World::spoil_notes(std::size_t node) {
  NoteFiles& notes = *machines_[node]->notes;
  std::optional<NoteFiles::Folder>& backup = hardware_[node].backup;
  if (!notes.folder || notes.boot_on_disk != notes.boot) return;
  if (machines_[node]->running() && random_.chance(2, 3))
    random_.chance(1, 2) ? crash_all() : crash(node);
  if (random_.chance(1, 3)) {
    coverage_.add("recovery.notes_deleted");
    notes.folder.reset();
  } else if (!machines_[node]->running() && random_.chance(1, 3)) {
    coverage_.add("recovery.disk_restored");
    notes.boot_on_disk = 0;
  } else if (backup) {
    coverage_.add("recovery.notes_restored");
    notes.folder = std::exchange(backup, std::nullopt);
  } else {
    backup = notes.copy(!notes.in_memory);
  }
}

// The disk moves to a new machine. The work on the old one goes on.
void World::replace_machine(std::size_t node) {
  coverage_.add("recovery.replaced");
  const std::string old_host = host_of(node);
  say(node, "machine " + old_host + " is replaced");
  if (machines_[node]->running()) crash(node);
  install_machine(node);
  lock_checker_.machine_detached(old_host);
  for (std::size_t i = 0; i < clients_.size(); ++i) {
    if (clients_[i]->host != old_host) continue;
    const bool paused = clients_[i]->paused;
    replace_client(i);
    clients_[i]->paused = paused;
  }
}

// ---- The fencing service ----

void World::run_fencers() {
  run_at(now_ + milliseconds(100), [this] { run_fencers(); });
  for (std::size_t node = 0; node < machines_.size() && !client_is_behind_; ++node)
    run_fencer(node);
}

void World::run_fencer(std::size_t node) {
  const auto before = std::exchange(hardware_[node].due_since, {});
  if (!accepts_connections(node)) return;
  const lockd::Replica& replica = machines_[node]->daemon().replica();
  if (replica.table() == nullptr || !replica.tokens_reserved() ||
      replica.lease_left(machines_[node]->clock().at(now_)) == Duration(0))
    return;
  const lockd::State& table = *replica.table();
  // An administrator may fence any node, and chooses those whose machines have been replaced.
  const std::size_t other = random_.below(machines_.size());
  if (!healed_ && hardware_[other].generation > 1 && random_.chance(1, 6)) {
    liblock::protocol::FencingTarget target;
    target.node = node_id(other);
    return fence_target(table, target);
  }
  const std::vector<lockd::Disk> here = replica.members().disks;
  for (const auto& [id, failure] : table.failures().all()) {
    for (const auto& target : lockd::fencing_targets(table, id, node_id(node), here)) {
      const std::tuple key{id, target.node, target.is_present};
      const Duration since = before.contains(key) ? before.at(key) : now_;
      hardware_[node].due_since[key] = since;
      const Duration delay = milliseconds(target.is_present ? 3000 : 400);
      if (now_ >= std::max(since + delay, next_fencing_at_)) return fence_target(table, target);
    }
  }
}

// The entry points to the machine in the member set.
void World::fence_target(const lockd::State& table,
                         const liblock::protocol::FencingTarget& target) {
  const std::size_t node = base::value(target.node) - 1;
  const auto host = hardware_[node].hosts.find(table.machines().of(target.node).recorded);
  if (host == hardware_[node].hosts.end()) return;
  coverage_.add(target.is_present ? "recovery.present_rebooted" : "recovery.absent_fenced");
  // A node that has just failed can still count as present.
  if (target.is_present && options_.recovery.is_orderly && !hardware_[node].may_need_reboot &&
      whole()) {
    std::string notes;
    for (const auto& [name, file] : machines_[node]->notes->folder.value_or(NoteFiles::Folder{})) {
      notes += " " + std::to_string(base::value(name.session)) + "/" + name.lockspace + "=" +
               std::to_string(static_cast<int>(file->state));
    }
    violations_.push_back(
        {"NEED", "node " + base::to_string(target.node) +
                     " is rebooted, although all its holders have stopped; notes:" + notes});
  }
  next_fencing_at_ = now_ + options_.lease;
  fencings_.push_back({target.node, "", table.next_token()});
  if (host->second == host_of(node)) {
    cut_power(fencings_.back());
  } else {
    lock_checker_.machine_fenced(host->second);
  }
  const Duration latest = random_.chance(1, 2) ? options_.lease / 4 : 4 * options_.lease;
  queue_.push(now_ + random_.between(Duration(0), latest), Happening::fencing_ends, 0,
              fencings_.size() - 1);
}

}  // namespace sim
