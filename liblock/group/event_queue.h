// A queue of a member's events that knows how much memory they use.
#pragma once

#include <cstddef>
#include <deque>
#include <utility>

#include "liblock/group/events.h"

namespace liblock::group {

class EventQueue {
 public:
  bool empty() const { return events_.empty(); }
  std::size_t bytes() const { return bytes_; }
  const Event& front() const { return events_.front(); }

  void push(Event event);
  Event pop();

  // Empties the queue and returns its contents.
  std::deque<Event> take();

 private:
  std::deque<Event> events_;
  std::size_t bytes_ = 0;
};

}  // namespace liblock::group
