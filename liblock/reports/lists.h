// Lists that the daemon reports: locks, lockspaces, barriers, keys and ring events. Their columns
// are defined in lists.cc.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "liblock/protocol/messages.h"
#include "liblock/reports/columns.h"
#include "liblock/reports/directory.h"
#include "liblock/reports/retention.h"

namespace liblock::reports {

namespace protocol = liblock::protocol;

struct LockList {
  std::vector<protocol::ListItem> locks;  // Sorted by lockspace and name.
  bool stale = false;                     // Last known state; there is no quorum.
  protocol::Names names{};
};

struct LockspaceList {
  std::vector<protocol::LockspaceItem> lockspaces;  // Sorted by name.
  bool stale = false;
  FailureList retention{};  // A lockspace can retain locks although no node has joined it.
  protocol::Names names{};
};

struct ListedBarrier : protocol::BarrierItem {
  protocol::BarrierDetail detail;
  Identity identity{};  // It describes the owner.
};

struct BarrierList {
  std::vector<ListedBarrier> barriers;  // Sorted by lockspace and name.
  bool stale = false;
};

struct RingLog {
  std::vector<protocol::RingEvent> events;  // Oldest first.
};

// The key with which each node encrypts, as observed by this daemon.
struct KeyUse {
  struct Node {
    protocol::NodeId node{};
    bool self = false;
    std::uint16_t key = 0;  // 0 if nothing was received from the node.
    bool through_agent = false;
    std::string node_name{};
  };
  std::vector<Node> nodes;
};

std::string text_of(const LockList& list);
std::string text_of(const LockspaceList& list);
std::string text_of(const BarrierList& list);
std::string text_of(const RingLog& log);
std::string text_of(const KeyUse& use);

std::string json_of(const LockList& list);
std::string json_of(const LockspaceList& list);
std::string json_of(const BarrierList& list);
std::string json_of(const RingLog& log);
std::string json_of(const KeyUse& use);

Json members_json(const std::vector<protocol::LockspaceMember>& members);

// The filter and sort order for a list of locks.

enum class LockOrder { name, held_longest, most_waiting };

struct LockChoice {
  std::string lockspace;  // Empty means all.
  std::string search;     // Matches the name, the command or the node's name, ignoring case.
  LockOrder order = LockOrder::name;
};

// The results point into `list`.
std::vector<const protocol::ListItem*> choose(const LockList& list, const LockChoice& choice);

}  // namespace liblock::reports
