// The events that the driver has not polled yet. A run of losses is stored compactly, because one
// input can produce millions of them.
#pragma once

#include <cstddef>
#include <deque>
#include <utility>

#include "liblock/client/event.h"

namespace liblock {

class EventQueue {
 public:
  bool empty() const { return entries_.empty(); }

  void push(Event&& event) {
    const auto* lost = std::get_if<GrantLost>(&event);
    if (lost == nullptr || entries_.empty()) return entries_.push_back({std::move(event)});
    losses_.push_back(*lost);
    ++entries_.back().losses_after;
  }

  // The queue must not be empty.
  Event pop() {
    Entry& first = entries_.front();
    Event event = std::move(first.event);
    if (first.losses_after == 0) {
      entries_.pop_front();
    } else {
      --first.losses_after;
      first.event = losses_.front();
      losses_.pop_front();
    }
    return event;
  }

 private:
  struct Entry {
    Event event;
    std::size_t losses_after = 0;  // So many elements of losses_ follow this event.
  };

  std::deque<Entry> entries_;
  std::deque<GrantLost> losses_;
};

}  // namespace liblock
