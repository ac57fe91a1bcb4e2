#include "tools/lockctl/setup/local_node.h"

#include <poll.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <csignal>
#include <filesystem>

#include "base/os/durable_file.h"
#include "liblock/api/descriptor.h"
#include "liblock/reports/query.h"
#include "lockd/admin/files.h"
#include "lockd/record/record_slot.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

bool LocalNode::exists(const std::string& folder) {
  return file_exists((folder.empty() ? kSystemFolder : folder) + "/lockd.toml");
}

base::Result<LocalNode, Failure> LocalNode::read(const std::string& folder) {
  LocalNode node;
  std::error_code ignored;
  node.is_system = folder.empty();
  node.folder = std::filesystem::absolute(folder.empty() ? kSystemFolder : folder, ignored);
  node.config = node.folder + "/lockd.toml";
  const auto text = read_file(node.config);
  if (!text)
    return refuse(
        kConfig,
        text.error() +
            "; run this on a member, or specify the configuration directory with --folder");
  if (const auto nodes = nodes_in(*text); !nodes)
    return refuse(kConfig, node.config + ": " + nodes.error());
  node.text = *text;
  node.cluster = identity_in(*text);
  node.own = own_part_in(*text);
  const std::filesystem::path base = node.folder;
  for (std::string* path : {&node.own.key_file, &node.own.state_dir, &node.own.socket})
    *path = base / *path;

  const AgentsPart agents = agents_in(*text);
  const std::string stored = node.own.state_dir + lockd::kStoredAuthorityFile;
  node.agents_listen = agents.listen;
  if (file_exists(stored)) {
    if (node.agents_listen.empty())
      node.agents_listen = read_file(node.own.state_dir + lockd::kStoredListenFile).value_or("");
    if (!node.agents_listen.empty()) node.authority_file = stored;
  } else if (!agents.listen.empty()) {
    node.authority_file =
        base / (agents.authority.empty() ? "/etc/lockd/agents.pem" : agents.authority);
  }
  return node;
}

std::optional<Account> LocalNode::daemon_account() const {
  struct stat status {};
  if (geteuid() != 0 || stat(own.state_dir.c_str(), &status) != 0 || status.st_uid == 0)
    return std::nullopt;
  const passwd* user = getpwuid(status.st_uid);
  if (user == nullptr) return Account{"", status.st_uid, status.st_gid};
  return Account{user->pw_name, user->pw_uid, user->pw_gid};
}

base::Result<void, Failure> LocalNode::write_like_config(const std::string& path,
                                                         const std::string& content) const {
  struct stat like {};
  if (stat(config.c_str(), &like) != 0) return not_written(path, errno);
  unlink((path + ".new").c_str());
  const int code = replace_file(path, base::bytes_of(content), like.st_mode & 0777,
                                Account{{}, like.st_uid, like.st_gid});
  if (code != 0) return not_written(path, code);
  return {};
}

base::Result<void, Failure> LocalNode::write_checked(const std::string& path,
                                                     const std::string& content) const {
  if (auto written = write_like_config(path, content); !written) return written;
  const Ended checked = run_program({find_daemon("lockd"), "--print-config", path}, {});
  if (checked.exit_code == 0) return {};
  unlink(path.c_str());
  return refuse(kConfig, "lockd would refuse the new configuration: " + checked.said);
}

base::Result<void, Failure> LocalNode::adopt(const std::string& path) const {
  const int code = rename(path.c_str(), config.c_str()) == 0 ? base::sync_folder_of(config) : errno;
  if (code != 0) return not_written(config, code);
  return {};
}

bool LocalNode::is_running() const {
  return liblock::connected_to(own.socket).has_value();
}

// The copy of the members reveals a node that has lost its record.
bool LocalNode::is_new() const {
  const auto members = read_file(folder + lockd::kMembersFile);
  if (has_seen_members(own.state_dir) || !members || !members->empty()) return false;
  if (!is_running()) return true;
  auto query = Query::connect(own.socket);
  const auto status = query ? query->status() : base::error(query.error());
  return status && !status->primary;
}

base::Result<void, Failure> LocalNode::stop_while_new() const {
  if (auto stopped = stop_daemon(); !stopped) return stopped;
  if (is_new()) return {};
  return refuse(kConfig,
                "the cluster has just been founded; start lockd again, and change the cluster with "
                "\"lockctl members\"");
}

base::Result<void, Failure> LocalNode::stop_daemon() const {
  constexpr int kStopTimeoutMs = 90'000;
  if (is_system && systemd_runs()) run_program({"systemctl", "stop", "lockd.service"}, {});
  const auto connection = liblock::connected_to(own.socket);
  if (!connection && (connection.error() == ENOENT || connection.error() == ECONNREFUSED))
    return {};
  ucred peer{};
  socklen_t size = sizeof peer;
  if (connection) getsockopt(connection->get(), SOL_SOCKET, SO_PEERCRED, &peer, &size);
  if (peer.pid > 1) {
    const liblock::Descriptor process(static_cast<int>(syscall(SYS_pidfd_open, peer.pid, 0)));
    pollfd ended{process.get(), POLLIN, 0};
    if (process && kill(peer.pid, SIGTERM) == 0 && poll(&ended, 1, kStopTimeoutMs) == 1) return {};
  }
  return refuse(kUnavailable, "lockd could not be stopped; stop it, and run the command again");
}

bool has_seen_members(const std::string& state_dir) {
  const std::string path = state_dir + lockd::kRecordFile;
  return file_exists(path) && !lockd::names_no_set(base::bytes_of(read_file(path).value_or("")));
}

std::vector<ClusterNode> current_nodes(const std::string& folder, std::vector<ClusterNode> listed) {
  return nodes_in(read_file(folder + lockd::kMembersFile).value_or("")).value_or(std::move(listed));
}

}  // namespace tools::lockctl
