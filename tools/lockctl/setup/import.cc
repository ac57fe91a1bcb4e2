#include "tools/lockctl/setup/import.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <nlohmann/json.hpp>
#include <utility>

#include "base/bytes.h"
#include "base/ids.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/machine.h"
#include "tools/lockctl/setup/cluster_file.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {
namespace {

std::string without_domain(const std::string& host) {
  return host.substr(0, host.find('.'));
}

base::Result<std::uint32_t, Failure> choose_node(const std::vector<ClusterNode>& nodes,
                                                 const ImportOptions& options) {
  if (options.node == 0) return node_here(nodes);
  std::string all;
  for (const ClusterNode& node : nodes) {
    if (node.id == options.node) return node.id;
    all += (all.empty() ? "" : ", ") + std::to_string(node.id);
  }
  return refuse(kUsage,
                options.file + " has no node " + std::to_string(options.node) + "; it has " + all);
}

}  // namespace

std::uint32_t node_here(const std::vector<ClusterNode>& nodes) {
  std::array<char, 256> host{};
  if (gethostname(host.data(), host.size() - 1) == 0) {
    const auto is_it = [&](const ClusterNode& node) {
      return base::is_same_node_name(without_domain(node.name), without_domain(host.data()));
    };
    const auto found = std::ranges::find_if(nodes, is_it);
    if (found != nodes.end() && !found->name.empty()) return found->id;
  }
  return find_self(nodes).value_or(0);
}

base::Result<ImportReport, Failure> import_corosync(const ImportOptions& options) {
  const auto text = read_file(options.file);
  if (!text) return refuse(kUsage, text.error() + "; specify the corosync.conf of your cluster");
  const auto cluster = read_corosync(*text).and_then(cluster_of);
  if (!cluster) return refuse(kConfig, options.file + ": " + cluster.error());
  const auto node = choose_node(cluster->nodes, options);
  if (!node) return base::error(node.error());

  ImportReport report;
  report.guessed = *node == 0;
  report.node = report.guessed ? cluster->nodes.front().id : *node;
  report.left_out = cluster->left_out;
  const OwnPart own{report.node, "key", "/var/lib/lockd", "/run/lockd/lockd.sock"};
  report.configuration =
      new_cluster_file("lockctl import", cluster->name, cluster->uuid, cluster->nodes, own);
  report.configuration += tables_of(cluster->options);
  if (cluster->debug) report.configuration += "\n[log]\nlevel = \"debug\"\n";
  if (options.output.empty()) return report;
  const int failed = write_new(options.output, base::bytes_of(report.configuration), 0644);
  if (failed == EEXIST) {
    return refuse(kCannotCreate,
                  options.output + " already exists and was left unchanged; choose another file");
  }
  if (failed != 0) {
    return refuse(
        failed == EACCES ? kPermission : kCannotCreate,
        options.output + " cannot be written: " + std::strerror(failed) + "; choose another file");
  }
  report.file = options.output;
  return report;
}

std::string text_of(const ImportReport& report) {
  std::string text;
  if (!report.left_out.empty()) text += "Differences from corosync:\n";
  for (const LeftOut& left_out : report.left_out) {
    std::string keys;
    for (const std::string& key : left_out.keys)
      keys += (keys.empty() ? "" : ", ") + printable(key);
    text += "  " + keys + ": " + left_out.why + "\n";
  }
  if (report.guessed) {
    text += "This machine is not one of the nodes, so node_id is " + std::to_string(report.node) +
            ". Use --node to choose another\n";
  }
  if (report.file.empty()) return text;
  return text + "Wrote " + report.file +
         ". Corosync was not changed and can keep running.\n"
         "Next: run this on one of the nodes, and follow its instructions for the others:\n"
         "  lockctl setup --config " +
         report.file + "\n";
}

std::string json_of(const ImportReport& report) {
  nlohmann::ordered_json left_out = nlohmann::ordered_json::array();
  for (const LeftOut& one : report.left_out)
    left_out.push_back({{"keys", one.keys}, {"why", one.why}});
  const nlohmann::ordered_json json = {{"node", report.node},
                                       {"file", report.file},
                                       {"configuration", report.configuration},
                                       {"different", left_out}};
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace tools::lockctl
