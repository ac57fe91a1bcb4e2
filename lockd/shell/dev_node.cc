#include "lockd/shell/dev_node.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <span>
#include <string_view>
#include <system_error>
#include <vector>

#include "evs/net/entropy.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/init.h"
#include "lockd/shell/log/log.h"

namespace lockd {

namespace {

constexpr std::string_view kDevSocketName = "/lockd.sock";

// The uuid, the key and the paths are replaced. The node's address comes from an override.
constexpr std::string_view kDevConfig = R"(
node_id = 1
key_file = "none"
socket_mode = "0600"
cluster = { name = "dev", uuid = "00000000-0000-0000-0000-000000000001" }
node = [{ id = 1, name = "dev", addresses = ["127.0.0.1:1"] }]
log = { level = "warning" }
timing = { lease_max_ms = 15000 }
)";

base::Result<std::string, std::string> make_dev_folder() {
  std::vector<std::string> parents = {"/tmp", "/dev/shm"};
  if (const char* chosen = std::getenv("TMPDIR"); chosen != nullptr && *chosen == '/') {
    parents.insert(parents.begin(), chosen);
  }
  std::string causes;
  for (const std::string& parent : parents) {
    std::string folder = std::filesystem::path(parent) / "lockd-dev-XXXXXX";
    const bool fits = folder.size() + kDevSocketName.size() < sizeof(sockaddr_un::sun_path);
    if (fits && mkdtemp(folder.data()) != nullptr) return folder;
    causes += (causes.empty() ? "" : "; ") + parent + ": " + reason(fits ? errno : ENAMETOOLONG);
  }
  return base::error("cannot create a temporary directory (" + causes +
                     "); set TMPDIR to a writable directory with a short path");
}

// The kernel picks a free port from its ephemeral range, which servers do not use. The address is a
// random one from 127.1.0.0 to 127.254.255.255, so two nodes that are given the same port before
// either has bound it do not collide.
base::Result<base::Address, std::string> free_loopback_address() {
  constexpr std::uint32_t kFirst = 0x7f010000;
  constexpr std::uint32_t kCount = 0x00fe0000;
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr =
      htonl(kFirst + static_cast<std::uint32_t>(evs::net::draw_u64() % kCount));
  auto* generic_address = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const liblock::Descriptor probe(socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!probe || bind(probe.get(), generic_address, size) != 0 ||
      getsockname(probe.get(), generic_address, &size) != 0) {
    return base::error("cannot open a UDP port on the loopback interface: " + reason(errno) +
                       "; run \"ip link set lo up\"");
  }
  std::array<char, INET_ADDRSTRLEN> host{};
  inet_ntop(AF_INET, &address.sin_addr, host.data(), host.size());
  return base::Address{host.data(), ntohs(address.sin_port)};
}

bool fill_randomly(std::span<std::byte> bytes) {
  return getrandom(bytes.data(), bytes.size(), 0) == std::ssize(bytes);
}

}  // namespace

base::Result<std::unique_ptr<DevNode>, std::string> DevNode::create() {
  auto folder = make_dev_folder();
  if (!folder) return base::error(folder.error());
  std::unique_ptr<DevNode> node(new DevNode(std::move(*folder)));
  if (const auto done = node->configure(); !done) return base::error(done.error());
  // No earlier cluster had this uuid, so there are no old leases to wait for [safety rule 39].
  const Config& config = node->config_;
  const auto made = initialize(config.state_dir, config.cluster, config.self, RecordRole::voter);
  if (!made) return base::error(made.error());
  return node;
}

DevNode::~DevNode() {
  std::error_code ignored;
  std::filesystem::remove_all(folder_, ignored);
}

base::Result<void, std::string> DevNode::configure() {
  const auto address = free_loopback_address();
  if (!address) return base::error(address.error());
  ConfigOverrides overrides;
  overrides.advertise = *address;
  auto config = parse_config(kDevConfig, "--dev", overrides);
  if (!config) return base::error(config.error());
  config_ = std::move(*config);
  config_.state_dir = folder_;
  config_.socket = folder_ + std::string(kDevSocketName);
  config_.is_dev = true;
  config_.saves_table = false;

  evs::net::ClusterKey& key = keys_.keys.emplace_back();
  key.id = keys_.in_use = evs::net::KeyId{1};
  if (!fill_randomly(key.master.bytes()) ||
      !fill_randomly(std::as_writable_bytes(std::span(config_.cluster)))) {
    return base::error("cannot get random bytes from the kernel: " + reason(errno));
  }
  return {};
}

}  // namespace lockd
