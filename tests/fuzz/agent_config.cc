// Reads the configuration and the state file of an agent.
#include "base/address.h"
#include "lockd/agent/config.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/memory_file.h"
#include "tools/lockctl/setup/cluster_file.h"

namespace fuzz::agent_config {

void run(const std::uint8_t* data, std::size_t size) {
  const MemoryFile file(bytes_of(data, size));
  const auto config = lockd::load_agent_config(file.path());
  require(config || config.error().starts_with(file.path()), "an error names the file");
  for (const std::string& address : lockd::load_agent_state(file.path(), "01").members)
    require(base::parse_address(address).has_value(), "a remembered address is valid");

  using namespace tools::lockctl;
  const std::string text = base::text_of(bytes_of(data, size));
  const auto agent = agent_in(text);
  if (!agent) return;
  const auto again = agent_in(renewed_agent_file(text, *agent));
  require(again && again->nodes == agent->nodes && again->key == agent->key,
          "a renewed file has the settings that were put in");
}

}  // namespace fuzz::agent_config
