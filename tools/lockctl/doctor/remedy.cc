#include "tools/lockctl/doctor/remedy.h"

#include <algorithm>
#include <cctype>

namespace tools::lockctl {

Remedy::Remedy(const std::string& before, const RemedyCommand& command, const std::string& after)
    : text(before + "\"" + command.line + "\"" + after), commands{command} {}

Remedy Remedy::followed_by(const Remedy& next) const {
  Remedy both = *this;
  both.text += next.text;
  both.commands.insert(both.commands.end(), next.commands.begin(), next.commands.end());
  return both;
}

namespace cure {

namespace {

// The quoting uses no backslash, because the text output would double it.
std::string path_argument(const std::string& path) {
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '/' || c == '.' || c == '_' || c == '-';
  };
  const std::string prefix = path.starts_with('-') ? "./" : "";
  if (std::ranges::all_of(path, is_plain)) return prefix + path;
  std::string word = "'" + prefix;
  for (const char c : path) word += c == '\'' ? std::string("'\"'\"'") : std::string(1, c);
  return word + "'";
}

std::string folder_option(const std::string& folder) {
  return folder.empty() || folder == "/etc/lockd" ? "" : " --folder " + path_argument(folder);
}

}  // namespace

RemedyCommand start_daemon(base::NodeId node) {
  return {"start_daemon", "systemctl start lockd", {node}};
}

RemedyCommand reload_daemon(std::vector<base::NodeId> nodes) {
  return {"reload_daemon", "systemctl reload lockd", std::move(nodes)};
}

RemedyCommand restart_daemon(std::vector<base::NodeId> nodes) {
  return {"restart_daemon", "lockd-restart", std::move(nodes)};
}

RemedyCommand protect_secret(base::NodeId node, std::uint32_t uid, const std::string& path) {
  const std::string file = path_argument(path);
  return {"protect_secret",
          "chown " + std::to_string(uid) + " " + file + " && chmod 600 " + file,
          {node}};
}

RemedyCommand protect_web_secret(std::vector<base::NodeId> nodes, const std::string& path) {
  const std::string file = path_argument(path);
  return {"protect_web_secret", "chgrp lockd-web " + file + " && chmod 640 " + file,
          std::move(nodes)};
}

RemedyCommand own_state(base::NodeId node, std::uint32_t uid, const std::string& path) {
  const std::string folder = path_argument(path + "/");  // The slash resolves a symbolic link.
  return {"own_state",
          "chown -R " + std::to_string(uid) + " " + folder + " && chmod -R u+rwX " + folder,
          {node}};
}

RemedyCommand remove_member(base::NodeId node) {
  return {"remove_member", "lockctl members remove " + base::to_string(node)};
}

RemedyCommand replace_member(base::NodeId node) {
  return {"replace_member", "lockctl members replace " + base::to_string(node)};
}

RemedyCommand recover(const std::vector<base::NodeId>& survivors, const std::string& folder) {
  std::string line = "lockctl recover";
  for (const base::NodeId node : survivors) line += " " + base::to_string(node);
  return {"recover", line + folder_option(folder), survivors};
}

RemedyCommand enable_agents(base::NodeId node, const std::string& folder) {
  return {"enable_agents", "lockctl agents enable" + folder_option(folder), {node}};
}

RemedyCommand replace_authority(base::NodeId node, const std::string& folder) {
  return {
      "replace_authority", "lockctl agents enable --new-authority" + folder_option(folder), {node}};
}

RemedyCommand rotate_key() {
  return {"rotate_key", "lockctl keys --rotate"};
}

RemedyCommand confirm_format() {
  return {"confirm_format", "lockctl format confirm"};
}

RemedyCommand migrate_record(base::NodeId node) {
  return {"migrate_record", "lockd init --migrate", {node}};
}

RemedyCommand open_lockspace() {
  return {"open_lockspace", "lockctl lockspace chmod 666 default"};
}

RemedyCommand advance_failure(bool is_confirmed, const std::string& line) {
  if (is_confirmed) return {"end_failure", line};
  return {"confirm_failure", line};
}

}  // namespace cure

}  // namespace tools::lockctl
