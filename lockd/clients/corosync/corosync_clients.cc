#include "lockd/clients/corosync/corosync_clients.h"

#include <algorithm>
#include <string>
#include <utility>

namespace lockd {

namespace protocol = liblock::protocol;

CorosyncClients::CorosyncClients(const SessionsConfig& config, base::NodeId self,
                                 const AccessRules& access, const Replica& replica,
                                 InstanceClients& instances, Connections& connections,
                                 SessionsStatistics& statistics)
    : config_(config),
      self_(self),
      access_(access),
      replica_(replica),
      instances_(instances),
      connections_(connections),
      statistics_(statistics),
      quorum_(self, config.corosync.settings, std::max(config.lease, QuorumWord::kPatience)) {}

bool CorosyncClients::is_privileged(const Peer& peer) const {
  return access_.is_owner(peer) || peer.gid == 0 || keys_.lets_write(peer);
}

void CorosyncClients::on(Instant now, ConnectionId id, const protocol::CorosyncCall& call) {
  using Action = protocol::CorosyncAction;
  switch (call.action) {
    case Action::describe: {
      protocol::CorosyncInfo info = config_.corosync;
      info.query = call.query;
      info.votes = quorum_.state();
      info.settings = quorum_.settings();
      connections_.send(now, id, info);
      return;
    }
    case Action::set_expected:
    case Action::cancel_wait:
    case Action::use_settings: {
      const bool may = access_.is_owner(connections_.find(id)->wire.peer());
      return answer(now, id, call.query,
                    may ? quorum_.submit(call) : protocol::NodeOutcome::not_permitted);
    }
    case Action::follow_votes:
      if (!instances_.follow_quietly(now, id)) return;
      add(vote_followers_, id);
      if (quorum_.state().ring.sequence != 0) connections_.send(now, id, quorum_.state());
      break;
    case Action::follow_keys:
      add(key_followers_, id);
      break;
    case Action::follow_statistics:
      add(statistics_followers_, id);
      break;
    case Action::echo:
      break;
  }
  connections_.send(now, id, protocol::EvsDone{call.query});
}

void CorosyncClients::on(Instant now, ConnectionId id, const protocol::ChangeKey& change) {
  if (!is_privileged(connections_.find(id)->wire.peer()))
    return answer(now, id, change.query, protocol::NodeOutcome::not_permitted);
  protocol::KeyChanged event;
  event.before = keys_.find(change.key.name);
  const protocol::NodeOutcome outcome = keys_.change(change);
  event.after = keys_.find(change.key.name);
  if (event.before != event.after) send_to(now, key_followers_, event);
  answer(now, id, change.query, outcome);
}

void CorosyncClients::on(Instant now, ConnectionId id, const protocol::KeysQuery& query) {
  connections_.send(now, id, keys_.answer(query));
}

void CorosyncClients::answer(Instant now, ConnectionId id, std::uint32_t query,
                             protocol::NodeOutcome outcome) {
  if (outcome == protocol::NodeOutcome::not_permitted) ++statistics_.requests_denied;
  connections_.send(now, id, protocol::NodeAnswer{query, outcome});
}

void CorosyncClients::add(Followers& followers, ConnectionId id) {
  if (followers.size() >= 2 * connections_.all().size())
    std::erase_if(followers, [&](ConnectionId one) { return connections_.find(one) == nullptr; });
  followers.insert(id);
}

void CorosyncClients::send_to(Instant now, Followers& followers, const protocol::Response& event) {
  std::erase_if(followers, [&](ConnectionId id) {
    const Connection* connection = connections_.find(id);
    return connection == nullptr || connection->is<stage::CutOff>() ||
           !connections_.send(now, id, event);
  });
}

bool CorosyncClients::on_delivery(base::NodeId sender, base::Bytes payload) {
  using Action = protocol::CorosyncAction;
  const auto call = quorum_.on_delivery(sender, payload);
  if (!call || call->action == Action::describe) return call.has_value();
  connections_.report(QuorumRuleChanged{
      call->action == Action::set_expected
          ? "the expected votes were set to " + std::to_string(call->expected)
      : call->action == Action::cancel_wait ? "the wait for all nodes was cancelled"
                                            : "corosync.conf was reloaded",
      sender});
  return true;
}

// A ring has its majority as soon as the votes are counted. A slow disk must not make Pacemaker
// stop its resources, so the writes of the new epoch are not awaited.
VoteQuorum::Majority CorosyncClients::majority() const {
  switch (replica_.phase()) {
    case ReplicaPhase::inactive:
    case ReplicaPhase::stopped:
      return VoteQuorum::Majority::absent;
    case ReplicaPhase::exchanging:
      return VoteQuorum::Majority::unknown;
    case ReplicaPhase::activating:
      if (members_ == nullptr || members_->find(self_) == nullptr)
        return VoteQuorum::Majority::unknown;
      break;
    case ReplicaPhase::loading:
    case ReplicaPhase::active:
      break;
  }
  return VoteQuorum::Majority::present;
}

void CorosyncClients::review(Instant now) {
  const MemberSetPtr members_before = std::exchange(members_, replica_.member_set());
  const bool has_new_votes = quorum_.review(now, majority(), members_);
  const bool has_new_settings = std::exchange(settings_, quorum_.settings()) != quorum_.settings();
  if (has_new_votes) send_to(now, vote_followers_, quorum_.state());
  if (has_new_votes || has_new_settings || members_before != members_)
    send_to(now, key_followers_, protocol::KeyChanged{});
  if (!statistics_followers_.empty() && now.boot >= statistics_due_) announce_statistics(now);
}

// A program that does not read needs no further reminder.
void CorosyncClients::announce_statistics(Instant now) {
  statistics_due_ = now.boot + kStatisticsInterval;
  std::erase_if(statistics_followers_, [&](ConnectionId id) {
    const Connection* connection = connections_.find(id);
    if (connection != nullptr && connection->wire.unwritten_bytes() > 0) return false;
    return !connections_.send(now, id, protocol::KeyChanged{});
  });
}

std::optional<base::Duration> CorosyncClients::next_timeout() const {
  const auto decision = vote_followers_.empty() ? std::nullopt : quorum_.next_timeout();
  if (statistics_followers_.empty()) return decision;
  return std::min(statistics_due_, decision.value_or(statistics_due_));
}

}  // namespace lockd
