#include "lockd/shell/admin/administration.h"

#include <utility>

#include "base/os/clocks.h"
#include "lockd/shell/admin/format_hold.h"
#include "lockd/shell/admin/node_secrets.h"
#include "lockd/shell/inspector.h"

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
    if (operation.kind == Kind::describe || operation.kind == Kind::list_agents) return {};
    if (operation.kind == Kind::hold_format || operation.kind == Kind::confirm_format)
      return store_format_hold(config.state_dir, operation.kind == Kind::hold_format);
    if (operation.kind == Kind::inspect) {
      auto found = inspect_machine(config, keys, operation.inspection);
      if (!found) return base::error(found.error());
      inspection = std::move(*found);
      return {};
    }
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
  std::optional<Inspection> inspection{};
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
    reply.version = RINGLOCK_VERSION;
    reply.newest_format = kNewestFormat;
    reply.holds_format = node_.holds_format();
    reply.web_server = node_.web_server();
    if (job.inspection) {
      reply.inspection = encode(with_live_state(std::move(*job.inspection), node_.queries()))
                             .substr(0, kInspectionBytesMax);
    }
    if (job.operation.kind == AdminOperation::Kind::list_agents)
      reply.inspection = encode_agent_page(node_.list_agents(job.operation.cursor));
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
  if (kind == Kind::describe || kind == Kind::list_agents || kind == Kind::inspect) return {};
  if (kind == Kind::hold_format || kind == Kind::confirm_format) {
    const bool held = kind == Kind::hold_format;
    log_.info("administrative action",
              {{"action", held ? "the cluster format was held" : "the update was confirmed"},
               {"by", job.input.by}});
    node_.set_format_hold(held);
    if (!held) node_.confirm_update();
    return {};
  }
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
