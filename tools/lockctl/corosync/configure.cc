#include "tools/lockctl/corosync/configure.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <utility>

#include "base/key_set.h"
#include "lockd/admin/files.h"
#include "tools/lockctl/corosync/linked_files.h"
#include "tools/lockctl/setup/import.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {
namespace {

// Each step checks what is there, so a run that was interrupted can be repeated.
class Configuration {
 public:
  using Done = base::Result<void, Failure>;

  Configuration(const CorosyncConfigureOptions& options, LinkedFiles files)
      : options_(options),
        files_(std::move(files)),
        folder_(options.folder.empty() ? kSystemFolder : options.folder),
        account_(options.folder.empty() ? find_account(kDaemonUser) : std::nullopt) {}

  // A node that a person has set up keeps its key, its identity and its list of nodes.
  Done update_options(const LocalNode& node) {
    if (node.cluster.name == files_.cluster.name)
      return write_config(with_options(node.text, *nodes_in(node.text), ""));
    report_.lines.push_back(files_.path + " is ignored, because it describes the cluster " +
                            files_.cluster.name + " and this node belongs to " + node.cluster.name);
    return {};
  }

  Done write_all(const std::optional<LocalNode>& before) {
    const auto key = files_.key();
    if (!key) return base::error(key.error());
    const std::uint32_t self = options_.node != 0 ? options_.node : node_here(files_.cluster.nodes);
    if (!is_listed(files_.cluster.nodes, self)) {
      return refuse(kConfig, files_.path +
                                 " has no node with the name or an address of this "
                                 "machine; copy the current file from another node");
    }
    const bool is_known = before && is_same_cluster(*before, *key);
    const bool is_same_node = is_known && before->own.id == self;
    if (is_known && !is_same_node && is_listed(current_nodes(folder_, {}), self)) {
      return refuse(kConfig,
                    files_.path + " gives this machine the nodeid " + std::to_string(self) +
                        ", which belonged to another member. Correct the file; or, if that "
                        "member has been removed, delete " +
                        before->config);
    }
    if (Done done = is_same_node ? update_node(*before) : create_node(self); !done) return done;
    const auto node = LocalNode::read(options_.folder);
    if (!node) return base::error(node.error());
    // After `lockctl keys --rotate` the key file is a longer text, and authkey no longer counts.
    if (!is_same_node || read_file(node->own.key_file).value_or("").size() <= base::kSecretBytes) {
      if (Done done = replace(node->own.key_file, *key, 0600, account_); !done) return done;
    }
    return create_record(*node);
  }

  const AdminReport& report() const { return report_; }

 private:
  static bool is_listed(const std::vector<ClusterNode>& nodes, std::uint32_t id) {
    return std::ranges::contains(nodes, id, &ClusterNode::id);
  }

  // pcs can give a cluster a new key or a new cluster_uuid. Only a new cluster has both.
  bool is_same_cluster(const LocalNode& node, const std::string& key) const {
    return node.cluster.name == files_.cluster.name &&
           (node.own.state_dir.ends_with(files_.state_folder(node.own.id)) ||
            read_file(node.own.key_file) == key);
  }

  std::string with_options(const std::string& text, const std::vector<ClusterNode>& nodes,
                           const std::string& more) const {
    return with_tables(text, tables_of(files_.cluster.options) + more, nodes);
  }

  Done update_node(const LocalNode& node) {
    // `lockctl recover` has listed the survivors, which must found the cluster without the others.
    const bool was_recovered = node.cluster.generation > 0;
    return write_config(
        with_options(node.text, was_recovered ? *nodes_in(node.text) : files_.cluster.nodes, ""));
  }

  Done create_node(std::uint32_t self) {
    SetupOptions place;
    place.folder = options_.folder;
    OwnPart own = own_part(place, self);
    Done done = make_folder(std::filesystem::path(folder_) / own.state_dir, 0700, account_);
    own.state_dir += "/" + files_.state_folder(self);
    const std::string text =
        new_cluster_file("lockctl", files_.cluster.name, files_.uuid(), {}, own);
    if (done)
      done =
          write_config(with_options(text, files_.cluster.nodes, "[network]\nsecond_link = true"));
    return done ? write(folder_ + lockd::kMembersFile, "", 0644, account_) : done;
  }

  // An empty record founds a cluster only with all listed nodes, and has no vote in one that exists
  // [safety rules 27, 40].
  Done create_record(const LocalNode& node) {
    std::vector<std::string> command = {find_daemon("lockd"), "init", "--config", node.config};
    const std::string record = node.own.state_dir + "/record";
    const bool exists = file_exists(record) || has_seen_members(node.own.state_dir);
    if (exists && is_listed(current_nodes(folder_, files_.cluster.nodes), node.own.id)) return {};
    // This replaces a record only if it says that its node was removed.
    if (exists) command.emplace_back("--join");
    const Ended ended = run_program(command, account_);
    if (ended.exit_code != 0) return exists ? Done() : refuse(ended.exit_code, ended.said);
    note_written(record);
    return {};
  }

  Done write_config(const std::string& text) {
    const std::string path = folder_ + "/lockd.toml";
    if (read_file(path) == text) return {};
    const std::string draft = path + ".draft";
    if (Done done = write(draft, text, 0600, {}); !done) return done;
    const Ended checked = run_program({find_daemon("lockd"), "--print-config", draft}, {});
    unlink(draft.c_str());
    if (checked.exit_code != 0) {
      return refuse(kConfig, "lockd would refuse the configuration generated from " + files_.path +
                                 ": " + checked.said);
    }
    return replace(path, text, 0644, {});
  }

  // It keeps the previous content in PATH.old.
  Done replace(const std::string& path, const std::string& content, mode_t mode,
               const std::optional<Account>& owner) {
    const auto before = read_file(path);
    if (before == content) return {};
    Done done = before ? write(path + ".old", *before, mode, {}) : Done();
    if (done) done = write(path, content, mode, owner);
    if (done) note_written(path);
    return done;
  }

  static Done write(const std::string& path, const std::string& content, mode_t mode,
                    const std::optional<Account>& owner) {
    unlink((path + ".new").c_str());
    const int code = replace_file(path, base::bytes_of(content), mode, owner);
    return code == 0 ? Done() : not_written(path, code);
  }

  void note_written(const std::string& path) {
    report_.changed = true;
    report_.lines.push_back("wrote " + path + "; lockd reads it at its next start");
  }

  const CorosyncConfigureOptions& options_;
  LinkedFiles files_;
  std::string folder_;
  std::optional<Account> account_;
  AdminReport report_;
};

}  // namespace

AdminResult configure_from_corosync(const CorosyncConfigureOptions& options) {
  std::optional<LocalNode> node;
  if (LocalNode::exists(options.folder)) {
    auto read = LocalNode::read(options.folder);
    if (!read) return base::error(read.error());
    node = std::move(*read);
  }
  const bool is_manual = node && !is_created_from_files(*node);
  auto files = LinkedFiles::read(options.folder);
  // Such a node does not need the file in order to start.
  if (!files && is_manual)
    return AdminReport{false, {"lockd.toml was left unchanged: " + files.error().message}};
  if (!files) return base::error(files.error());
  Configuration configuration(options, std::move(*files));
  const auto done = is_manual ? configuration.update_options(*node) : configuration.write_all(node);
  if (!done) return base::error(done.error());
  return configuration.report();
}

}  // namespace tools::lockctl
