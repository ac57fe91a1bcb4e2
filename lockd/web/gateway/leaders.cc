#include "lockd/web/gateway/leaders.h"

#include <chrono>

#include "liblock/client/succession.h"

namespace lockd::web::gateway {

using liblock::Leadership;
using liblock::Succession;
namespace {

constexpr Duration kLeaderPollInterval = std::chrono::milliseconds(100);

// Returns nothing if the leader is unknown.
std::optional<Leader> leader_in(const protocol::ShowPage& page, bool has_lease) {
  Succession succession;
  succession.take(page);
  const Leadership& found = succession.evaluate(has_lease);
  if (found.unknown) return std::nullopt;
  return found.leader ? Leader{found.leader->token, found.leader->value()} : Leader{};
}

}  // namespace

void Leaders::start(Instant now, CallId call, const FindLeader& find) {
  const bool is_new = !watched_.contains(find.election);
  if (find.watch && is_new && watched_.size() >= kWatchedMax) {
    return replies_.push_back(
        {call, Refusal{Error::limit, "this caller watches " + std::to_string(kWatchedMax) +
                                         " elections, which is the limit; stop watching some"}});
  }
  calls_.emplace(call, find.election);
  if (find.watch) {
    watched_[find.election].emplace(call, std::nullopt);
    if (is_new) poll(now, find.election);
    return;
  }
  lookups_.show(now, find.election, [this, call](Instant then, const protocol::ShowPage& page) {
    if (calls_.erase(call) == 0) return;
    if (!page.refusal.empty())
      return replies_.push_back({call, Refusal{Error::denied, page.refusal}});
    const auto leader = leader_in(page, machine_.has_lease(then));
    if (!leader) return replies_.push_back({call, refusal_of(Failure::not_quorate)});
    replies_.push_back({call, *leader});
  });
}

void Leaders::poll(Instant now, const Name& election) {
  lookups_.show(now, election, [this, election](Instant then, const protocol::ShowPage& page) {
    report(then, watched_.at(election), page);
    polls_.emplace_back(then.boot + kLeaderPollInterval, election);
  });
}

void Leaders::report(Instant now, Watchers& watchers, const protocol::ShowPage& page) {
  if (!page.refusal.empty()) {
    for (const auto& [call, reported] : std::exchange(watchers, {})) {
      calls_.erase(call);
      replies_.push_back({call, Refusal{Error::denied, page.refusal}});
    }
  }
  const auto leader = leader_in(page, machine_.has_lease(now));
  if (!leader) return;  // The watch ends if the node stays without a majority.
  for (auto& [call, reported] : watchers) {
    if (std::exchange(reported, leader->token) != leader->token)
      replies_.push_back({call, *leader, false});
  }
}

void Leaders::abandon(CallId call) {
  const auto entry = calls_.extract(call);
  if (!entry) return;
  if (const auto found = watched_.find(entry.mapped()); found != watched_.end())
    found->second.erase(call);
}

void Leaders::refuse_pending(const Refusal& refusal) {
  for (const auto& [call, election] : std::exchange(calls_, {}))
    replies_.push_back({call, refusal});
  watched_.clear();
  polls_.clear();
}

void Leaders::handle_timeout(Instant now) {
  for (; !polls_.empty() && polls_.front().first <= now.boot; polls_.pop_front()) {
    const Name& election = polls_.front().second;
    if (watched_.at(election).empty()) {
      watched_.erase(election);
    } else {
      poll(now, election);
    }
  }
}

std::optional<Duration> Leaders::next_timeout() const {
  return polls_.empty() ? std::nullopt : std::optional(polls_.front().first);
}

}  // namespace lockd::web::gateway
