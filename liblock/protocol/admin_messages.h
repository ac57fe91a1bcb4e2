// The messages with which lockctl bans agents, raises fencing tokens, restores settings, and
// reaches the daemons of other nodes.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "base/agents.h"
#include "base/retention.h"
#include "liblock/protocol/member_messages.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

// Bans an agent or lifts its ban. It is answered and repeated like ChangeMember.
struct ChangeBan {
  std::uint32_t query = 0;
  base::AgentBan agent;
  bool banned = true;
  std::uint32_t from = 0;
  bool only_try = false;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("agent", v.agent);
    io("banned", v.banned);
    io("from", v.from);
    io("only_try", v.only_try);
  }

  friend bool operator==(const ChangeBan&, const ChangeBan&) = default;
};

// The answer is Bans.
struct BansQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const BansQuery&, const BansQuery&) = default;
};

struct Bans {
  std::uint32_t query = 0;
  std::vector<base::AgentBan> bans;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("bans", v.bans, base::kAgentBansMax);
  }

  friend bool operator==(const Bans&, const Bans&) = default;
};

// Sets a lower bound for new fencing tokens. It is answered and repeated like ChangeMember.
struct RaiseTokens {
  std::uint32_t query = 0;
  std::uint64_t above = 0;
  std::uint32_t from = 0;
  bool only_try = false;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("above", v.above);
    io("from", v.from);
    io("only_try", v.only_try);
  }

  friend bool operator==(const RaiseTokens&, const RaiseTokens&) = default;
};

// Applies exported settings as one change. It is answered and repeated like ChangeMember.
struct RestoreSettings {
  std::uint32_t query = 0;
  std::uint32_t sessions_per_user = 0;
  std::vector<base::AccessRule> rules{};
  std::vector<NodeName> names{};
  std::vector<base::AgentBan> bans{};  // These and the marks are added to the existing ones.
  std::vector<base::RetainingLockspace> retaining{};
  std::uint32_t from = 0;

  bool grown() const { return std::ranges::any_of(retaining, &base::RetainingLockspace::grown); }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("sessions_per_user", v.sessions_per_user);
    io.list("rules", v.rules, base::kAccessRulesMax);
    io.list("names", v.names, kMembersMax);
    io.list("bans", v.bans, base::kAgentBansMax);
    io.list("retaining", v.retaining, base::kRetainingLockspacesMax);
    io("from", v.from);
  }

  friend bool operator==(const RestoreSettings&, const RestoreSettings&) = default;
};

constexpr std::size_t kAdminBytesMax = std::size_t{16} * 1024;

enum class AdminCallKind : std::uint8_t {
  exchange = 0,  // The node gets `data` through the tunnel, and replies.
  close = 1,     // The tunnel to the node ends.
  announce = 2,  // Every node logs `data`.
};

// The client repeats a call for as long as the AdminAnswer is `pending`.
struct AdminCall {
  std::uint32_t query = 0;
  AdminCallKind kind = AdminCallKind::exchange;
  NodeId node{};
  std::uint64_t tunnel = 0;  // The client draws this at random.
  std::uint32_t step = 0;    // It counts the exchanges of a tunnel, from 0.
  std::string data;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.word("kind", v.kind, AdminCallKind::exchange, AdminCallKind::announce);
    io("node", v.node);
    io("tunnel", v.tunnel);
    io("step", v.step);
    io.text("data", v.data, kAdminBytesMax);
  }

  friend bool operator==(const AdminCall&, const AdminCall&) = default;
};

enum class AdminOutcome : std::uint8_t {
  refused = 0,
  done = 1,
  pending = 2,
  busy = 3,  // The node has a tunnel to another client.
};

struct AdminAnswer {
  std::uint32_t query = 0;
  AdminOutcome outcome = AdminOutcome::refused;
  std::string data;  // The node's reply, or else the reason and the remedy.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.word("outcome", v.outcome, AdminOutcome::refused, AdminOutcome::busy);
    io.text("data", v.data, kAdminBytesMax);
  }

  friend bool operator==(const AdminAnswer&, const AdminAnswer&) = default;
};

}  // namespace liblock::protocol
