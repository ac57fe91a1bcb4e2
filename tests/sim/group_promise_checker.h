// Checks the promise of groups.md about confirmed writes. A program keeps the writes in its
// state when it handles a confirmed message, or an unmarked view that has a grant. It ceases to be
// their keeper if it ends, is given up, has a load break off or misses the window of a cold start.
//
//   GRANT   Nothing is confirmed without a grant that the table has made.
//   LOSS    No granted state lacks a confirmed write that has a keeper, and no keeper loads a state
//           without it. The only exception is that a rank has overruled a position.
//   SILENT  A program gets a view with `may_have_lost` before it goes on without a confirmed write.
//   PROOF   An entry ends only for a cause that applies to its copy.
//   WAITS   The side with the last grant is never refused, and no member has to answer twice for a
//           first grant.
//   KEPT    Later claims rely on these facts: a grant lists each member that confirms under it and
//           reaches all that stay connected, and no member forgets its position.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "liblock/group/control.h"
#include "tests/sim/group_stream_checker.h"
#include "tests/sim/group_table.h"

namespace sim {

class GroupPromiseChecker {
 public:
  using Writes = std::vector<MessageIndex>;

  GroupPromiseChecker(GroupRun& run, const GroupStreamChecker& streams)
      : run_(run), streams_(streams) {}

  // An epoch without a donor is a cold start.
  void activated(std::uint64_t epoch, std::optional<std::uint64_t> donor);
  void applied(const OrderedCopies& command);
  void administrator_gives_up(std::uint64_t copy) { given_up_.insert(copy); }

  // The stream checker has already recorded the event.
  void observe(const GroupStream& stream, const group::StreamEvent& event);
  void bids(ProgramIndex program, const group::Bid& bid);
  void claims(const GroupStream& stream, const group::GrantClaim& claim);

  // `position` is the event's index among the stream's entries, and `state` is the program's state
  // after it. Only on_confirmed() also concerns programs without a state.
  void start(ProgramIndex program, std::uint64_t copy, const group::MemberConfig& config);
  void on_view(const GroupStream& stream, std::size_t position, const group::View& view,
               const Writes& state);
  void on_confirmed(const GroupStream& stream, std::size_t position, const Writes& state);
  void begin_load(ProgramIndex program);
  void ended(ProgramIndex program);

  // Whether the table has listed a copy that is not in the view, at any time from `since` on.
  bool has_missed_copy(const group::View& view, Duration since) const;
  bool has_keeper() const;
  std::optional<ProgramIndex> owner_of(std::uint64_t copy) const;
  void finish(bool is_settled);

 private:
  // Grants are counted from 1 in the order of time, because a lost table can reuse a generation.
  using GrantNumber = std::size_t;

  struct Grant {
    std::uint64_t generation = 0;
    std::set<MemberId> members;
    std::map<MessageIndex, ProgramIndex> kept;  // Each write has one of its keepers.
  };
  struct Keeper {
    std::uint64_t copy = 0;
    group::MemberConfig config;
    bool has_ended = false;
    bool must_end = false;  // Its daemon has lost it, and it does not rejoin.
    std::optional<Duration> listed_until{};
    std::uint64_t removed_in = 0;  // The table of this epoch has dropped the copy.

    Writes writes{};  // The program last kept these, under this grant and in this stream.
    GrantNumber grant = 0;
    const GroupStream* stream = nullptr;  // It is null after a load.
    GrantNumber excused_up_to = 0;
    std::size_t loads = 0;  // These have begun since the last view.

    GrantNumber checked = 0;  // The state has been compared with what was kept before this grant.
    std::optional<Duration> warned_at{};
    group::StatePosition offered{};  // This is the highest position of its bids.
  };
  struct Write {
    bool is_confirmed = false;
    GrantNumber confirmed_under = 0;
    std::optional<group::StatePosition> position;  // The write was first kept here.
  };
  struct ColdStart {
    Duration at{};
    GrantNumber last_grant = 0;
  };

  // Another program may confirm a write much later, so these two are judged at the end.
  struct Absence {
    const char* property = "";
    ProgramIndex program = 0;
    MessageIndex write = 0;
    std::optional<group::StatePosition> overruled;
    std::string what;
  };
  struct Continuation {
    ProgramIndex program = 0;
    GrantNumber grant = 0;
    std::set<MessageIndex> state;
    std::optional<Duration> warned_at;
  };

  struct Claim {
    GrantNumber stayed_with = 0;
    bool has_heard_all = false;
  };
  struct Listener {
    std::map<ViewId, std::vector<std::pair<std::uint64_t, group::StatePosition>>> ranked;
    std::map<MemberId, Duration> heard;  // These have answered, and stayed on this member's side.
    std::map<ViewId, Claim> claims;
  };

  void on_grant(const OrderedCopies& command);
  void on_end(std::uint64_t copy, const OrderedCopies& command);
  void on_control(const GroupStream& stream, const group::Message& message);
  void on_refusal(const GroupStream& stream, const group::GrantVerdict& verdict);

  GrantNumber number_of(const GroupStream::Grant& grant) const;
  GrantNumber grant_for_message(const GroupStream& stream, std::size_t position) const;
  bool keeps(const Keeper& keeper) const;
  void keep(const GroupStream& stream, std::size_t position, GrantNumber grant,
            const Writes& state);
  void check_announcements();
  void check_load(ProgramIndex program, const group::View& view, const Writes& state);
  void check_continuation(ProgramIndex program, GrantNumber grant, const Writes& state);

  GroupRun& run_;
  const GroupStreamChecker& streams_;
  std::map<ProgramIndex, Keeper> keepers_;
  std::map<MessageIndex, Write> writes_;
  std::map<const GroupStream*, Listener> listeners_;

  std::deque<Grant> grants_;
  std::map<std::pair<ViewId, std::uint64_t>, GrantNumber> numbers_;
  std::set<std::pair<std::uint64_t, decltype(OrderedCopies::place)>> commands_;
  std::map<std::uint64_t, ColdStart> cold_starts_;  // Each epoch's table descends from one.
  // These epochs have a successor, so only a minority can still apply their commands.
  std::set<std::uint64_t> succeeded_epochs_;
  GrantNumber before_cold_start_ = 0;
  std::optional<group::StatePosition> overruled_;  // This is the highest that a rank has beaten.
  std::set<std::uint64_t> given_up_;
  bool has_member_given_up_ = false;

  std::vector<Absence> absences_;
  std::vector<Continuation> continuations_;
};

}  // namespace sim
