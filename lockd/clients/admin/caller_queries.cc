#include "lockd/clients/admin/caller_queries.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

// A signature holds up the ring for some milliseconds.
constexpr base::Duration kSignatureInterval = std::chrono::milliseconds(250);

}  // namespace

// The lease was last renewed by a token that a majority had received in an active epoch, so no
// later epoch was active when this node released that token [safety rule 139].
protocol::CallerList list_callers(Instant now, const Replica& replica,
                                  const SessionsConfig& config) {
  protocol::CallerList list;
  list.lease = config.node_lease;
  const MembersStatus members = replica.members();
  if (members.in_force == nullptr) return list;
  list.version = members.in_force->version;
  list.is_supported = true;
  list.is_done = members.done;
  list.api = members.in_force->settings.lock_api;
  for (base::ApiAuthority& authority : list.api.authorities) authority.key.clear();
  const std::optional<Instant> deadline = replica.lease_deadline();
  if (!members.in_epoch || replica.table() == nullptr || !deadline) return list;
  const Instant release{deadline->boot - config.lease, deadline->raw - config.lease};
  list.age = std::max(base::elapsed_at_most(release, now), base::Duration::zero());
  if (MUTANT("caller_list_rests_on_lease") && replica.lease_left(now) > base::Duration::zero())
    list.age = base::Duration::zero();
  return list;
}

protocol::CallerList CallerQueries::answer(Instant now, const Peer& peer,
                                           const protocol::CallersQuery& query) {
  protocol::CallerList list = list_callers(now, replica_, config_);
  list.query = query.query;
  if (!query.server) return list;
  if (!is_server(peer)) {
    list.why_no_certificate =
        peer.is_local()
            ? "lockd-web runs as user " + std::to_string(peer.uid) +
                  ", which is not the daemon's web_user; set that key, and restart lockd"
            : "a server beside an agent needs --lock-listen, --certificate and --key";
    return list;
  }
  // A second server that has found the port taken must not hide the first one.
  if (const auto known = server(now); !known || known->url.empty() || server_pid_ == peer.pid) {
    server_ = query.server;
    server_pid_ = peer.pid;
    reported_at_ = now.boot;
  }
  list.is_witness = config_.witness;
  const auto add = [&list](const base::HostName& name) {
    if (base::is_name_or_address(name.text) && std::ranges::count(list.host_names, name) == 0 &&
        list.host_names.size() < protocol::kServerNamesMax)
      list.host_names.push_back(name);
  };
  if (config_.web.own_names) std::ranges::for_each(config_.web.own_names(), add);
  std::ranges::for_each(list.api.listener.host_names, add);
  if (!query.public_key.empty()) certify(now, query.public_key, list);
  return list;
}

// A server that gets neither a certificate nor a reason asks again.
void CallerQueries::certify(Instant now, const std::string& public_key,
                            protocol::CallerList& list) {
  if (list.api.authorities.empty() || !config_.web.certify || config_.witness ||
      (signed_at_ && now.boot - *signed_at_ < kSignatureInterval))
    return;
  signed_at_ = now.boot;
  auto certificate = config_.web.certify(
      replica_.member_set()->settings.lock_api.authorities.front(), list.host_names, public_key);
  if (certificate) {
    list.certificate = std::move(*certificate);
  } else {
    list.why_no_certificate = certificate.error().substr(0, protocol::kAdviceBytesMax);
  }
}

bool CallerQueries::is_server(const Peer& peer) const {
  return access_.is_owner(peer) ||
         (peer.is_local() && config_.web.user && config_.web.user() == peer.uid);
}

bool CallerQueries::is_server_for(const Peer& peer, const std::string& caller) const {
  const MemberSetPtr set = replica_.member_set();
  return set != nullptr && is_server(peer) &&
         set->settings.lock_api.has_caller(caller.substr(base::kCallerPrefix.size()));
}

std::optional<protocol::WebServer> CallerQueries::server(Instant now) const {
  return now.boot - reported_at_ <= 2 * config_.node_lease ? server_ : std::nullopt;
}

}  // namespace lockd
