#include "tests/sim/group_program.h"

#include <chrono>

#include "liblock/group/control.h"
#include "tests/sim/group_trace.h"

namespace sim {

using std::chrono::milliseconds;

GroupProgram::GroupProgram(const GroupContext& context, ProgramIndex index, std::size_t place,
                           base::Random random, const group::MemberConfig& config)
    : GroupProcess(context, index, place, random),
      config_(config),
      pace_(random_.chance(1, 2) ? Duration(0) : random_.between(Duration(0), milliseconds(10))),
      events_(run_, context.streams, context.states, index),
      ends_(run_, context.streams, context.states, context.promise, index, config) {
  copy_.rejoins = config.rejoins;
  if (!config.has_state) return;
  const std::uint64_t number = random_.below(UINT32_MAX) * kCopyNumberBase + index + 1;
  copy_.number = number;
  context.states.start(index, config.is_stored);
  context.promise.start(index, number, config);
}

void GroupProgram::turn() {
  do {
    drive();
  } while (!run_.violation && work());
  if (member_.end() && !member_.has_event() && !load_) {
    events_.ended(*member_.end(), ends_.facts.is_leaving);
    return exit();
  }
  if (const auto due = member_.next_timeout()) wake_at(*due - boot_time_);
  if (const auto due = connection_ ? connection_->next_timeout() : std::nullopt)
    wake_at(*due - boot_time_);
}

void GroupProgram::drive() {
  if (member_.poll_connect(clock())) open_connection();
  if (connection_) pump();
  if (const auto due = member_.next_timeout(); due && *due <= clock()) {
    member_.handle_timeout(clock());
    if (connection_) pump();
  }
  if (member_.malformed() > 0)
    run_.report("EVENT", index(), "dropped a control message as invalid");
  if (!member_.end() || std::exchange(has_member_ended_, true)) return;
  trace(std::string("ends: ") + group::describe(*member_.end()));
  ends_.ended(*member_.end());
  context_.promise.ended(index());
  connection_.reset();
  close();
  release_note(base::NoteState::stopped);
}

// All members have the process id 1, as they would in containers.
void GroupProgram::open_connection() {
  ++copy_.connection;
  if (!connect(1, member_.role())) return disconnect(nullptr);
  excuse_silence(run_.now());
  connection_.emplace(Instant{clock(), clock()}, group::ConnectionConfig{{},
                                                                         "simulated",
                                                                         kSimulatedGroup,
                                                                         1,
                                                                         stream_->peer.name,
                                                                         member_.role(),
                                                                         answer_timeout_,
                                                                         copy_});
  context_.reached(*this, "group_connect");
}

// These are the steps of Connection::pump(), with the checkers between them.
void GroupProgram::pump() {
  if (!member_.wants_stream()) excuse_silence(run_.now());
  while (!member_.end() && !run_.violation && (connection_->end() || member_.wants_stream())) {
    if (auto event = connection_->poll_event()) {
      pass_on(std::move(*event));
    } else if (const auto bytes = connection_->end() ? std::nullopt : read(); !bytes) {
      break;
    } else if (bytes->empty()) {
      connection_->handle_disconnected();
    } else {
      excuse_silence(run_.now());
      connection_->handle_bytes(*bytes);
    }
  }
  if (member_.end()) return;
  connection_->handle_timeout(clock(), member_.wants_stream());
  if (connection_->end()) return disconnect(&*connection_->end());
  if (run_.now() > silent_since_ + 3 * answer_timeout_)
    run_.report("END", index(), "has not noticed that its daemon hangs");
  send_outgoing();
  while (const auto request = member_.poll_request()) {
    if (run_.traces) trace(trace_text(*request));
    connection_->send(*request);
    const auto* claim = std::get_if<group::GrantClaim>(&*request);
    if (claim == nullptr) continue;
    context_.promise.claims(*stream_, *claim);
    ends_.claims(*claim);
    context_.reached(*this, "group_claim");
  }
  if (member_.poll_exit()) connection_->exit();
  write(connection_->poll_transmit());
  check_buffers();
}

void GroupProgram::send_outgoing() {
  while (const group::Outgoing* next = member_.next_outgoing()) {
    if (!connection_->send(*next)) break;
    if (next->control) {
      mark_moment(*next);
    } else {
      context_.streams.sent(*stream_, next->payload);
    }
    member_.pop_outgoing();
  }
}

void GroupProgram::pass_on(group::StreamEvent event) {
  if (run_.traces) trace("stream: " + trace_text(event, context_.streams));
  const std::size_t grants = stream_->grants.size();
  context_.streams.received(*stream_, event);
  if (run_.violation) return;
  context_.states.observe(*stream_, event);
  context_.promise.observe(*stream_, event);
  ends_.observe(event, member_.buffered_bytes());
  if (const auto* view = std::get_if<group::ViewPtr>(&event)) {
    if (stream_->views.size() == 1) {
      if (view_) run_.count("rejoins");
      if (place() >= run_.options.nodes) run_.count("behind_agent");
      context_.reached(*this, view_ ? "group_rejoin" : "group_entry");
    } else if ((*view)->cause == group::ViewCause::ring && !has_one_side(**view)) {
      if ((*view)->self == (*view)->members.front().id) run_.count("merges");
      context_.reached(*this, "group_merge");
    }
  }
  if (stream_->grants.size() > grants) context_.reached(*this, "group_has_grant");
  member_.handle(clock(), std::move(event));
  if (!member_.wants_stream()) run_.count("stopped_reading");
}

void GroupProgram::mark_moment(const group::Outgoing& message) {
  const group::Control control = *group::decode_control(message.payload);
  if (std::holds_alternative<group::Retry>(control)) context_.reached(*this, "group_retry");
  if (const auto* bid = std::get_if<group::Bid>(&control)) {
    context_.promise.bids(index(), *bid);
    context_.reached(*this, "group_bid");
  }
  if (std::holds_alternative<group::Granted>(control)) context_.reached(*this, "group_granted");
  if (std::holds_alternative<group::Appeal>(control)) run_.count("appeals");
  const auto* chunk = std::get_if<group::Chunk>(&control);
  if (chunk != nullptr && (chunk->is_last || chunk->offset >= config_.window_bytes))
    context_.reached(*this, chunk->is_last ? "group_last_chunk" : "group_chunk");
}

void GroupProgram::disconnect(const group::ConnectionEnd* end) {
  trace("is disconnected" + (end == nullptr ? "" : ": " + end->advice));
  if (connection_) write(connection_->poll_transmit());
  ends_.disconnected(end);
  member_.handle_disconnected(clock(), end == nullptr || end->may_retry());
  connection_.reset();
  close();
}

void GroupProgram::break_connection() {
  if (connection_) {
    connection_->abandon();
    disconnect(nullptr);
  }
  wake_at(run_.now());
}

void GroupProgram::check_buffers() {
  ends_.holds(member_.buffered_bytes(),
              events_.unsent_bytes() + saves_.size() * config_.chunk_bytes);
}

const char* GroupProgram::unrest() const {
  if (ends_.facts.is_leaving) return "is still leaving";
  if (stream_ == nullptr || stream_->views.empty()) return "has not entered";
  if (!events_.has_caught_up_with(*stream_)) return "has not received all of its stream";
  if (!view_->quorate || view_->transitional) return "has no regular view with a quorum";
  if (events_.unanswered()) return "has a message without an outcome";
  if (!saves_.empty() || member_.next_timeout()) return "is still busy with a transfer";
  if (has_state() && run_.final_write && confirmed_last_ != run_.final_write)
    return "has not seen the final write confirmed";
  return member_.buffered_bytes() > 0 ? "has not freed its buffers" : nullptr;
}

}  // namespace sim
