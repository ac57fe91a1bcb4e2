// Holds what a member sends, and tracks the program's messages until they have been ordered.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "liblock/group/control.h"

namespace liblock::group {

class Outbox {
 public:
  struct Sent {
    std::uint64_t number = 0;
    MemberId to;
    std::size_t bytes = 0;
  };

  // If there is room, a message of any size can be added. add() returns its number.
  bool has_room() const { return queued_bytes_ < kQueueBytes; }
  std::uint64_t add(Outgoing message);

  bool has_room_for_state() const { return control_bytes_ < kQueueBytes; }
  void add_control(const Control& control, std::vector<MemberId> to = {}, bool safe = false);

  // Control messages and those of the program take turns, unless the latter are held back.
  const Outgoing* next(bool holds_program) const;
  void pop(bool holds_program);

  // Whether the program's next message could be confirmed.
  bool has_safe_message_next() const {
    return !queued_.empty() && queued_.front().safe && queued_.front().to.empty();
  }

  // The oldest message in flight has returned in the stream.
  std::optional<Sent> confirm();

  // Drops everything, and returns the numbers of the program's messages.
  std::vector<std::uint64_t> abandon();

  bool empty() const { return queued_.empty() && control_.empty(); }
  std::size_t bytes() const { return queued_bytes_ + control_bytes_; }

 private:
  // This also limits the bytes in flight, which all members must buffer during a choice.
  static constexpr std::size_t kQueueBytes = std::size_t{1024} * 1024;

  std::deque<Outgoing> queued_;
  std::deque<Outgoing> control_;
  std::deque<Sent> in_flight_;
  std::size_t queued_bytes_ = 0;
  std::size_t control_bytes_ = 0;
  std::size_t in_flight_bytes_ = 0;
  std::uint64_t last_popped_ = 0;
  bool was_control_last_ = false;
};

}  // namespace liblock::group
