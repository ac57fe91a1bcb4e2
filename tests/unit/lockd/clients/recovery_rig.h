// Three daemons with notes, and holders on the second machine.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/note_files.h"
#include "tests/unit/lockd/clients/lease_rig.h"

namespace lockd::test {

struct RecoveryRig : LeaseRig {
  static constexpr std::size_t kHost = 1;
  static constexpr base::NodeId kHostId{2};
  using Targets = std::vector<protocol::FencingTarget>;

  struct Program : Holder {
    sim::NoteFiles::Descriptor note;  // The process exits when this is reset.
  };

  static base::RetainingLockspace recipe() {
    return {.name = "default", .repair = true, .trust_exits = true, .members_only = true};
  }

  explicit RecoveryRig(const std::optional<base::RetainingLockspace>& options = recipe())
      : LeaseRig(2s) {
    for (std::size_t node = 0; node < 3; ++node) install(node);
    cluster.configure = [this](std::size_t node, ReplicaConfig& config) {
      config.boot_id = files[node]->boot;
      config.machine_id = machine_ids[node];
    };
    cluster.notes_of = [this](std::size_t node) { return files[node]; };
    restart_all();
    pass(5s);
    if (options) REQUIRE(mark(*options).empty());
  }

  void install(std::size_t node) {
    files[node] = std::make_shared<sim::NoteFiles>();
    files[node]->boot = 100 * (machine_ids[node] = ++machines);
    files[node]->pass = [this](ConnectionId, const base::NoteName&,
                               sim::NoteFiles::Descriptor file) { passed = std::move(file); };
  }
  sim::NoteFiles& host() { return *files[kHost]; }

  void pass(base::Duration time) {
    for (const base::Duration end = cluster.now.boot + time; cluster.now.boot < end;) {
      cluster.pass(50ms);
      if (cluster.daemon(0).poll_new_ring()) cluster.form_all();
    }
  }

  // Returns the reason for a refusal.
  std::string change(const protocol::Request& request) {
    for (int turns = 0; turns < 100; ++turns) {
      const auto answer = query<protocol::ChangeAnswer>(0, request);
      if (answer.outcome == protocol::ChangeOutcome::refused) return answer.text;
      pass(answer.outcome == protocol::ChangeOutcome::done ? 300ms : 50ms);
      if (answer.outcome == protocol::ChangeOutcome::done) return {};
    }
    return "the change did not finish";
  }
  std::string mark(const base::RetainingLockspace& options, bool retains = true) {
    return change(protocol::SetRetention{1, options, retains});
  }

  Program run(base::NoteState state = base::NoteState::ends_at_exit) {
    Program program{hold(kHost, "lock " + std::to_string(processes)), std::move(passed)};
    if (program.note) program.note->state = state;
    return program;
  }

  // The others declare the holders' failures before the daemon is back.
  void take_away() {
    cluster.kill(kHost);
    cluster.form_all();
    pass(3s);
  }
  void bring_back() {
    cluster.start(kHost);
    cluster.form_all();
    pass(1s);
  }
  void start_cold() {
    restart_all();
    pass(4s);
  }

  const State& table() { return *cluster.daemon(0).replica().table(); }
  protocol::Retention listing() {
    return query<protocol::Retention>(0, protocol::RetentionQuery{.detailed = true});
  }
  protocol::FailureInfo failure() {
    const protocol::Retention found = listing();
    REQUIRE(found.failures.size() == 1);
    return found.failures.front();
  }

  template <typename What>
  protocol::Answer order(const What& what) {
    return ask(*open(0).client, protocol::Asked<What>{{}, what}).answer;
  }
  protocol::Answer confirm_fencing(std::uint64_t ticket) {
    return order(liblock::operations::ConfirmFencing{kHostId, "", ticket});
  }

  std::array<std::shared_ptr<sim::NoteFiles>, 3> files;
  std::array<std::uint64_t, 3> machine_ids{};
  std::uint64_t machines = 0;
  sim::NoteFiles::Descriptor passed;
};

}  // namespace lockd::test
