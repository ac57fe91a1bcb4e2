// The messages that query and change the cluster's membership (liblock/protocol/messages.h).
#pragma once

#include <string>
#include <vector>

#include "base/access_rule.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

// The maximum number of nodes in a ClusterView, including non-members.
constexpr std::size_t kClusterNodesMax = 96;

// The version of a daemon. Shorter than other texts, so that one answer has room for all nodes.
constexpr std::size_t kProgramBytesMax = 64;

// Answered with ClusterView.
struct ClusterQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const ClusterQuery&, const ClusterQuery&) = default;
};

enum class MemberChange : std::uint8_t {
  add = 0,
  remove = 1,
  replace = 2,
  set_votes = 3,
  set_addresses = 4,
  set_sessions = 5,  // `votes` is the limit per user and node, or 0 for the default.
  set_rules = 6,     // `rules` replaces all rules.
};

// Answered with ChangeAnswer. The sender repeats the request until the answer is `done` or
// `refused`.
struct ChangeMember {
  std::uint32_t query = 0;
  MemberChange change = MemberChange::add;
  NodeId node{};
  std::uint32_t votes = 1;
  bool witness = false;
  std::string address;
  std::uint32_t from = 0;      // The required membership version, or 0 for any.
  bool only_try = false;       // Nothing is changed.
  std::string second_address;  // On the second link; empty: it has none.
  std::vector<base::AccessRule> rules{};

  bool grown() const { return change == MemberChange::set_rules; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.word("change", v.change, io.grown() ? MemberChange::set_rules : MemberChange::add,
            io.grown() ? MemberChange::set_rules : MemberChange::set_sessions);
    io("node", v.node);
    io("votes", v.votes);
    io("witness", v.witness);
    io.text("address", v.address, kTextBytesMax);
    io("from", v.from);
    io("only_try", v.only_try);
    io.text("second_address", v.second_address, kTextBytesMax);
    if (io.grown()) io.list("rules", v.rules, base::kAccessRulesMax);
  }

  friend bool operator==(const ChangeMember&, const ChangeMember&) = default;
};

// Queries the access rules. Answered with Rules.
struct RulesQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const RulesQuery&, const RulesQuery&) = default;
};

// Queries the node names. Answered with Names.
struct NamesQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const NamesQuery&, const NamesQuery&) = default;
};

// Requests a member with this name. It is answered and repeated like ChangeMember.
struct NameMember {
  std::uint32_t query = 0;
  NodeId node{};
  std::string name;
  bool add = false;  // Add the node with the following fields, as ChangeMember does.
  std::uint32_t votes = 1;
  bool witness = false;
  std::string address;
  std::string second_address;
  std::uint32_t from = 0;
  bool only_try = false;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("node", v.node);
    io.name("name", v.name, base::kNodeNameBytesMax);
    io("add", v.add);
    io("votes", v.votes);
    io("witness", v.witness);
    io.text("address", v.address, kTextBytesMax);
    io.text("second_address", v.second_address, kTextBytesMax);
    io("from", v.from);
    io("only_try", v.only_try);
  }

  friend bool operator==(const NameMember&, const NameMember&) = default;
};

// Asks which daemons outside the ring have sent notices. It is answered with Outsiders.
struct OutsidersQuery {
  std::uint32_t query = 0;

  static void fields(auto& io, auto& v) { io("query", v.query); }

  friend bool operator==(const OutsidersQuery&, const OutsidersQuery&) = default;
};

// This counter of Health counts those daemons.
constexpr const char* kOutsidersCounter = "nodes_heard_outside_ring";

// ---- Answers ----

enum class ChangeOutcome : std::uint8_t {
  refused = 0,
  done = 1,  // The change is stored on the disks of a majority.
  under_way = 2,
  possible = 3,  // With only_try: the change would be accepted.
};

struct ChangeAnswer {
  std::uint32_t query = 0;
  ChangeOutcome outcome = ChangeOutcome::refused;
  std::uint32_t version = 0;  // The current membership version.
  std::string text;           // The result, or the reason for a refusal and what to do.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.word("outcome", v.outcome, ChangeOutcome::refused, ChangeOutcome::possible);
    io("version", v.version);
    io.text("text", v.text, kAdviceBytesMax);
  }

  friend bool operator==(const ChangeAnswer&, const ChangeAnswer&) = default;
};

struct ClusterNode {
  NodeId node{};
  bool member = false;    // False for a node that has only been heard from.
  bool joining = false;   // It has no table yet, and no vote.
  bool has_disk = false;  // It is here with the disk that its vote belongs to.
  std::string program;    // Its version; empty: not known.
  bool heard = false;     // Whether the following time is valid.
  Duration heard_ago{0};
  std::string address;
  std::string second_address;    // Empty: the second link is off for it.
  std::uint8_t broken_link = 0;  // 1 or 2, while the other one works; 0: none.

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("member", v.member);
    io("joining", v.joining);
    io("has_disk", v.has_disk);
    io.text("program", v.program, kProgramBytesMax);
    io("heard", v.heard);
    io("heard_ago", v.heard_ago);
    io.text("address", v.address, kTextBytesMax);
    io.text("second_address", v.second_address, kTextBytesMax);
    io("broken_link", v.broken_link);
  }

  friend bool operator==(const ClusterNode&, const ClusterNode&) = default;
};

struct ClusterView {
  std::uint32_t query = 0;
  std::uint32_t version = 0;  // Of the member set; 0: there is none yet.
  std::uint32_t format = 0;   // The cluster format.
  bool settled = false;       // No change is under way.
  std::string change;         // The last one, or the one under way.
  std::string waits;          // What the cluster is waiting for, or empty.
  std::vector<ClusterNode> nodes;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("version", v.version);
    io("format", v.format);
    io("settled", v.settled);
    io.text("change", v.change, kAdviceBytesMax);
    io.text("waits", v.waits, kAdviceBytesMax);
    io.list("nodes", v.nodes, kClusterNodesMax);
  }

  friend bool operator==(const ClusterView&, const ClusterView&) = default;
};

enum class OutsiderState : std::uint8_t {
  no_cluster = 0,  // Its record is empty, or it was removed.
  recovering = 1,  // It has run `lockctl recover`, and waits for the other survivors.
  no_quorum = 2,
  quorum = 3,
};

struct Outsider {
  NodeId node{};
  Duration heard_ago{0};
  OutsiderState state = OutsiderState::no_cluster;
  bool other_cluster = false;

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("heard_ago", v.heard_ago);
    io.word("state", v.state, OutsiderState::no_cluster, OutsiderState::quorum);
    io("other_cluster", v.other_cluster);
  }

  friend bool operator==(const Outsider&, const Outsider&) = default;
};

struct Outsiders {
  std::uint32_t query = 0;
  std::vector<Outsider> nodes;  // Those that were heard in the last five seconds.
  std::string advice;           // It explains a missing quorum, and may be empty.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("nodes", v.nodes, kClusterNodesMax);
    io.text("advice", v.advice, kAdviceBytesMax);
  }

  friend bool operator==(const Outsiders&, const Outsiders&) = default;
};

struct Rules {
  std::uint32_t query = 0;
  std::uint32_t version = 0;  // Of the member set, which they are part of; 0: there is none yet.
  std::vector<base::AccessRule> rules;  // The first matching rule applies.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("version", v.version);
    io.list("rules", v.rules, base::kAccessRulesMax);
  }

  friend bool operator==(const Rules&, const Rules&) = default;
};

struct NodeName {
  NodeId node{};
  std::string name;

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io.name("name", v.name, base::kNodeNameBytesMax);
  }

  friend bool operator==(const NodeName&, const NodeName&) = default;
};

struct Names {
  std::uint32_t query = 0;
  std::uint32_t version = 0;    // Of the member set; 0: there is none yet.
  std::vector<NodeName> names;  // The unique names of the named members, sorted by node.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("version", v.version);
    io.list("names", v.names, kMembersMax);
  }

  friend bool operator==(const Names&, const Names&) = default;
};

}  // namespace liblock::protocol
