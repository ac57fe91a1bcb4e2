#include "tests/sim/group_state_checker.h"

#include <utility>

#include "base/hash.h"
#include "liblock/group/control.h"

namespace sim {

void GroupStateChecker::observe(const GroupStream& stream, const group::StreamEvent& event) {
  const auto* message = std::get_if<group::Message>(&event);
  if (message != nullptr && message->control && message->sender == stream.peer.id &&
      std::holds_alternative<group::Decide>(*group::decode_control(message->payload)))
    run_.count("choice_timed_out");
}

void GroupStateChecker::confirmed(MessageIndex message) {
  if (confirmed_.insert(message).second) run_.count("confirmed");
}

// ---- A program's copy ----

void GroupStateChecker::start(ProgramIndex program, bool is_stored) {
  copies_[program].is_stored = is_stored;
  copies_[program].state.founder = program;
}

bool GroupStateChecker::has_complete_state(ProgramIndex program) const {
  const auto found = copies_.find(program);
  return found != copies_.end() && found->second.view && found->second.loads == 0;
}

bool GroupStateChecker::may_be_tentative(ProgramIndex program) const {
  return copies_.contains(program) && copies_.at(program).state.is_set_aside;
}

void GroupStateChecker::on_view(ProgramIndex program, const group::View& view) {
  Copy& copy = copies_.at(program);
  if (copy.saved) bind(program, *copy.saved, view.id);
  if (copy.loads > 0) {
    replace(program, view);
  } else if (copy.is_superseded) {
    run_.count("superseded_state_revived");
  } else if (copy.view && copy.view->self != view.self) {
    run_.count("state_brought_back");
  }
  copy = {std::move(copy.state), view, false, 0, std::nullopt, std::nullopt};
  if (!view.transitional &&
      !states_.try_emplace(view.id, copy.state).first->second.equals(copy.state))
    run_.report("EQUAL", program,
                "differs from another member in its state at " + view_name(view.id));
}

void GroupStateChecker::apply(ProgramIndex program, MessageIndex message, bool is_marked) {
  Copy& copy = copies_.at(program);
  if (copy.loads > 0)
    return run_.report("PARTIAL", program, "received a message between a load and its view");
  if (!is_marked && copy.view->quorate) copy.state.is_set_aside = false;
  copy.state.writes.push_back(message);
}

void GroupStateChecker::superseded(ProgramIndex program) {
  const Copy& copy = copies_.at(program);
  if (!has_complete_state(program) && !(copy.is_stored && copy.loads == 0))
    run_.report("SUPERSEDED", program, "was notified although it has no state to read");
  copies_.at(program).is_superseded = true;
  set_aside(program);
}

void GroupStateChecker::set_aside(ProgramIndex program) {
  Copy& copy = copies_.at(program);
  if (copy.view) copy.state.is_set_aside = true;
}

std::uint64_t GroupStateChecker::rank_of(const State& state) const {
  return run_.ranking == Ranking::arbitrary ? base::mix(state.founder, state.writes.size()) % 3 : 0;
}

std::uint64_t GroupStateChecker::rank(ProgramIndex program, const group::Rank& request) {
  const Copy& copy = copies_.at(program);
  const State& state = copy.state;
  if (copy.loads > 0) run_.report("PARTIAL", program, "was asked to rank a partial state");
  if (request.messages != state.writes.size())
    run_.report("CHOICE", program, "was given a wrong history for the state that it ranks");
  return rank_of(state);
}

// ---- Transfers ----

SaveIndex GroupStateChecker::begin_save(ProgramIndex program, std::size_t bytes) {
  Copy& copy = copies_.at(program);
  if (copy.loads > 0) run_.report("PARTIAL", program, "was asked to save a partial state");
  const SaveIndex save = saves_.size();
  base::Buffer image;
  base::ByteWriter(image).u64(save);
  while (image.size() < bytes)
    image.push_back(static_cast<std::byte>(base::mix(save, image.size())));
  saves_.push_back({copy.state, std::move(image), false, std::nullopt});
  copy.saved = save;
  return save;
}

std::optional<SaveIndex> GroupStateChecker::identify(base::Bytes bytes) const {
  const SaveIndex save = base::ByteReader(bytes).u64();
  if (save >= saves_.size() || !std::ranges::equal(saves_[save].image, bytes)) return std::nullopt;
  return save;
}

void GroupStateChecker::begin_load(ProgramIndex program) {
  Copy& copy = copies_.at(program);
  if ((copy.view || copy.is_stored) && !copy.is_superseded)
    run_.report("SUPERSEDED", program, "had its state replaced without a notification");
  ++copy.loads;
  copy.loaded.reset();
}

void GroupStateChecker::complete_load(ProgramIndex program, base::Bytes bytes) {
  copies_.at(program).loaded = identify(bytes);
  if (!copies_.at(program).loaded)
    run_.report("PARTIAL", program, "reached the end of a state that nobody has saved");
}

void GroupStateChecker::bind(ProgramIndex program, SaveIndex save, const ViewId& view) {
  if (std::exchange(saves_[save].view, view).value_or(view) != view)
    run_.report("EQUAL", program,
                "took part in a transfer whose state is not that of " + view_name(view));
}

void GroupStateChecker::replace(ProgramIndex program, const group::View& view) {
  Copy& copy = copies_.at(program);
  if (!copy.loaded || !saves_[*copy.loaded].is_complete)
    return run_.report("PARTIAL", program, "has a partial state at " + view_name(view.id));
  const Save& save = saves_[*copy.loaded];
  bind(program, *copy.loaded, view.id);
  run_.count("transfers");
  if (view.id.retry > 0) run_.count("donor_replaced");
  if (copy.loads > 1) run_.count("load_repeated");
  copy.state = save.state;
}

}  // namespace sim
