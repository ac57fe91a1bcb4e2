// Holds the programs' copies of the state, and checks how they are transferred. A state
// is the list of the messages that were applied to it.
//
//   PARTIAL     A view follows a load only if that has read all of a successful save.
//   EQUAL       A loaded state is that of its view. All states at an unmarked view are equal.
//   SUPERSEDED  A program is notified before its state is replaced.
//   CHOICE      A program that ranks its state is given the right number of messages.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <vector>

#include "tests/sim/group_stream_checker.h"

namespace sim {

class GroupStateChecker {
 public:
  explicit GroupStateChecker(GroupRun& run) : run_(run) {}

  // These two only count what has happened.
  void observe(const GroupStream& stream, const group::StreamEvent& event);
  void confirmed(MessageIndex message);

  // The remaining calls concern only programs with a state.
  void start(ProgramIndex program, bool is_stored = false);
  void on_view(ProgramIndex program, const group::View& view);
  void apply(ProgramIndex program, MessageIndex message, bool is_marked);
  void superseded(ProgramIndex program);
  void set_aside(ProgramIndex program);
  std::uint64_t rank(ProgramIndex program, const group::Rank& request);
  void exited(ProgramIndex program) { copies_.erase(program); }

  SaveIndex begin_save(ProgramIndex program, std::size_t bytes);
  base::Bytes image(SaveIndex save) const { return saves_[save].image; }
  void complete_save(SaveIndex save) { saves_[save].is_complete = true; }

  // Returns the save of which `bytes` are the whole image.
  std::optional<SaveIndex> identify(base::Bytes bytes) const;
  void begin_load(ProgramIndex program);
  void complete_load(ProgramIndex program, base::Bytes bytes);

  const std::vector<MessageIndex>& writes_of(ProgramIndex program) const {
    return copies_.at(program).state.writes;
  }
  bool has_complete_state(ProgramIndex program) const;
  bool may_be_tentative(ProgramIndex program) const;

 private:
  struct State {
    ProgramIndex founder = 0;
    std::vector<MessageIndex> writes;
    bool is_set_aside = false;  // It has confirmed nothing since.

    bool equals(const State& other) const {
      return founder == other.founder && writes == other.writes;
    }
  };
  struct Copy {
    State state;
    std::optional<group::View> view;
    bool is_superseded = false;
    std::size_t loads = 0;  // This and the next two refer to the time since the last view.
    std::optional<SaveIndex> loaded;
    std::optional<SaveIndex> saved;
    bool is_stored = false;  // The program has a state from its disk, and no view yet.
  };
  struct Save {
    State state;
    base::Buffer image;
    bool is_complete = false;
    std::optional<ViewId> view;
  };

  std::uint64_t rank_of(const State& state) const;
  void bind(ProgramIndex program, SaveIndex save, const ViewId& view);
  void replace(ProgramIndex program, const group::View& view);

  GroupRun& run_;
  std::map<ProgramIndex, Copy> copies_;
  std::deque<Save> saves_;
  std::map<ViewId, State> states_;
  std::set<MessageIndex> confirmed_;
};

}  // namespace sim
