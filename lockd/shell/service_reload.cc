// Changes the settings of a running Service, after SIGHUP or a command of lockctl.
#include <chrono>
#include <utility>

#include "lockd/shell/admin/format_hold.h"
#include "lockd/shell/admin/node_secrets.h"
#include "lockd/shell/ring/ring_member.h"
#include "lockd/shell/service.h"

namespace lockd {

base::Result<void, std::string> Service::admit_agents(const Config& config) {
  if (agents_ != nullptr) return agents_->restart(config);
  auto agents = AgentListener::open(loop_, config, *this, log_);
  if (!agents) return base::error(agents.error());
  agents_ = std::move(*agents);
  if (members_) agents_->set_members(*members_, addresses_->book());
  return {};
}

base::Result<void, std::string> Service::admit_agents_as_stored() {
  if (ended_ || stage_ == Stage::leaving)
    return base::error(
        std::string("the node is stopping; run the command again after it has restarted"));
  Config config = config_;
  use_stored_authority(config);
  auto admitted = admit_agents(config);
  if (admitted) config_ = std::move(config);
  if (agents_ == nullptr) forget_stored_address(config_);
  return admitted;
}

void Service::set_format_hold(bool held) {
  if (std::exchange(has_hold_file_, held) == held) return;
  daemon_->set_format_hold(held);
  unsettled_ = true;
  log_.info(
      held ? "this node holds the cluster format" : "this node no longer holds the cluster format",
      {{"file", config_.state_dir + kFormatHoldFile}});
}

void Service::confirm_update() {
  daemon_->confirm_update();
  unsettled_ = true;
}

void Service::reread() {
  set_format_hold(has_format_hold(config_.state_dir));
  const bool keys_reread = reread_keys();
  reload_failed_ = !reread_configuration() || !keys_reread;
}

bool Service::reread_configuration() {
  const auto config = load_config(config_.source);
  if (!config) {
    log_.error("configuration not reloaded", {{"cause", config.error()}});
    return false;
  }
  steward_->learn(addresses_in(*config));
  unsettled_ = true;
  std::string keys;
  for (const std::string& key : changed_keys(config_, *config)) {
    keys += (keys.empty() ? "" : ", ") + key;
  }
  log_.info("addresses reloaded", {{"file", config_.source}});
  if (config->datagram_bytes != config_.datagram_bytes) {
    config_.datagram_bytes = config->datagram_bytes;
    steward_->use_datagram_bytes(config->datagram_bytes);
    log_.info("datagram size changed", {{"datagram_bytes", config->datagram_bytes}});
  }
  if (const base::Duration limit = std::max(config->lease_limit, config_.lease);
      limit != config_.lease_limit) {
    config_.lease_limit = limit;
    daemon_->set_lease_limit(limit);
    log_.info("lease limit changed", {{"lease_max_ms", limit / std::chrono::milliseconds(1)}});
  }
  if (agents_ != nullptr && members_) agents_->set_members(*members_, addresses_->book());
  if (members_) members_file_->write(*members_, addresses_->book());
  saved_table_->configure(*config);
  config_.agents_refused = config->agents_refused;
  if (agents_ != nullptr) agents_->refuse(config->agents_refused);
  if (!keys.empty())
    log_.warning("some changed settings take effect only after a restart", {{"keys", keys}});
  return true;
}

// Of an address that a node is to have on a link.
std::optional<std::string> Service::wrong_address(base::NodeId node, const std::string& address,
                                                  std::size_t link) {
  const NameResolver::Found found = addresses_->names().find(address);
  if (found.number.empty() && found.wrong.empty()) return std::nullopt;
  if (found.number.empty()) return found.wrong;
  std::string wrong =
      addresses_->wrong_number(node, address, found.number, *daemon_->replica().member_set());
  if (!wrong.empty()) return wrong;
  const bool listens_there = node == config_.self && (link > 0 || config_.bind.empty());
  return listens_there ? member_->wrong_own_address(found.number, link)
                       : member_->wrong_address(found.number, link);
}

base::Result<void, std::string> Service::use_keys(evs::net::Keyring keys) {
  keys.set_cluster(cluster_);
  auto used = member_->use_keys(keys);
  if (used) keys_ = std::move(keys);
  return used;
}

bool Service::reread_keys() {
  const auto keys = load_keys(config_);
  if (!keys) {
    log_.error("keys not reloaded", {{"cause", keys.error()}});
    return false;
  }
  if (const auto used = use_keys(*keys); !used) {
    log_.error("keys not reloaded", {{"cause", used.error()}});
    return false;
  }
  log_.info("keys reloaded", {{"keys", keys->keys.size()}, {"in_use", base::value(keys->in_use)}});
  return true;
}

}  // namespace lockd
