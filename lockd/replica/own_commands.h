// The commands of this daemon's sessions on their way into the order: taken once, sent in each
// active epoch until one of them is applied and what came of it is told [safety rules 48, 49]. It
// owns their numbers and their bound.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "lockd/replica/ring_message.h"
#include "lockd/state/command.h"

namespace lockd {

class OwnCommands {
 public:
  OwnCommands(std::size_t commands_max, std::size_t bytes_max)
      : commands_max_(commands_max), bytes_max_(bytes_max) {}

  bool has_room() const { return commands_.size() < commands_max_ && bytes_ < bytes_max_; }

  // A request for locks that is taken back before it was ordered, or has to be sent again, is not
  // sent any more: it would stand in others' way for nothing.
  void add(const Command::Body& command, std::uint32_t second);

  // The next one to multicast in this ring, if its message has at most
  // `room` bytes. Of a node without a table only those that concern the life of a session
  // [safety rule 58]: the others would be answered by nobody.
  std::optional<base::Buffer> next(const RingId& ring, bool only_lives, std::size_t room);

  // It was applied here. It stays until it is settled, for the case that its effect is discarded.
  void applied(std::uint64_t number);

  // What came of it has been told, or there is nothing to tell.
  void settle(std::uint64_t number);

  // The ring they were sent in is gone: those not applied, or all, have to be sent again.
  void send_unapplied_again();
  void send_all_again();

  std::uint64_t sent_again() const { return sent_again_; }
  std::size_t size() const { return commands_.size(); }
  std::uint64_t last_number() const { return last_number_; }
  bool contains(std::uint64_t number) const { return commands_.contains(number); }

  // Whether a change of the cluster's members is among them that was not applied yet.
  bool has_unapplied_change() const;

  // The number of fencing tokens that these commands ask to reserve for cached locks.
  std::uint64_t tokens_requested() const { return tokens_requested_; }

 private:
  struct Own {
    base::Buffer command;  // Its bytes, which are the same in every ring.
    bool concerns_life = false;

    // What a request for locks is taken back by: the session, and the first and last lock.
    SessionId session{};
    RequestId first{};
    RequestId last{};
    std::uint64_t tokens = 0;
    bool changes_members = false;
    bool sent_before = false;
    bool applied = false;
  };

  void withdraw(const Release& release);

  std::size_t commands_max_;
  std::size_t bytes_max_;
  std::size_t bytes_ = 0;
  std::uint64_t tokens_requested_ = 0;
  std::uint64_t last_number_ = 0;
  std::uint64_t sent_again_ = 0;
  std::map<std::uint64_t, Own> commands_;
  std::set<std::uint64_t> unsent_;
  std::uint64_t no_life_up_to_ = 0;  // No unsent command up to this number concerns a life.
};

}  // namespace lockd
