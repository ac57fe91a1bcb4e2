#include "tests/sim/group_process.h"

#include <chrono>

namespace sim {

GroupProcess::GroupProcess(const GroupContext& context, ProgramIndex index, std::size_t place,
                           base::Random random)
    : context_(context),
      run_(context.run),
      random_(random),
      boot_time_(random_.between(Duration(0), std::chrono::hours(1))),
      index_(index),
      place_(place) {
  wake_at(run_.now());
}

void GroupProcess::wake_at(Duration at) {
  at = std::max({at, stopped_until_, run_.now() + Duration(1)});
  if (!timers_.empty() && *timers_.begin() <= at) return;
  timers_.insert(at);
  run_.host.run_at(at, [this, at] {
    timers_.erase(at);
    if (is_running()) return turn();
    if (is_alive_) wake_at(stopped_until_);
  });
}

void GroupProcess::stop(Duration until) {
  trace("is stopped");
  stall(until);
  stopped_until_ = until;
  run_.stopped_until = std::max(run_.stopped_until, until);
  wake_at(until);
}

void GroupProcess::exit() {
  trace("exits");
  close();
  release_note(std::nullopt);
  is_alive_ = false;
  context_.states.exited(index_);
  context_.promise.ended(index_);
}

bool GroupProcess::connect(std::uint32_t pid, base::MemberRole role) {
  socket_ = run_.host.connect_program(place_);
  if (!socket_) return false;
  stream_ = &context_.streams.open(index_, pid, role);
  trace("connects as " + stream_->peer.name + " at place " + std::to_string(place_ + 1) +
        " with role " + std::to_string(base::value(role)));
  return true;
}

void GroupProcess::close() {
  if (!socket_) return;
  run_.host.disconnect_program(*std::exchange(socket_, std::nullopt));
  std::exchange(stream_, nullptr)->is_open = false;
  unread_.clear();
  has_ended_ = false;
  if (const auto unread = std::exchange(passed_note_, nullptr)) has_left_note_ = unread == note_;
}

void GroupProcess::release_note(std::optional<base::NoteState> state) {
  if (note_ && state) note_->state = *state;
  note_.reset();
}

void GroupProcess::write(base::Buffer bytes) {
  if (!bytes.empty()) run_.host.send_from_program(*socket_, std::move(bytes));
}

void GroupProcess::receive(base::Bytes bytes, bool ends) {
  unread_.insert(unread_.end(), bytes.begin(), bytes.end());
  has_ended_ |= ends;
  if (is_running()) turn();
}

std::optional<base::Buffer> GroupProcess::read() {
  if (unread_.empty() && !has_ended_) return std::nullopt;
  if (passed_note_) {
    note_ = std::exchange(passed_note_, nullptr);
    note_->state = base::NoteState::received;
    has_left_note_ = true;
  }
  const std::size_t size = std::min<std::size_t>(unread_.size(), 1 + random_.below(1024));
  const auto end = unread_.begin() + static_cast<std::ptrdiff_t>(size);
  base::Buffer bytes(unread_.begin(), end);
  unread_.erase(unread_.begin(), end);
  return bytes;
}

MessageIndex GroupProcess::compose(std::optional<MemberId> to) {
  const std::size_t bytes = random_.below(random_.chance(1, 12) ? 2500 : 40);
  const bool safe = random_.chance(2, 3);
  const MessageIndex message = context_.streams.compose(index_, bytes, safe, to);
  if (run_.traces)
    trace("sends " + message_name(message) +
          (to ? " to " + context_.streams.stream_of(*to)->peer.name : ""));
  return message;
}

}  // namespace sim
