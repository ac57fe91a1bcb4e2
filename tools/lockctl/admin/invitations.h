// The outstanding invitations of a node. Each is a file in its state directory.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/lockctl/admin/join_token.h"
#include "tools/lockctl/setup/local_node.h"

namespace tools::lockctl {

// What a token permits is stored only on the member, so the token's holder cannot change it.
struct Invitation {
  enum class Kind : std::uint8_t { founder, node, replacement, agent };

  Kind kind = Kind::node;
  std::uint32_t node = 0;  // For a new node, 0 stands for the next free id.
  std::uint32_t votes = 1;
  bool witness = false;
  std::string agent{};
  unsigned days = 0;                       // The lifetime of the agent's certificate.
  std::vector<std::string> agent_nodes{};  // If this is empty, the agent gets the members.
  JoinToken token{};
};

class Invitations {
 public:
  static constexpr std::size_t kMax = 1024;

  explicit Invitations(const LocalNode& node)
      : folder_(node.own.state_dir), owner_(node.daemon_account()) {}

  base::Result<void, Failure> add(const Invitation& invitation) const;

  // `id` may be any bytes. Expired invitations are deleted when they are looked at.
  std::optional<Invitation> find(const std::string& id) const;

  // The ids of up to `most` valid invitations.
  std::vector<std::string> outstanding(std::size_t most = kMax) const;

  // Deletes a valid invitation. Of all processes that try this, only one gets true.
  bool consume(const std::string& id) const;

 private:
  std::string path_of(const std::string& id) const { return folder_ + "/invitation." + id; }

  std::string folder_;
  std::optional<Account> owner_;
};

}  // namespace tools::lockctl
