// What a command of lockctl has done, for people and for programs.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "tools/lockctl/common/failure.h"
#include "tools/lockctl/common/keeper_message.h"

namespace tools::lockctl {

// What became of a wrapped command.
struct RunReport {
  std::string name;
  std::uint64_t token = 0;
  int exit_code = 0;
  bool lost = false;
  std::vector<pid_t> still_running;  // What has outlived a lost lock.
  base::Duration waited{0};
  base::Duration held{0};
};

struct MembersChanged {
  bool done = false;  // Else it was only tried.
  std::uint32_t version = 0;
  std::string text;
  bool changed = false;  // Otherwise the cluster already was as it should be.
};

// What a key file has, without the secrets.
struct KeyListing {
  std::string file;
  std::vector<std::uint16_t> ids;
  std::uint16_t in_use = 0;
  std::optional<bool> changed{};  // It is there if a change was asked for.
};

std::string text_of(const MembersChanged& changed);
std::string text_of(const KeyListing& listing);

// The token; and the value on a second line, if it was read.
std::string text_of_held(const KeeperAnswer& held);

std::string json_of(const RunReport& report);
std::string json_of(const MembersChanged& changed);
std::string json_of(const KeyListing& listing);
std::string json_of(const Failure& failure);
std::string json_of_held(const std::string& name, const KeeperAnswer& held);
std::string json_of_key_file(const std::string& file);

}  // namespace tools::lockctl
