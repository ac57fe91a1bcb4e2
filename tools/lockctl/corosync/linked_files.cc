#include "tools/lockctl/corosync/linked_files.h"

#include <unistd.h>

#include <filesystem>

#include "base/address.h"
#include "liblock/protocol/messages.h"
#include "lockd/shell/tls/derived_key.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {
namespace {

constexpr std::string_view kStateFolderPrefix = "corosync-";
constexpr std::size_t kAuthkeyBytesMin = 32;

}  // namespace

base::Result<LinkedFiles, Failure> LinkedFiles::read(const std::string& folder) {
  const std::filesystem::path link =
      (folder.empty() ? kSystemFolder : folder) + liblock::protocol::kCorosyncLink;
  std::error_code code;
  const std::filesystem::path target = std::filesystem::read_symlink(link, code);
  if (code) {
    return refuse(kConfig, "this machine does not use corosync.conf, because " + link.string() +
                               " is not a link to it. Change the members with \"lockctl members\", "
                               "or see \"The files\" in corosync.md");
  }
  const std::string path = link.parent_path() / target;
  const auto text = read_file(path);
  if (!text) return refuse(kConfig, text.error() + "; create it, or copy it from another node");
  auto cluster = read_corosync(*text).and_then(cluster_of);
  if (!cluster) return refuse(kConfig, path + ": " + cluster.error());
  for (ClusterNode& node : cluster->nodes) {
    for (std::size_t at = 0; at < node.addresses.size(); ++at) {
      auto address = base::parse_address(node.addresses[at]);
      address->port = cluster->corosync_ports[at];
      node.addresses[at] = to_string(*address);
    }
  }
  return LinkedFiles{path, std::move(*cluster)};
}

base::Result<std::string, Failure> LinkedFiles::key() const {
  constexpr const char* kRemedy =
      "; Ringlock always encrypts, so run corosync-keygen and copy the key to all nodes";
  const CorosyncOptions& options = cluster.options;
  const std::string file = std::filesystem::path(path).parent_path() /
                           (options.key_file.empty() ? "authkey" : options.key_file);
  const bool is_inline = options.key_file.empty() && !options.key.empty();
  if (!is_inline && access(file.c_str(), R_OK) != 0 && errno == EACCES)
    return refuse(kPermission, "this user may not read " + file + "; run the command as root");
  const auto authkey = is_inline ? options.key : read_file(file);
  if (!authkey) return refuse(kConfig, authkey.error() + kRemedy);
  if (authkey->size() < kAuthkeyBytesMin)
    return refuse(kConfig, "the key in " + (is_inline ? path : file) + " is too short" + kRemedy);
  return lockd::key_from_authkey(*authkey);
}

std::string LinkedFiles::uuid() const {
  return uuid_of_text("corosync " + cluster.name);
}

std::string LinkedFiles::state_folder(std::uint32_t node) const {
  const std::string of_cluster = uuid_of_text(cluster.name + " " + cluster.options.cluster_uuid);
  return std::string(kStateFolderPrefix) + of_cluster.substr(0, 8) + "-" + std::to_string(node);
}

bool is_created_from_files(const LocalNode& node) {
  const std::string name = std::filesystem::path(node.own.state_dir).filename();
  return name.starts_with(kStateFolderPrefix);
}

}  // namespace tools::lockctl
