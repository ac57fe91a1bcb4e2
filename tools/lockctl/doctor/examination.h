// The facts from which `lockctl doctor` makes its diagnosis.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "liblock/reports/members.h"
#include "liblock/reports/retention.h"
#include "liblock/reports/status.h"
#include "lockd/admin/inspection.h"
#include "lockd/admin/operations.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

struct InspectedNode {
  protocol::NodeId id{};
  lockd::Inspection facts{};
  lockd::AdminReply state{};

  // The node's clock is at least this far ahead of the local one, or behind it if this is negative.
  std::chrono::milliseconds clock_offset{0};
};

struct UncheckedNode {
  enum class Reason : std::uint8_t { absent, old_version, no_cluster, permission, no_answer };

  protocol::NodeId id{};
  Reason reason = Reason::absent;
  std::string text{};
};

struct Examination {
  // What the local daemon tells every user.
  FullStatus status;
  MemberList members;
  std::vector<protocol::LockspaceItem> lockspaces;
  protocol::Leases leases;
  bool has_lock_api = false;  // The cluster has turned it on.
  FailureList retention;
  std::vector<protocol::Outsider> outsiders;
  std::string folder;  // That of its configuration, or empty if it is unknown.

  // The local machine.
  std::int64_t now = 0;  // Seconds since 1970.
  bool clock_is_synchronised = true;
  std::vector<std::string> exposed_web_secrets;

  std::vector<lockd::SystemAccount> accounts;  // The ids in the access rules.

  // Each member is in at least one of these lists.
  std::vector<InspectedNode> inspected;
  std::vector<UncheckedNode> unchecked;
};

}  // namespace tools::lockctl
