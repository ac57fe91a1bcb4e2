#include "lockd/shell/admin/administration.h"

#include <utility>

#include "base/os/clocks.h"
#include "lockd/shell/admin/node_secrets.h"

namespace lockd {

// It has copies of all that the other thread uses.
struct Administration::Job {
  using Kind = AdminOperation::Kind;

  void run() {
    tls->receive(input.data);
    const auto message = tls->take_message();
    has_request = message.has_value();
    if (!has_request) return;
    stored = store(*message);
    can_write_keys = can_store_keys(config);
  }

  base::Result<void, std::string> store(const std::string& message) {
    auto decoded = decode_admin_operation(message);
    if (!decoded)
      return base::error(std::string("the node does not support this operation; upgrade it"));
    operation = std::move(*decoded);
    if (operation.kind == Kind::describe) return {};
    if (operation.kind == Kind::admit_agents) return store_authority(config, operation);
    auto changed = store_key_change(config, keys, operation);
    base::wipe(operation.secret);
    if (!changed) return base::error(changed.error());
    keys = std::move(*changed);
    return {};
  }

  std::shared_ptr<PskTls> tls;
  Tunnels::Input input;
  Config config;
  evs::net::Keyring keys;

  bool has_request = false;  // Otherwise the bytes were part of the handshake.
  AdminOperation operation{};
  base::Result<void, std::string> stored{};
  bool can_write_keys = false;
};

void Administration::handle_delivery(base::Duration now, base::NodeId sender, base::Bytes payload) {
  Tunnels::Event event = tunnels_.handle_delivery(now, sender, payload);
  if (const auto* news = std::get_if<Tunnels::Announcement>(&event))
    log_.info("administrative action", {{"action", news->text}, {"by", news->by}});
  auto* input = std::get_if<Tunnels::Input>(&event);
  if (input == nullptr) return;
  if (input->is_first)
    tls_ = std::make_shared<PskTls>([](const std::string&) { return std::string(kTunnelKey); });
  const auto job =
      std::make_shared<Job>(Job{tls_, std::move(*input), node_.config(), node_.keys()});
  background_.run([job] { job->run(); }, [this, job] { finish(*job); });
}

void Administration::finish(Job& job) {
  if (job.has_request) {
    AdminReply reply;
    if (const auto applied = job.stored ? apply(job) : job.stored; !applied) {
      log_.warning("an administrative action failed",
                   {{"cause", applied.error()}, {"by", job.input.by}});
      reply.error = applied.error().substr(0, AdminReply::kErrorBytesMax);
    }
    for (const auto& key : node_.keys().keys) reply.keys.push_back(base::value(key.id));
    reply.key_in_use = base::value(node_.keys().in_use);
    reply.can_write_keys = job.can_write_keys;
    reply.refuses_agents = node_.config().refuses_agents;
    reply.authority = node_.authority().substr(0, AdminOperation::kAuthorityBytesMax);
    job.tls->send(encode(reply));
  }
  // Only a peer that provokes many TLS alerts gets a reply that is cut.
  tunnels_.reply(base::read_clocks().boot,
                 job.tls->take_output().substr(0, liblock::protocol::kAdminBytesMax));
  node_.on_admin_reply();
}

base::Result<void, std::string> Administration::apply(Job& job) {
  using Kind = AdminOperation::Kind;
  const Kind kind = job.operation.kind;
  if (kind == Kind::describe) return {};
  auto applied = kind == Kind::admit_agents ? node_.admit_agents_as_stored()
                                            : node_.use_keys(std::move(job.keys));
  if (!applied) return applied;
  const std::string key = "key " + std::to_string(job.operation.key);
  const std::string action = kind == Kind::add_key   ? key + " was added"
                             : kind == Kind::use_key ? key + " is now in use"
                             : kind == Kind::remove_key
                                 ? key + " was removed"
                                 : "the certificate authority for agents was installed";
  log_.info("administrative action", {{"action", action}, {"by", job.input.by}});
  return {};
}

}  // namespace lockd
