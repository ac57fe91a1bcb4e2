#include "liblock/group/event_queue.h"

namespace liblock::group {
namespace {

std::size_t memory_of(const Event& event) {
  constexpr std::size_t kEventBytes = 128;
  constexpr std::size_t kPeerBytes = 96;
  if (const auto* message = std::get_if<Message>(&event)) {
    return kEventBytes + message->payload.size();
  }
  if (const auto* view = std::get_if<ViewPtr>(&event)) {
    const View& of = **view;
    return kEventBytes + (of.members.size() + of.joined.size() + of.left.size()) * kPeerBytes;
  }
  return kEventBytes;
}

}  // namespace

void EventQueue::push(Event event) {
  bytes_ += memory_of(event);
  events_.push_back(std::move(event));
}

Event EventQueue::pop() {
  bytes_ -= memory_of(events_.front());
  Event event = std::move(events_.front());
  events_.pop_front();
  return event;
}

std::deque<Event> EventQueue::take() {
  bytes_ = 0;
  return std::exchange(events_, {});
}

}  // namespace liblock::group
