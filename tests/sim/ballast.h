// Programs that fill the table and the daemons of a run, so that any step whose work grows with
// them becomes long. They use their own lockspace and users, and the checkers of locks ignore them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "liblock/client/client_machine.h"
#include "lockd/state/state.h"
#include "tests/sim/machine.h"

namespace sim {

class Ballast {
 public:
  // A daemon gets a 32nd of its usual budgets, and a 32nd of the sessions that it can have.
  static void scale_down(lockd::DaemonConfig& config);
  static constexpr std::uint64_t kScale = 32;
  static constexpr std::size_t kSessionsPerNode = 32'768 / kScale;

  // Its HTTP sessions leave failures in this lockspace, once the administrator has marked it.
  static constexpr const char* kRetaining = "ballast-retained";

  Ballast(std::size_t nodes, bool with_barriers, base::Random random);

  // Lets the programs of a running machine read, think and write once.
  void act(Duration now, std::size_t node, Machine& machine);

  // All programs exit at their next turn. Before that, those of one kind sometimes do.
  void wind_down() { is_over_ = true; }

  // Returns false if the connection is another program's.
  bool hear(lockd::ConnectionId connection, base::Bytes bytes, bool close);
  void cut(std::size_t node);

  // Learns the sessions that a command has opened.
  void note(const lockd::State& state, const lockd::Effects& effects);
  bool owns(base::SessionId session) const { return sessions_.contains(session); }
  const std::set<base::SessionId>& other_sessions() const { return other_sessions_; }

 private:
  enum class Role : std::uint8_t {
    holder,
    ranges,
    waiter,
    service,
    barriers,
    watcher,
    member,
    repairer,
    idle
  };

  struct Program {
    Role role = Role::idle;
    std::size_t number = 0;
    std::unique_ptr<liblock::ClientMachine> wire{};
    std::optional<std::uint64_t> connection{};
    base::Buffer received{};
    bool is_cut = false;
    std::size_t asked = 0;
  };

  void run(Duration now, Program& program, Machine& machine);
  void connect(Duration now, Program& program, Machine& machine);
  void exit(Duration now, Program& program, Machine& machine);
  bool ask(Instant now, Program& program) const;
  void act_over_http(Duration now, Machine& machine);
  void repair(Instant now, Program& program, const Machine& machine) const;
  void classify(const lockd::State& state, base::SessionId id);

  bool with_barriers_;
  base::Random random_;
  std::vector<std::vector<Program>> programs_;  // By node.
  std::map<std::uint64_t, Program*> connections_;
  std::set<base::SessionId> sessions_;
  std::set<base::SessionId> other_sessions_;
  std::uint64_t last_connection_ = 0;
  Duration next_http_turn_{};
  std::uint64_t http_turns_ = 0;
  bool is_over_ = false;
};

}  // namespace sim
