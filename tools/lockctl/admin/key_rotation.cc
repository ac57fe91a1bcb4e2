#include "tools/lockctl/admin/key_rotation.h"

#include <algorithm>
#include <limits>
#include <set>

#include "tools/lockctl/admin/cluster_nodes.h"
#include "tools/lockctl/admin/tunnel.h"
#include "tools/lockctl/common/machine.h"

namespace tools::lockctl {

namespace {

class KeyRotation {
 public:
  using Step = base::Result<void, Failure>;
  using Kind = lockd::AdminOperation::Kind;

  KeyRotation(Query& query, std::list<Tunnel>& tunnels) : query_(query), tunnels_(tunnels) {}

  Step run(std::uint16_t key, const Progress& progress) {
    lockd::AdminOperation add{Kind::add_key, key};
    std::ranges::copy(base::bytes_of(random_bytes(add.secret.size())), add.secret.begin());
    if (Step done = remove_unused_keys(); !done) return done;
    if (Step done = on_all(add); !done) return done;
    progress("all members have stored key " + std::to_string(key));
    if (Step done = check_members(); !done) return done;
    if (Step done = on_all({Kind::use_key, key}); !done) return done;
    if (Step done = check_members(); !done) return done;
    return remove_unused_keys();
  }

 private:
  Step on_all(const lockd::AdminOperation& operation) {
    for (Tunnel& tunnel : tunnels_) {
      if (Step done = tunnel.execute(operation); !done) return done;
    }
    return {};
  }

  Step remove_unused_keys() {
    std::set<std::uint16_t> in_use;
    for (const Tunnel& tunnel : tunnels_) in_use.insert(tunnel.state().key_in_use);
    for (Tunnel& tunnel : tunnels_) {
      const std::vector<std::uint16_t> keys = tunnel.state().keys;
      for (const std::uint16_t key : keys) {
        if (in_use.contains(key)) continue;
        if (Step done = tunnel.execute({Kind::remove_key, key}); !done) return done;
      }
    }
    return {};
  }

  // A node that was added meanwhile may lack the new key or still use the old one, and a node that
  // was removed has the new key.
  Step check_members() {
    const auto now = current_members(query_);
    if (!now) return base::error(now.error());
    if (std::ranges::equal(now->members, tunnels_, {}, &protocol::Member::node, &Tunnel::node))
      return {};
    return refuse(kBusy, "the membership changed during the key rotation");
  }

  Query& query_;
  std::list<Tunnel>& tunnels_;
};

}  // namespace

AdminResult rotate_key(Query& query, const Progress& progress) {
  const auto members = current_members(query);
  if (!members) return base::error(members.error());
  auto tunnels = open_tunnels(query, *members, false);
  if (!tunnels) return base::error(tunnels.error());
  std::uint16_t key = 0;
  for (const Tunnel& tunnel : *tunnels) {
    if (!tunnel.state().can_write_keys) {
      return refuse(kConfig, "refused: " + tunnel.name() +
                                 " cannot write its key file; make lockd's user the owner of the "
                                 "file, or change the key as \"lockctl keys --help\" describes");
    }
    for (const std::uint16_t id : tunnel.state().keys) key = std::max(key, id);
  }
  if (key++ == std::numeric_limits<std::uint16_t>::max())
    return refuse(kConfig, "refused: the key ids are used up; give all nodes a new key file");
  if (const auto done = KeyRotation(query, *tunnels).run(key, progress); !done) {
    return refuse(done.error().exit_code,
                  done.error().message +
                      ". The cluster continues to work, but the key change is unfinished; to "
                      "finish it, run \"lockctl keys --rotate\" again");
  }
  return AdminReport{true,
                     {"all members use key " + std::to_string(key) + ", and have no other key"},
                     {{"in_use", key}}};
}

}  // namespace tools::lockctl
