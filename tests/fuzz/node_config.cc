// Reads a lockd.toml as lockd does, and edits it as lockctl does.
#include "lockd/shell/config.h"
#include "tests/fuzz/fuzz.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace fuzz::node_config {

void run(const std::uint8_t* data, std::size_t size) {
  const std::string text = base::text_of(bytes_of(data, size));
  const std::string source = "/etc/lockd/lockd.toml";
  const auto config = lockd::parse_config(text, source);
  if (config) {
    const auto again = lockd::parse_config(print_config(*config), source);
    require(again && changed_keys(*config, *again).empty(), "a printed configuration is the same");
  }

  using namespace tools::lockctl;
  const auto nodes = nodes_in(text);
  require(nodes || !config, "lockctl accepts every file that lockd accepts");
  if (!nodes) return;
  links_to(*nodes, agents_in(text).listen);
  require(nodes_in(with_cluster(text, identity_in(text), *nodes)) == nodes,
          "a rewritten file lists the same nodes");
  const std::string adopted =
      adopted_file(without_machine_settings(text), {7, "key", "state", "socket"});
  // lockd reports the mistakes in a file that was wrong before it was adopted.
  if (config)
    require(nodes_in(adopted) == nodes && own_part_in(adopted).id == 7,
            "an adopted file has the same nodes and the new id");
}

}  // namespace fuzz::node_config
