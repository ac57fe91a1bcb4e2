// The locks that this daemon grants without the order: which rights its node has, who holds what
// under them, and when each is given back [safety rules 62 to 67]. What a right is in the table is
// lockd/state/state.h; who is told what is lockd/clients/locks/requests.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/lent_places.h"
#include "liblock/protocol/messages.h"
#include "lockd/clients/cache/placeholders.h"
#include "lockd/clients/cache/uses.h"
#include "lockd/clients/sessions/outbox.h"
#include "lockd/clients/sessions/session_slot.h"
#include "lockd/clients/sessions/sessions_config.h"
#include "lockd/replica/replica.h"

namespace lockd {

struct RightsStatistics {
  std::uint64_t given = 0;
  std::uint64_t granted = 0;  // Under them, to clients,
  std::uint64_t lent = 0;     // which some of them are lent to.

  // Given back, for who asked, for what is held for long, for a request that has to be ordered,
  // since nobody used them, and since the table or the lease was in doubt.
  std::uint64_t asked = 0;
  std::uint64_t lasting = 0;
  std::uint64_t needed = 0;
  std::uint64_t unused = 0;
  std::uint64_t doubted = 0;

  std::uint64_t lost = 0;  // Locks that were held under a right, and did not come into the table.
};

// A right that is lent to one client, as the daemon sees it (liblock/protocol/lent_places.h).
struct Loan {
  struct To {
    base::SessionId session{};
    std::size_t place = 0;

    friend bool operator==(const To&, const To&) = default;
    friend bool operator<(const To& a, const To& b) {
      return std::tie(a.session, a.place) < std::tie(b.session, b.place);
    }
  };

  To to;
  Generation generation{};  // Of the session.
  std::uint64_t number = 0;
  std::uint64_t before = 0;  // The last token that was used when it began.
  std::shared_ptr<liblock::protocol::LentPlaces> places;
  liblock::protocol::LentWord seen;  // At the last look.

  liblock::protocol::LentPlace& place() const { return (*places)[to.place]; }
};

class Rights {
 public:
  // What is given by reference must outlive this.
  Rights(const RightsConfig& config, base::Processor self, const Replica& replica, Outbox& outbox)
      : config_(config),
        self_(self),
        replica_(replica),
        outbox_(outbox),
        placeholders_(replica, outbox),
        uses_(config.uses) {}

  // The outcome, granted or busy. None if it has to be ordered; what stands in its way here is
  // given back in front of it. The lease must be worth telling.
  std::optional<Reply> acquire(Instant now, const SessionSlot& slot,
                               const liblock::protocol::Acquire& asked);

  // None if the lock is not held under a right, or not any more: the release has to be ordered. The
  // client may be about to take the lock again by itself.
  struct Released {
    Reply reply;
    std::optional<liblock::protocol::Lent> lent;
  };
  std::optional<Released> release(Instant now, SessionSlot& slot,
                                  const liblock::protocol::Release& asked);

  // What an ordered release has to say, so that it leaves the right to the lock here; 0 if it is
  // not to.
  base::LockFlags wish(Instant now, const SessionSlot& slot, RequestId lock);

  // What is about to be ordered concerns this lock, this name, or all names of a lockspace. Whoever
  // holds something of it under a right does so in the table from then on.
  void publish(Instant now, SessionId session, RequestId lock);
  void publish(Instant now, const std::string& lockspace, const std::string& resource);
  void publish_lockspace(Instant now, const std::string& lockspace);

  // All that this session holds: it may go elsewhere, or end.
  void publish(Instant now, SessionId session);

  // A request for so many locks is about to be ordered. If the session is near its limit, its
  // cached locks go into the table first, so that the limit refuses the request and not them.
  void make_room(Instant now, const SessionSlot& slot, std::size_t locks);

  void publish_all(Instant now);

  // The daemon is about to leave: it asks for no right any more, and gives back what it has.
  void end(Instant now);
  bool all_given_back() const;

  // Whether a client holds a lock that is still on its way into the table.
  bool has_holds_under_way() const { return !leaving_.empty(); }

  // An outcome for the house: a right was given, or somebody waits for one.
  void on(Instant now, const Settled& settled);
  void on(Instant now, const Blocked& blocked);

  // The table is another one. To be called before anything is said of it to clients, or ordered.
  void review(Instant now);

  // What became of a lock that was held under a right when that was given back. To be told before
  // any other outcome: a lost lock gets no new time [safety rule 67].
  struct Outcome {
    SessionId session{};
    RequestId lock{};
    bool kept = false;
  };
  std::optional<Outcome> poll_outcome(Instant now);

  void handle_timeout(Instant now);
  std::optional<base::Duration> next_timeout() const;

  std::size_t size() const { return rights_.size(); }
  const RightsStatistics& statistics() const { return statistics_; }

  // For tests and simulation: CHECKs on a state that must not be.
  void check_invariants() const;

 private:
  using Hold = Publish::Hold;

  struct Held : Hold {
    base::Duration since{0};
  };

  struct Right {
    SessionId house{};
    RequestId name{};
    dlm::Mode mode{};
    std::uint64_t last_token = 0;
    std::uint64_t tokens_end = 0;
    base::Duration used{0};
    SessionId user{};  // The last one, and how often in a row.
    unsigned uses_in_a_row = 0;
    std::vector<Held> holds;
    std::optional<Loan> loan;
    std::list<std::string_view>::iterator place;  // In `by_use_`.
  };

  // On its way back.
  struct Leaving {
    SessionId house{};
    RequestId name{};
    std::vector<Hold> holds;  // Without those that are released in the order since.
  };

  // By lockspace and resource.
  using ByName = std::map<std::string, Right, std::less<>>;

  bool has_room(const SessionSlot& slot, std::size_t more) const;
  bool may_grant(Instant now, const SessionSlot& slot, const liblock::protocol::Acquire& asked,
                 const Right& right) const;
  void publish(Instant now, ByName::iterator right, std::uint64_t& reason);
  void publish_unused(Instant now, base::Duration least);
  void use(Instant now, ByName::iterator right);
  void hold(Instant now, ByName::iterator right, const Hold& hold);
  std::map<dlm::LockName, ByName::iterator>::iterator find_held(Instant now, SessionId session,
                                                                RequestId lock);
  void look_soon(Instant now);

  // lending.cc
  std::optional<liblock::protocol::Lent> lend(Instant now, SessionSlot& slot,
                                              ByName::iterator right);
  void recall(Instant now, ByName::iterator right);
  void recall(Instant now, SessionId session);
  void note_used(Instant now, ByName::iterator right, const Loan& loan,
                 const liblock::protocol::LentWord& word);
  void look_after_loans(Instant now);

  const RightsConfig config_;
  base::Processor self_;
  const Replica& replica_;
  Outbox& outbox_;
  std::uint64_t reviewed_ = 0;  // Version of the table.
  ByName rights_;
  std::list<std::string_view> by_use_;  // The one that was unused for longest first.
  std::map<dlm::LockName, ByName::iterator> held_;
  std::map<Loan::To, ByName::iterator> lent_;
  std::uint64_t last_loan_ = 0;
  std::deque<Leaving> leaving_;
  std::set<RequestId> unheard_;  // Given back before it was told that they were given.
  std::deque<Outcome> outcomes_;
  Placeholders placeholders_;
  Uses uses_;
  bool ended_ = false;
  std::optional<base::Duration> look_at_;  // For what is held for long.
  RightsStatistics statistics_;
};

}  // namespace lockd
