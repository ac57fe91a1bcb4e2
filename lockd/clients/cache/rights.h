// The locks cached at this node ("rights"), which the daemon grants without ordering a command.
// This class tracks their holders and decides when to return each lock [safety rules 62 to 67].
// lockd/state/state.h has their replicated state, and lockd/clients/locks/requests.h replies to
// clients.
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
  std::uint64_t granted = 0;  // Grants from the cache.
  std::uint64_t lent = 0;     // Locks cached in clients.

  // Cached locks returned, by cause: a recall, a long hold, a request that must be ordered,
  // idleness, and doubt about the table or the lease.
  std::uint64_t asked = 0;
  std::uint64_t lasting = 0;
  std::uint64_t needed = 0;
  std::uint64_t unused = 0;
  std::uint64_t doubted = 0;

  std::uint64_t lost = 0;  // Cached grants that could not be entered in the table.
};

// The daemon's view of a lock cached in one client (liblock/protocol/lent_places.h).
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
  // All references must outlive this object.
  Rights(const RightsConfig& config, base::Processor self, const Replica& replica, Outbox& outbox)
      : config_(config),
        self_(self),
        replica_(replica),
        outbox_(outbox),
        placeholders_(replica, outbox),
        uses_(config.uses) {}

  // Returns granted or busy, or nothing if the request must be ordered; conflicting cached locks
  // are then returned ahead of it. The lease must have enough time left to report.
  std::optional<Reply> acquire(Instant now, const SessionSlot& slot,
                               const liblock::protocol::Acquire& asked);

  // Returns nothing if the lock is not held from the cache, in which case the release must be
  // ordered. The client may be about to reacquire the lock locally.
  struct Released {
    Reply reply;
    std::optional<liblock::protocol::Lent> lent;
  };
  std::optional<Released> release(Instant now, SessionSlot& slot,
                                  const liblock::protocol::Release& asked);

  // Returns the flags with which an ordered release leaves the lock cached here, or 0 if it should
  // not be cached.
  base::LockFlags wish(Instant now, const SessionSlot& slot, RequestId lock);

  // Call these before ordering a command that affects this lock, name or lockspace. They move the
  // affected cached grants into the table.
  void publish(Instant now, SessionId session, RequestId lock);
  void publish(Instant now, const std::string& lockspace, const std::string& resource);
  void publish_lockspace(Instant now, const std::string& lockspace);

  // Publishes all cached grants of a session that may move or close.
  void publish(Instant now, SessionId session);

  // Call this before ordering a request for the given number of locks. If the session is near its
  // limit, its cached locks enter the table first, so that the limit refuses the request instead of
  // them.
  void make_room(Instant now, const SessionSlot& slot, std::size_t locks);

  void publish_all(Instant now);

  // Stops caching and returns all cached locks, because the daemon is shutting down.
  void end(Instant now);
  bool all_given_back() const;

  // Whether the session can have a lock that the table does not show yet.
  bool may_be_held_by(SessionId session) const;

  // The sessions with a lock whose PUBLISH has no reported result yet.
  std::set<SessionId> sessions_being_published() const;

  // Whether a client holds a lock that is still on its way into the table.
  bool has_holds_under_way() const { return !leaving_.empty(); }

  // These handle outcomes for the daemon's own entry: a lock was cached here, or a request is
  // waiting for one.
  void on(Instant now, const Settled& settled);
  void on(Instant now, const Blocked& blocked);

  // Handles a replaced table. Call it before reporting or ordering anything based on the new one.
  void review(Instant now);

  // The fate of a cached grant after the lock was returned. Report it before any other outcome, so
  // that a lost lock's deadline is not extended [safety rule 67].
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

  // For tests and simulation: fails a CHECK if an invariant is violated.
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
    SessionId user{};  // The last user, and its number of consecutive uses.
    unsigned uses_in_a_row = 0;
    std::vector<Held> holds;
    std::optional<Loan> loan;
    std::list<std::string_view>::iterator place;  // In `by_use_`.
  };

  // A cached lock that is being returned.
  struct Leaving {
    SessionId house{};
    RequestId name{};
    std::vector<Hold> holds;  // Without those that are released in the order since.
  };

  // By lockspace and resource.
  using ByName = std::map<std::string, Right, std::less<>>;

  bool has_room(const SessionSlot& slot, std::size_t more) const;
  bool may_cache_for(const SessionSlot& slot, const State& table) const;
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
  std::list<std::string_view> by_use_;  // Least recently used first.
  std::map<dlm::LockName, ByName::iterator> held_;
  std::map<Loan::To, ByName::iterator> lent_;
  std::uint64_t last_loan_ = 0;
  std::deque<Leaving> leaving_;
  std::set<RequestId> unheard_;  // Returned before their grant was reported.
  std::deque<Outcome> outcomes_;
  Placeholders placeholders_;
  Uses uses_;
  bool ended_ = false;
  std::optional<base::Duration> look_at_;  // The next check for long holds.
  RightsStatistics statistics_;
};

}  // namespace lockd
