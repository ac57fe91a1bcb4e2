// Records and checks the streams that the daemons send to the members of a group.
//
//   ID      Each connection has an id of its own, and each message names its true sender.
//   VIEW    Views with the same id are equal, the ids increase, and `joined` and `left` are right.
//   SIDE    The members of a side come from the same view, and received the same messages in it.
//   QUORUM  Only a majority has a quorum, and the epochs order the rings that had one.
//   ORDER   All messages have one order, which respects that of each sender. None arrives twice.
//   SAFE    A safe, unmarked message reaches each member of its view that does not fail.
//   DIRECT  A direct message reaches only its recipient, and the sender's receipt is true.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "evs/event.h"
#include "tests/sim/group_run.h"

namespace sim {

// One connection of a program, and what it has received.
struct GroupStream {
  struct Entry {
    enum class Kind : std::uint8_t { view, multicast, direct };

    Kind kind = Kind::view;
    ViewId view_id;       // This differs from the id in `view` after a request to repeat it.
    group::ViewPtr view;  // For a message, this is the view in which it arrived.
    MessageIndex message = 0;
    bool transitional = false;
    ViewId key_view{};  // At this view, the ring or the members with a state last changed.
  };

  // This is a Granted that names the current key view. It comes before the entry at `position`.
  struct Grant {
    std::size_t position = 0;
    ViewId view;
    std::uint64_t generation = 0;
    bool transitional = false;
  };

  const Grant* grant_of(const ViewId& key_view) const {
    const auto found = std::ranges::find(grants, key_view, &Grant::view);
    return found == grants.end() ? nullptr : &*found;
  }

  ProgramIndex program = 0;
  group::Peer peer;  // The id is set once it has appeared in any view.
  bool enters = true;
  bool is_open = true;

  std::vector<Entry> entries;
  std::vector<group::ViewPtr> views;
  std::vector<Grant> grants;
  std::set<ViewId> doubted;               // The ring broke up during the choices at these views.
  std::size_t first_state_at = SIZE_MAX;  // This entry is the first to list a member with a state.
  std::set<MessageIndex> received;
  std::deque<MessageIndex> in_flight;
  std::optional<MessageIndex> last_sent;
  std::optional<MessageIndex> last_ordered;
  std::vector<MessageIndex> in_view;  // These multicasts have arrived since the last view.
};

struct GroupMessage {
  ProgramIndex program = 0;
  bool safe = false;
  std::optional<MemberId> to;
  base::Buffer payload;

  const GroupStream* sender = nullptr;
  group::ViewPtr returned_in;  // In this view, the sender received the message or its receipt.
  std::set<MessageIndex> successors;
  Duration sent_at{};
};

class GroupStreamChecker {
 public:
  explicit GroupStreamChecker(GroupRun& run) : run_(run) {}

  void installed(const base::Processor& at, const evs::Configuration& configuration);

  // The program must enter under the name in the result's `peer`.
  GroupStream& open(ProgramIndex program, std::uint32_t pid, base::MemberRole role);
  MessageIndex compose(ProgramIndex program, std::size_t bytes, bool safe,
                       std::optional<MemberId> to);
  void sent(GroupStream& stream, base::Bytes payload);
  void received(GroupStream& stream, const group::StreamEvent& event);
  void received_by_raw_program(GroupStream& stream, base::Bytes payload);

  // Nothing more will arrive on the `resting` streams, although they are open.
  void finish(const std::set<const GroupStream*>& resting);

  const GroupMessage& message(MessageIndex index) const { return messages_[index]; }
  std::optional<MessageIndex> identify(base::Bytes payload) const;
  const GroupStream* stream_of(const MemberId& id) const;

 private:
  void on(GroupStream& stream, const group::ViewPtr& view);
  void on(GroupStream& stream, const group::Message& message);
  void on(GroupStream& stream, const group::Receipt& receipt);
  void on(GroupStream&, const group::GrantVerdict&) {}
  void on_control(GroupStream& stream, const group::Message& message);
  void check_identities(const GroupStream& stream, const group::View& view);
  void check_sides(const GroupStream& stream, const group::View& view);
  void check_quorum(const GroupStream& stream, const group::View& view);
  void note_order(GroupStream& stream, MessageIndex index);
  void check_order();
  void check_safe(MessageIndex index, const group::View& view,
                  const std::set<const GroupStream*>& resting);
  void check_direct(MessageIndex index, const std::set<const GroupStream*>& resting);

  GroupRun& run_;
  std::map<std::string, GroupStream> streams_;
  std::map<MemberId, const GroupStream*> owners_;
  std::deque<GroupMessage> messages_;
  std::map<ViewId, group::ViewPtr> views_;
  std::map<ViewId, std::vector<MessageIndex>> unmarked_;
  std::map<std::pair<ViewId, std::uint32_t>, std::pair<ViewId, std::vector<MessageIndex>>> sides_;

  // A transitional configuration maps to the regular one that it ends.
  std::map<base::RingId, evs::Configuration> rings_;
  std::map<base::Processor, evs::Configuration> last_ring_;
  std::map<base::RingId, std::uint64_t> epochs_;
};

// Whether the views are equal in all that their receivers share, apart from the transitional mark.
bool have_same_contents(const group::View& one, const group::View& other);

}  // namespace sim
