#include "tests/model/stored_holds_model.h"

#include <algorithm>
#include <array>
#include <bit>
#include <deque>
#include <unordered_set>
#include <utility>

namespace model::holds {
namespace {

using Nodes = std::uint8_t;  // Each node is one bit.
constexpr std::size_t kNodes = 3;
constexpr Nodes kAll = 7;

bool has(Nodes nodes, std::size_t node) {
  return (nodes >> node & 1) != 0;
}

bool is_majority(Nodes nodes, Nodes set) {
  return 2 * std::popcount(Nodes(nodes & set)) > std::popcount(set);
}

struct Copy {
  std::uint8_t version = 0;
  bool has_hold = false;

  std::uint64_t bits() const { return version * 2U + (has_hold ? 1U : 0U); }
};

// What the job or the administrator has asked for, and has been told.
enum class Phase : std::uint8_t { unused, beginning, begun, ending, ended, unknown };

struct State {
  Nodes members = kAll;
  Nodes wanted = 0;
  Nodes ring = kAll;  // It is empty while no node has a table.
  Copy table;
  std::uint8_t counter = 0;
  std::uint8_t promised = 0;
  std::uint8_t awaited = 0;
  std::array<std::uint8_t, kNodes> reported{};
  std::array<Copy, kNodes> log{};
  std::array<Copy, kNodes> writing{};
  Phase phase = Phase::unused;

  // States that differ only in the numbering of the nodes have the same bits.
  std::uint64_t bits() const {
    std::array<std::uint64_t, kNodes> of_nodes{};
    for (std::size_t node = 0; node < kNodes; ++node) {
      of_nodes[node] =
          std::uint64_t{reported[node]} << 8 | log[node].bits() << 4 | writing[node].bits();
      for (const Nodes set : {members, wanted, ring})
        of_nodes[node] = of_nodes[node] * 2 + (has(set, node) ? 1 : 0);
    }
    std::ranges::sort(of_nodes);
    std::uint64_t all = table.bits();
    for (const std::uint8_t small : {counter, promised, awaited, std::to_underlying(phase)})
      all = all << 3 | small;
    for (const std::uint64_t node : of_nodes) all = all << 14 | node;
    return all;
  }

  Nodes with_version(std::uint8_t version) const {
    Nodes nodes = 0;
    for (std::size_t node = 0; node < kNodes; ++node) {
      if (reported[node] >= version) nodes |= static_cast<Nodes>(1U << node);
    }
    return nodes;
  }
};

class Explorer {
 public:
  Explorer(Flaw flaw, std::uint8_t versions_max) : flaw_(flaw), versions_max_(versions_max) {}

  Verdict run() {
    visit({});
    while (!open_.empty() && fault_.empty()) {
      const State state = open_.front();
      open_.pop_front();
      for (std::size_t node = 0; node < kNodes; ++node) finish_write(state, node);
      for (Nodes ring = 1; ring <= kAll; ++ring) {
        state.ring != 0 ? change_ring(state, ring) : start_cold(state, ring);
      }
      if (state.ring == 0) continue;
      ask(state);
      for (std::size_t node = 0; node < kNodes; ++node) serve(state, node);
      lose_table(state);
    }
    return {seen_.size(), fault_};
  }

 private:
  void visit(const State& state) {
    if (state.counter > versions_max_ || !seen_.insert(state.bits()).second) return;
    if (state.ring != 0 && state.phase == Phase::begun && !state.table.has_hold)
      fault_ = "a confirmed hold is lost";
    if (state.ring != 0 && state.phase == Phase::ended && state.table.has_hold)
      fault_ = "a hold is back after its end was confirmed";
    open_.push_back(state);
  }

  // The hold begins or is revoked, another hold changes, or other members are wanted or dropped.
  void ask(const State& state) {
    State next = state;
    next.table.version = ++next.counter;
    visit(next);
    if (state.phase == Phase::unused || state.table.has_hold) {
      next.table.has_hold = !state.table.has_hold;
      next.awaited = next.counter;
      next.phase = next.table.has_hold ? Phase::beginning : Phase::ending;
      if (!next.table.has_hold && flaw_ == Flaw::end_confirmed_at_once) next.phase = Phase::ended;
      visit(next);
    }
    next = state;
    next.wanted = 0;
    if (state.wanted != 0) return visit(count_disks(next));
    for (next.wanted = 1; next.wanted <= kAll; ++next.wanted) {
      if (next.wanted != state.members) visit(next);
    }
  }

  State count_disks(State state) const {
    const auto is_stored = [&](std::uint8_t version) {
      const Nodes nodes = state.with_version(version);
      if (flaw_ == Flaw::one_disk_confirms) return nodes != 0;
      return is_majority(nodes, state.members) &&
             (state.wanted == 0 || flaw_ == Flaw::wanted_set_ignored ||
              is_majority(nodes, state.wanted));
    };
    for (const std::uint8_t version : state.reported) {
      if (is_stored(version)) state.promised = std::max(state.promised, version);
    }
    for (std::uint8_t& version : state.reported) {
      if (version < state.promised) version = 0;  // It no longer matters, so this saves states.
    }
    if (state.awaited == 0 || state.awaited > state.promised) return state;
    state.awaited = 0;
    state.phase = state.phase == Phase::beginning ? Phase::begun : Phase::ended;
    return state;
  }

  // The node begins a write or reports one.
  void serve(const State& state, std::size_t node) {
    if (!has(state.ring, node)) return;
    const Copy& reportable = flaw_ == Flaw::reported_before_written ? state.table : state.log[node];
    State next = state;
    if (reportable.version <= state.table.version) next.reported[node] = reportable.version;
    visit(count_disks(next));
    if (state.writing[node].version != 0 || state.log[node].version == state.table.version) return;
    next = state;
    next.writing[node] = state.table;
    visit(next);
  }

  // A write can end at any later time. It is lost only if its node has crashed.
  void finish_write(const State& state, std::size_t node) {
    if (state.writing[node].version == 0) return;
    State next = state;
    next.writing[node] = {};
    if (!has(state.ring, node)) visit(next);
    next.log[node] = state.writing[node];
    visit(next);
  }

  // The choice of an epoch uses what the table allowed when the ring broke.
  void change_ring(const State& state, Nodes ring) {
    if (!is_majority(ring, state.members)) return;
    State next = state;
    next.ring = ring;
    next.reported = {};
    visit(next);
    const bool has_holds = is_majority(state.with_version(state.promised), state.wanted) ||
                           flaw_ == Flaw::members_change_at_once;
    if (state.wanted == 0 || !is_majority(ring, state.wanted) || !has_holds) return;
    const auto change_members = [&](State old) {
      old.ring = ring;
      old.reported = {};
      old.members = std::exchange(old.wanted, 0);
      visit(old);
    };
    change_members(state);

    // The old ring may have confirmed a request after the member that chose had left it.
    for (std::size_t node = 0; node < kNodes; ++node) {
      State later = state;
      if (!has(state.ring, node) || state.log[node].version > state.table.version) continue;
      later.reported[node] = state.log[node].version;
      change_members(count_disks(later));
    }
  }

  void lose_table(State state) {
    if (state.phase == Phase::beginning || state.phase == Phase::ending)
      state.phase = Phase::unknown;
    state.ring = state.wanted = state.promised = state.awaited = 0;
    state.table = {};
    state.reported = {};
    visit(state);
  }

  // Without a majority this is a recovery. Its promise covers only a log that any majority has.
  void start_cold(State state, Nodes ring) {
    Copy newest;
    Nodes up_to_date = 0;
    for (std::size_t node = 0; node < kNodes; ++node) {
      if (has(ring, node) && state.writing[node].version != 0) return;  // It has not restarted.
      if (has(ring, node) && (state.log[node].version > newest.version ||
                              (flaw_ == Flaw::any_log_restores && state.log[node].version != 0)))
        newest = state.log[node];
    }
    for (std::size_t node = 0; node < kNodes; ++node) {
      if (state.log[node].version <= newest.version) up_to_date |= static_cast<Nodes>(1U << node);
    }
    if (!is_majority(ring, state.members)) {
      if (std::popcount(ring) != 1) return;
      if (!is_majority(up_to_date, state.members)) state.phase = Phase::unknown;
      state.members = ring;
      for (std::size_t node = 0; node < kNodes; ++node) {
        if (!has(ring, node)) state.log[node] = state.writing[node] = {};
      }
    }
    if (flaw_ == Flaw::versions_start_again) state.counter = 0;
    state.ring = ring;
    if (newest.version != 0) state.table = {++state.counter, newest.has_hold};
    state.promised = state.table.version;
    visit(state);
  }

  Flaw flaw_;
  std::uint8_t versions_max_;
  std::unordered_set<std::uint64_t> seen_;
  std::deque<State> open_;
  std::string fault_;
};

}  // namespace

Verdict explore(Flaw flaw, std::uint8_t versions_max) {
  return Explorer(flaw, versions_max).run();
}

}  // namespace model::holds
