// What a simulated program does with its member: it sends, applies messages, saves, loads and
// ranks.
#include "tests/sim/group_program.h"
#include "tests/sim/group_trace.h"

namespace sim {

// Another thread of the program sends, so this also happens during a stall.
void GroupProgram::send() {
  if (member_.end() || ends_.facts.is_leaving) return;
  std::optional<MemberId> to;
  if (view_ && random_.chance(1, 4)) to = view_->members[random_.below(view_->members.size())].id;
  submit(compose(to));
}

void GroupProgram::send_final_write() {
  run_.final_write = context_.streams.compose(index(), 0, true, std::nullopt);
  trace("sends the final " + message_name(*run_.final_write));
  submit(*run_.final_write);
}

void GroupProgram::submit(MessageIndex composed) {
  const GroupMessage& message = context_.streams.message(composed);
  const std::optional<MemberId>& to = message.to;
  if (const auto number = member_.send(message.payload, message.safe, to)) {
    events_.accepted(composed, *number);
  } else if (to && stream_ != nullptr && !stream_->views.empty() &&
             find_peer(*stream_->views.back(), *to) == nullptr) {
    run_.count("no_such_member");
  } else {
    run_.report("OWN", index(), std::string("could not send: ") + group::describe(number.error()));
  }
  wake_at(run_.now());
}

void GroupProgram::leave() {
  trace("leaves");
  ends_.facts.is_leaving = true;
  member_.leave();
  load_.reset();
  rank_.reset();
  context_.states.exited(index());
  context_.promise.ended(index());
  wake_at(run_.now());
}

void GroupProgram::stall(Duration until) {
  trace("stalls for " + std::to_string((until - run_.now()).count() / 1'000'000) + " ms");
  ends_.stalls(until);
  excuse_silence(until);
  busy_until_ = std::max(busy_until_, until);
}

bool GroupProgram::is_due(Duration at) {
  if (at > run_.now()) wake_at(at);
  return at <= run_.now();
}

// Takes one step, and returns false if there is none to take.
bool GroupProgram::work() {
  for (auto saving = saves_.begin(); saving != saves_.end(); ++saving) {
    const Step step = is_due(saving->task.due) ? write_some(*saving) : Step::blocked;
    if (step == Step::finished) saves_.erase(saving);
    if (step != Step::blocked) return true;
  }
  if (!saves_.empty() && !takes_snapshots_) return false;
  if ((!load_ && !rank_ && !member_.has_event()) || !is_due(busy_until_)) return false;
  if (load_) {
    const Step step = is_due(load_->task.due) ? read_some(*load_) : Step::blocked;
    if (step == Step::finished) load_.reset();
    return step != Step::blocked;
  }
  busy_until_ = run_.now() + random_.between(Duration(0), pace_);
  if (const auto rank = std::exchange(rank_, std::nullopt)) {
    member_.set_rank(clock(), rank->first, rank->second);
    ends_.facts.ranking_since.reset();
  } else if (const auto event = member_.poll_event(clock())) {
    handle(*event);
  }
  return true;
}

// ---- Events ----

void GroupProgram::handle(const group::Event& event) {
  if (run_.traces) trace("EVENT " + trace_text(event, context_.streams));
  events_.polled(event);
  if (run_.violation) return;
  if (const auto* message = std::get_if<group::Message>(&event)) return on_message(*message);
  run_.count(std::string("event.") + kind_of(event));
  GroupStateChecker& states = context_.states;
  if (const auto* view = std::get_if<group::ViewPtr>(&event)) {
    view_ = *view;
    if (!config_.has_state) return;
    states.on_view(index(), *view_);
    context_.promise.on_view(events_.stream(), events_.position(), *view_,
                             states.writes_of(index()));
  } else if (const auto* save = std::get_if<group::Save>(&event)) {
    const std::size_t bytes = random_.below(run_.state_bytes_max);
    saves_.push_back({draw_task(save->task, bytes), states.begin_save(index(), bytes)});
    context_.reached(*this, "group_save");
  } else if (const auto* load = std::get_if<group::Load>(&event)) {
    states.begin_load(index());
    context_.promise.begin_load(index());
    load_ = {draw_task(load->task, run_.state_bytes_max), {}};
    context_.reached(*this, "group_load");
  } else if (const auto* rank = std::get_if<group::Rank>(&event)) {
    rank_ = {rank->task, states.rank(index(), *rank)};
    ends_.facts.ranking_since = run_.now();
    if (run_.has_faults() && random_.chance(run_.task_faults, 400)) stall(draw_hang());
  } else if (const auto* failed = std::get_if<group::SaveFailed>(&event)) {
    ends_.save_failed(failed->why);
  } else if (std::holds_alternative<group::Superseded>(event)) {
    states.superseded(index());
  } else if (std::holds_alternative<group::Disconnected>(event) && config_.has_state) {
    states.set_aside(index());
  }
}

void GroupProgram::on_message(const group::Message& message) {
  if (message.direct) return;
  const MessageIndex applied = *context_.streams.identify(message.payload);
  if (config_.has_state) context_.states.apply(index(), applied, message.transitional);
  if (!message.safe || message.transitional || !view_->quorate || !message.may_confirm) return;
  if (!config_.has_state)
    return context_.promise.on_confirmed(events_.stream(), events_.position(), {});
  confirmed_last_ = applied;
  context_.states.confirmed(applied);
  context_.promise.on_confirmed(events_.stream(), events_.position(),
                                context_.states.writes_of(index()));
}

// ---- Saving and loading ----

GroupProgram::Task GroupProgram::draw_task(group::TaskId id, std::size_t bytes) {
  if (!random_.chance(run_.task_faults, 100)) return {id, std::nullopt};
  return {id, random_.below(bytes + 1)};
}

Duration GroupProgram::draw_hang() {
  return std::min(run_.now() + random_.between(run_.timeout / 2, 2 * run_.timeout),
                  run_.options.faulty_time);
}

// A task that hangs instead of failing is due again much later.
bool GroupProgram::fails(Task& task, std::size_t done) {
  if (!task.fault_at || done < *task.fault_at || !run_.has_faults()) return false;
  task.fault_at.reset();
  const bool hangs = random_.chance(1, 2);
  trace(hangs ? "has a task that hangs" : "has a task that fails");
  if (!hangs) return true;
  task.due = draw_hang();
  ends_.stalls(task.due);
  return false;
}

GroupProgram::Step GroupProgram::write_some(Saving& saving) {
  const auto finish = [&](bool ok) {
    if (ok) context_.states.complete_save(saving.save);
    member_.finish_save(clock(), saving.task.id, ok);
    return Step::finished;
  };
  if (fails(saving.task, saving.written)) {
    ++ends_.facts.failed_saves;
    return finish(false);
  }
  if (!is_due(saving.task.due)) return Step::blocked;
  const base::Bytes rest = context_.states.image(saving.save).subspan(saving.written);
  if (rest.empty()) return finish(true);
  const std::size_t size =
      std::min<std::size_t>(rest.size(), 1 + random_.below(3 * config_.chunk_bytes));
  const auto written = member_.write_state(clock(), saving.task.id, rest.first(size));
  if (!written) return written.error() == group::Error::try_again ? Step::blocked : finish(false);
  saving.written += *written;
  saving.task.due = run_.now() + random_.between(Duration(0), pace_);
  return Step::advanced;
}

GroupProgram::Step GroupProgram::read_some(Loading& loading) {
  const auto finish = [&](bool ok) {
    if (ok) context_.states.complete_load(index(), loading.bytes);
    if (ok && loading.bytes.size() > 2 * config_.window_bytes) run_.count("several_windows");
    member_.finish_load(clock(), loading.task.id, ok);
    return Step::finished;
  };
  if (fails(loading.task, loading.bytes.size())) {
    ends_.facts.has_failed_load = true;
    return finish(false);
  }
  if (!is_due(loading.task.due)) return Step::blocked;
  if (!reads_to_end_ && context_.states.identify(loading.bytes)) return finish(true);
  base::Buffer buffer(1 + random_.below(config_.window_bytes));
  const auto size = member_.read_state(clock(), loading.task.id, buffer);
  if (!size) return size.error() == group::Error::try_again ? Step::blocked : finish(false);
  if (*size == 0) return finish(true);
  base::ByteWriter(loading.bytes).bytes(base::Bytes(buffer).first(*size));
  loading.task.due = run_.now() + random_.between(Duration(0), pace_);
  return Step::advanced;
}

}  // namespace sim
