// The results of lockctl commands, as text and as JSON.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/keeper_message.h"

namespace tools::lockctl {

// The outcome of a command that ran under a lock.
struct RunReport {
  std::string name;
  std::uint64_t token = 0;
  int exit_code = 0;
  bool lost = false;
  std::vector<pid_t> still_running;  // Processes that outlived a lost lock.
  base::Duration waited{0};
  base::Duration held{0};
  bool timed_out = false;      // The command exceeded --max-time.
  std::string revocation{};    // Says who has revoked the lost lock, if anybody has.
  bool abandons_lock = false;  // The client is still open, and the process must exit at once.
};

struct MembersChanged {
  bool done = false;  // False for a dry run.
  std::uint32_t version = 0;
  std::string text;
  bool changed = false;  // False if the cluster was already in the requested state.
};

// The contents of a key file, without the secrets.
struct KeyListing {
  std::string file;
  std::vector<std::uint16_t> ids;
  std::uint16_t in_use = 0;
  std::optional<bool> changed{};  // Set only if a change was requested.
};

std::string text_of(const MembersChanged& changed);
std::string text_of(const KeyListing& listing);

// The token; and the value on a second line, if it was read.
std::string text_of_held(const KeeperAnswer& held);

std::string json_of(const RunReport& report);
std::string json_of(const MembersChanged& changed);
std::string json_of(const KeyListing& listing);
std::string json_of_held(const std::string& name, const KeeperAnswer& held);
std::string json_of_key_file(const std::string& file);

}  // namespace tools::lockctl
