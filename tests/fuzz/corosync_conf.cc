// Converts a corosync.conf, as `lockctl import` and a reload do.
#include "tests/fuzz/fuzz.h"
#include "tools/lockctl/corosync/reload_plan.h"
#include "tools/lockctl/setup/corosync_file.h"

namespace fuzz::corosync_conf {

void run(const std::uint8_t* data, std::size_t size) {
  using namespace tools::lockctl;
  const auto cluster = read_corosync(base::text_of(bytes_of(data, size))).and_then(cluster_of);
  if (!cluster) return require(!cluster.error().empty(), "a file is refused with a reason");
  const std::string file =
      new_cluster_file("fuzz", cluster->name, cluster->uuid, cluster->nodes, {}) +
      tables_of(cluster->options);
  require(nodes_in(file) == cluster->nodes, "the converted file lists the same nodes");
  const auto plan = plan_reload(cluster->nodes, cluster->nodes, {});
  require(!plan || plan->empty(), "reloading the same file changes nothing");
}

}  // namespace fuzz::corosync_conf
