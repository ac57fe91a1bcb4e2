#include "liblock/group/outbox.h"

#include <utility>

#include "base/check.h"

namespace liblock::group {
namespace {

std::size_t queued_size(const Outgoing& message) {
  return 128 + message.to.size() * sizeof(MemberId) + message.payload.size();
}

}  // namespace

std::uint64_t Outbox::add(Outgoing message) {
  queued_bytes_ += queued_size(queued_.emplace_back(std::move(message)));
  return last_popped_ + queued_.size();
}

void Outbox::add_control(const Control& control, std::vector<MemberId> to, bool safe) {
  control_.push_back({safe, true, std::move(to), encode_control(control)});
  control_bytes_ += queued_size(control_.back());
}

const Outgoing* Outbox::next(bool holds_program) const {
  const bool has_message =
      !holds_program && !queued_.empty() &&
      (in_flight_.empty() || in_flight_bytes_ + queued_size(queued_.front()) <= kQueueBytes);
  if (has_message && (control_.empty() || was_control_last_)) return &queued_.front();
  return control_.empty() ? nullptr : &control_.front();
}

void Outbox::pop(bool holds_program) {
  const Outgoing* message = next(holds_program);
  CHECK(message != nullptr);
  const std::size_t bytes = queued_size(*message);
  was_control_last_ = message->control;
  if (message->control) {
    control_bytes_ -= bytes;
    return control_.pop_front();
  }
  in_flight_.push_back({++last_popped_, message->to.empty() ? MemberId() : message->to[0], bytes});
  in_flight_bytes_ += bytes;
  queued_bytes_ -= bytes;
  queued_.pop_front();
}

std::optional<Outbox::Sent> Outbox::confirm() {
  if (in_flight_.empty()) return std::nullopt;
  const Sent sent = in_flight_.front();
  in_flight_.pop_front();
  in_flight_bytes_ -= sent.bytes;
  return sent;
}

std::vector<std::uint64_t> Outbox::abandon() {
  std::vector<std::uint64_t> numbers;
  while (const auto sent = confirm()) numbers.push_back(sent->number);
  for (; !queued_.empty(); queued_.pop_front()) numbers.push_back(++last_popped_);
  control_.clear();
  queued_bytes_ = control_bytes_ = 0;
  return numbers;
}

}  // namespace liblock::group
