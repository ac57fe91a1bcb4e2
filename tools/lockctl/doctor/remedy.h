// The advice of `lockctl doctor`, and the list of all commands that it recommends.
// tests/cluster/doctor_test.py fails unless each of them has a test that runs it.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"

namespace tools::lockctl {

struct RemedyCommand {
  std::string name;                   // A keyword for programs.
  std::string line;                   // For a shell.
  std::vector<base::NodeId> nodes{};  // Where to run it. If it is empty, any active member will do.
};

struct Remedy {
  Remedy(const char* words = "") : text(words) {}
  Remedy(std::string words) : text(std::move(words)) {}
  Remedy(const std::string& before, const RemedyCommand& command, const std::string& after = "");

  Remedy followed_by(const Remedy& next) const;

  std::string text;
  std::vector<RemedyCommand> commands;  // Those that the text mentions.
};

// `folder` is the directory of the local configuration.
namespace cure {

RemedyCommand start_daemon(base::NodeId node);
RemedyCommand reload_daemon(std::vector<base::NodeId> nodes);
RemedyCommand restart_daemon(std::vector<base::NodeId> nodes);
RemedyCommand protect_secret(base::NodeId node, std::uint32_t uid, const std::string& path);
RemedyCommand protect_web_secret(std::vector<base::NodeId> nodes, const std::string& path);
RemedyCommand own_state(base::NodeId node, std::uint32_t uid, const std::string& path);
RemedyCommand remove_member(base::NodeId node);
RemedyCommand replace_member(base::NodeId node);
RemedyCommand recover(const std::vector<base::NodeId>& survivors, const std::string& folder);
RemedyCommand enable_agents(base::NodeId node, const std::string& folder);
RemedyCommand replace_authority(base::NodeId node, const std::string& folder);
RemedyCommand rotate_key();
RemedyCommand confirm_format();
RemedyCommand migrate_record(base::NodeId node);
RemedyCommand open_lockspace();

// `line` is the command that every report prints for this failure.
RemedyCommand advance_failure(bool is_confirmed, const std::string& line);

}  // namespace cure

}  // namespace tools::lockctl
