// Delivers packets in order: an agreed one as soon as it is next, and a safe one when it is next
// and stable [rule 4]. It owns the events that the application has not taken yet.
#pragma once

#include <deque>

#include "evs/event.h"
#include "evs/ring.h"
#include "evs/statistics.h"

namespace evs {

class Deliveries {
 public:
  explicit Deliveries(Statistics& statistics) : statistics_(statistics) {}

  void deliver_regular(Ring& ring, Sequence stable);
  void deliver_packet(Ring& ring, Sequence sequence, const Packet& packet, bool transitional);
  void add(Event&& event, FrameRow&& followers);

  bool poll_event(Event& next);
  std::size_t events_waiting() const { return events_waiting_; }

 private:
  Statistics& statistics_;

  // A delivery stands for its followers too. It keeps their sender and place when it is taken.
  struct WaitingEvent {
    Event event;
    FrameRow followers;
    bool is_taken = false;
  };
  std::deque<WaitingEvent> events_;
  std::size_t events_waiting_ = 0;  // With the followers.
};

}  // namespace evs
