// Compares the events of one program with the streams that its member has received.
//
//   EVENT  From a view on, the program receives exactly the stream, until it is notified that its
//          state is superseded or that it is disconnected. Direct messages are never skipped.
//   OWN    Each message of the program is returned, delivered directly, or reported, exactly once.
#pragma once

#include <map>

#include "tests/sim/group_state_checker.h"

namespace sim {

class GroupEventChecker {
 public:
  GroupEventChecker(GroupRun& run, const GroupStreamChecker& streams,
                    const GroupStateChecker& states, ProgramIndex program)
      : run_(run), streams_(streams), states_(states), program_(program) {}

  void accepted(MessageIndex message, std::uint64_t number);
  void polled(const group::Event& event);

  // The member has ended, and has no more events. Only a program that leaves forgoes the reports.
  void ended(group::Error why, bool was_leaving);

  bool has_caught_up_with(const GroupStream& stream) const;
  std::optional<MessageIndex> unanswered() const;
  std::size_t unsent_bytes() const;

  // The program's last view or multicast is this entry of its stream.
  const GroupStream& stream() const { return *stream_; }
  std::size_t position() const { return next_ - 1; }

 private:
  using Kind = GroupStream::Entry::Kind;

  void on_view(const group::View& view);
  void on_message(const group::Message& message);
  void advance_to(std::size_t position, bool is_marked);
  bool may_lack_grant(std::size_t position) const;
  std::size_t find_next(bool direct) const;
  std::optional<MessageIndex> answer(std::uint64_t number);
  bool was_delivered_directly(MessageIndex index) const;

  GroupRun& run_;
  const GroupStreamChecker& streams_;
  const GroupStateChecker& states_;
  ProgramIndex program_;

  const GroupStream* stream_ = nullptr;
  std::size_t next_ = 0;
  std::size_t next_direct_ = 0;
  bool is_following_ = false;

  std::uint64_t last_number_ = 0;
  std::map<std::uint64_t, MessageIndex> open_;
};

}  // namespace sim
