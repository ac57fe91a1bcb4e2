// Finds and watches the leaders of elections for one caller. It polls the daemon once for each
// election, however many calls watch it.
#pragma once

#include <list>
#include <map>
#include <optional>
#include <utility>

#include "lockd/web/gateway/calls.h"
#include "lockd/web/gateway/lookups.h"

namespace lockd::web::gateway {

class Leaders {
 public:
  static constexpr std::size_t kWatchedMax = 1024;

  Leaders(const ClientMachine& machine, Lookups& lookups, Replies& replies)
      : machine_(machine), lookups_(lookups), replies_(replies) {}

  void start(Instant now, CallId call, const FindLeader& find);
  void abandon(CallId call);

  // Ends all calls. The owner also clears the lookups.
  void refuse_pending(const Refusal& refusal);

  void handle_timeout(Instant now);
  std::optional<Duration> next_timeout() const;

  bool empty() const { return calls_.empty(); }

 private:
  // Each election has either a lookup under way or an entry in `polls_`.
  using Watchers =
      std::map<CallId, std::optional<Token>>;  // With the token that was reported last.

  void poll(Instant now, const Name& election);
  void report(Instant now, Watchers& watchers, const protocol::ShowPage& page);

  const ClientMachine& machine_;
  Lookups& lookups_;
  Replies& replies_;
  std::map<CallId, Name> calls_;
  std::map<Name, Watchers> watched_;
  std::list<std::pair<Duration, Name>> polls_;
};

}  // namespace lockd::web::gateway
