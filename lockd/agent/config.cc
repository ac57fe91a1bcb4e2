#include "lockd/agent/config.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <limits>
#include <map>
#include <set>
#include <utility>

#include "base/address.h"
#include "base/agents.h"
#include "base/check.h"
#include "lockd/shell/config.h"
#include "lockd/shell/config_table.h"

namespace lockd {

namespace {

constexpr std::size_t kNodesMax = 64;  // Each of 32 nodes can have two addresses.
constexpr std::int64_t kDay = std::int64_t{24} * 60 * 60;
constexpr std::int64_t kEndsSoon = 30 * kDay;

const std::string kAgain = "run \"lockctl setup agent\" on a member of the cluster again";

// The name of a pod can have 253 bytes, of which the last ones distinguish it from other pods.
base::Result<std::string, std::string> instance_from_environment() {
  const char* value = std::getenv("LOCKD_AGENT_INSTANCE");
  std::string name = value == nullptr ? "" : value;
  name.erase(0, name.size() - std::min(name.size(), base::kAgentNameBytesMax));
  if (name.empty() || base::is_agent_name(name)) return name;
  return base::error("LOCKD_AGENT_INSTANCE is \"" + shown(name) +
                     "\"; use only letters, digits, dots, hyphens and underscores");
}

class AgentConfigReader {
 public:
  AgentConfigReader(const toml::table& root, const std::string& source)
      : root_(root), complaints_(source) {
    config_.source = source;
  }

  base::Result<AgentConfig, std::string> read() {
    TableReader top(&root_, "", root_.source().begin, complaints_, settings_);
    config_.name = top.text("name", "the name of this machine");
    read_nodes(top);
    config_.socket = top.text("socket", "the path of the socket", "/run/lockd/lockd.sock");
    if (!config_.socket.empty() && config_.socket.front() != '/') {
      const auto folder = std::filesystem::path(config_.source).parent_path();
      config_.socket = std::filesystem::absolute(folder / config_.socket).lexically_normal();
    }
    top.check_socket(config_.socket);
    config_.socket_mode = read_socket_mode(top);
    read_state_dir(top);
    config_.identity.certificate = top.text("certificate", "this machine's certificate, in PEM");
    config_.identity.key = top.text("key", "the certificate's private key, in PEM");
    config_.identity.authority = top.text("authority", "the authority's certificate, in PEM");
    const toml::table* log = top.table("log");
    TableReader of_log(log, "log", log == nullptr ? root_.source().begin : log->source().begin,
                       complaints_, settings_);
    config_.log_level = read_log_level(of_log);
    config_.log_format = read_log_format(of_log);
    std::map<std::string, std::string> all;
    for (const TableReader* table : {&top, &of_log}) {
      for (const std::string& key : table->known()) all.try_emplace(key, table->name());
    }
    top.finish(all);
    of_log.finish(all);
    if (!complaints_.any()) check_identity(top);
    if (complaints_.any()) return base::error(complaints_.text());
    const auto instance = instance_from_environment();
    if (!instance) return base::error(instance.error());
    config_.instance = *instance;
    return std::move(config_);
  }

 private:
  void read_state_dir(TableReader& top) {
    const bool is_system = config_.source == kDefaultAgentConfig;
    const std::string folder =
        top.text("state_dir", "the path of a directory that the agent can write to",
                 is_system ? "/var/lib/lockd-agent" : ".");
    const auto beside = std::filesystem::absolute(config_.source).parent_path();
    config_.state_file =
        (beside / folder / ("agent-" + config_.name + ".state")).lexically_normal();
  }

  void read_nodes(TableReader& top) {
    const std::string what =
        "a list of nodes such as [\"192.0.2.1:5600\", \"node2.example:5600\"], each with the TCP "
        "port of its [agents] listen";
    const toml::array* list = top.array("nodes", what);
    if (list == nullptr) return;
    for (const toml::node& entry : *list) {
      const auto text = entry.value_exact<std::string>();
      if (text && base::parse_address(*text)) {
        config_.nodes.push_back(*text);
      } else {
        complaints_.add(entry.source().begin,
                        "nodes contains " +
                            (text ? "\"" + shown(*text) + "\"" : "a value that is not a string") +
                            "; it must be " + what);
      }
    }
    if (list->empty() || list->size() > kNodesMax) top.wrong("nodes", "must have 1 to 64 entries");
  }

  void check_identity(TableReader& top) {
    const auto identity = TlsIdentity::create(config_.identity, Role::agent);
    if (!identity)
      return top.wrong("certificate", "cannot be used: " + identity.error() + "; " + kAgain);
    const Subject& subject = (*identity)->subject();
    if (subject.role != Role::agent)
      top.wrong("certificate", "belongs to a node, not to an agent; " + kAgain);
    if (subject.name != config_.name) {
      top.wrong("name", "is \"" + shown(config_.name) + "\", but the certificate was issued to \"" +
                            subject.name + "\"; " + kAgain);
    }
  }

  const toml::table& root_;
  Complaints complaints_;
  std::vector<Setting> settings_;
  AgentConfig config_;
};

}  // namespace

base::Result<AgentConfig, std::string> load_agent_config(const std::string& path) {
  std::error_code code;
  if (!std::filesystem::exists(path, code)) {
    return base::error(path +
                       ": is missing; run \"lockctl setup agent NAME\" on a member of the cluster, "
                       "and copy the file that it writes to this path");
  }
  const auto text = read_private_file(path);
  if (!text) return base::error(text.error());
  try {
    return AgentConfigReader(toml::parse(*text, path), path).read();
  } catch (const toml::parse_error& error) {
    return base::error(Complaints(path).at(error.source().begin,
                                           "is not valid TOML: " + shown(error.description())));
  }
}

base::Result<std::shared_ptr<const TlsIdentity>, std::string> renewed_identity(
    Identity identity, const Subject& current, const std::string& certificate, std::int64_t now) {
  identity.certificate = certificate;
  auto renewed = TlsIdentity::create(identity, Role::agent);
  if (!renewed) return renewed;
  const Subject& subject = (*renewed)->subject();
  if (subject.role != Role::agent || subject.name != current.name ||
      subject.serial != current.serial)
    return base::error(std::string("it is not a renewal of the current certificate"));
  if (subject.expires <= current.expires)
    return base::error(std::string("it does not expire later than the current certificate"));
  if (subject.begins > now)
    return base::error(
        std::string("it is not valid yet; compare the clocks of the agent and the node"));
  return renewed;
}

AgentStart start_of(const AgentConfig& config) {
  const auto configured = TlsIdentity::create(config.identity, Role::agent);
  CHECK(configured.has_value());  // The configuration was checked.
  const Subject& subject = (*configured)->subject();
  AgentState state = load_agent_state(config.state_file, subject.serial);
  if (state.certificate.empty()) return {std::move(state), *configured};
  // The clock may be behind at boot, and must not cost the agent its certificate.
  const auto renewed = renewed_identity(config.identity, subject, state.certificate,
                                        std::numeric_limits<std::int64_t>::max());
  return {std::move(state), renewed.value_or(*configured)};
}

std::string advice_on_end(const Subject& subject, std::int64_t now) {
  const std::int64_t left = subject.expires - now;
  // Until the renewal is overdue, the agent needs no help.
  if (left > std::min(kEndsSoon, (subject.expires - subject.begins) / 4)) return "";
  const std::string days = std::to_string(std::max<std::int64_t>(left, 0) / kDay);
  const std::string when = left <= 0 ? "has expired" : "expires in " + days + " days";
  return "the certificate " + when + "; run \"lockctl setup agent " + subject.name +
         "\" on a member of the cluster again, and copy the file here";
}

}  // namespace lockd
