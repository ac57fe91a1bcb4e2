#include "tools/lockctl/setup/agent.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <optional>
#include <sstream>
#include <utility>

#include "base/bytes.h"
#include "lockd/shell/tls/authority.h"
#include "tools/lockctl/common/machine.h"
#include "tools/lockctl/setup/cluster_file.h"
#include "tools/lockctl/setup/local_node.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {
namespace {

namespace fs = std::filesystem;

using Done = base::Result<void, Failure>;

constexpr const char* kAuthorityFile = "agents.pem";
constexpr const char* kService = "ringlock-agent.service";

std::int64_t seconds_now() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::seconds>(since).count();
}

std::string date_of(std::int64_t seconds) {
  const std::time_t time = seconds;
  std::tm parts{};
  gmtime_r(&time, &parts);
  std::array<char, 32> text{};
  return {text.data(), std::strftime(text.data(), text.size(), "%Y-%m-%d", &parts)};
}

bool is_local(const std::string& address) {
  return address.starts_with("127.0.0.1:");
}

std::string folder_of(const AgentSetupOptions& options) {
  return options.folder.empty() ? kSystemFolder : options.folder;
}

base::Result<std::string, Failure> read_secret(const std::string& path) {
  auto text = read_file(path);
  if (!text) return refuse(kPermission, text.error() + "; run this as root");
  return std::move(*text);
}

// Like replace_file(), but it first removes the draft that an interrupted command has left behind.
int replace_after_interruption(const std::string& path, base::Bytes content, mode_t mode,
                               const std::optional<Account>& owner) {
  unlink((path + ".new").c_str());
  return replace_file(path, content, mode, owner);
}

// ---- On a member ----

// What a member does: it has the authority, listens for agents, and signs for one of them.
class Member {
 public:
  explicit Member(const AgentSetupOptions& options)
      : options_(options), folder_(folder_of(options)), config_(folder_ + "/lockd.toml") {}

  // A new certificate, and the file with it.
  base::Result<AgentReport, Failure> sign() {
    const std::string path = options_.file.empty() ? options_.name + ".agent.toml" : options_.file;
    if (!options_.force && file_exists(path))
      return refuse(
          kUsage,
          path + " already exists; use --force to replace it, or --file to choose another file");
    if (Done read = read_config(); !read) return base::error(read.error());
    const auto authority = find_authority();
    if (!authority) return base::error(authority.error());
    auto identity =
        authority->issue(lockd::Role::agent, options_.name, seconds_now(), options_.days);
    if (!identity) return refuse(kUsage, identity.error());
    const auto subject = lockd::subject_of(identity->certificate);
    report_.expires = subject ? subject->expires : 0;
    report_.name = options_.name;
    report_.file = path;
    const std::string listen = agents_.listen.empty() ? listen_for(nodes_) : agents_.listen;
    const auto nodes = options_.nodes.empty() ? links_to(nodes_, listen) : options_.nodes;
    const std::string file =
        new_agent_file({options_.name, nodes, std::move(identity->certificate),
                        std::move(identity->key), std::move(identity->authority)});
    const auto write = options_.force ? replace_after_interruption : write_new;
    if (const int failed = write(path, base::bytes_of(file), 0600, std::nullopt); failed != 0)
      return not_written(path, failed);
    report_.said.push_back("wrote " + path + " for the agent " + options_.name +
                           "; its certificate is valid until " + date_of(report_.expires));
    if (report_.new_authority) {
      if (Done written = write_authority(authority->pem()); !written) {
        unlink(path.c_str());
        return base::error(written.error());
      }
      report_.said.push_back("created " + authority_path() +
                             ", which signs the certificates of this cluster");
    }
    if (std::ranges::any_of(nodes, is_local)) {
      report_.said.push_back(
          "127.0.0.1 is in " + path +
          ", but other machines cannot reach that address. Specify addresses with --node");
    }
    listen_for_agents(listen);
    say_next(path);
    return report_;
  }

  // The authority that another member has made.
  base::Result<AgentReport, Failure> take(const std::string& pem) {
    if (Done read = read_config(); !read) return base::error(read.error());
    const std::string path = authority_path();
    const bool has_it = read_file(path).value_or("") == pem;
    if (!agents_.listen.empty() && has_it) {
      report_.file = path;
      report_.changed = false;
      report_.said.emplace_back("this node already has this certificate authority");
      return report_;
    }
    if (!options_.force && !has_it && file_exists(path)) {
      return refuse(kConfig, path +
                                 " already exists. --force replaces it, after which agents with "
                                 "certificates from the old authority are refused");
    }
    if (Done written = write_authority(pem); !written) return base::error(written.error());
    report_.file = path;
    report_.said.push_back("wrote " + path);
    listen_for_agents(agents_.listen.empty() ? listen_for(nodes_) : agents_.listen);
    report_.said.emplace_back("Next:");
    say_restart();
    report_.said.push_back("  delete " + options_.from + ": it contains a secret key");
    return report_;
  }

 private:
  Done read_config() {
    auto file = read_file(config_);
    if (!file) {
      return refuse(kConfig, file.error() +
                                 ". Run this on a member of the cluster. On the new machine, use "
                                 "--from FILE with the file that the member wrote");
    }
    const auto nodes = nodes_in(*file);
    if (!nodes) return refuse(kConfig, config_ + ": " + nodes.error());
    text_ = std::move(*file);
    nodes_ = current_nodes(folder_, *nodes);
    agents_ = agents_in(text_);
    if (const auto node = LocalNode::read(options_.folder); node && !node->authority_file.empty()) {
      agents_.listen = node->agents_listen;
      agents_.authority = node->authority_file;
    }
    return {};
  }

  std::string full_path(const std::string& path) const {
    return fs::path(folder_) / path;  // An absolute one stays as it is.
  }

  std::string authority_path() const {
    if (!agents_.authority.empty()) return full_path(agents_.authority);
    // A lockd that listens without being told where it is takes that of the system.
    return (agents_.listen.empty() ? folder_ : kSystemFolder) + std::string("/") + kAuthorityFile;
  }

  // Only lockd may read it, as the cluster's key.
  Done write_authority(const std::string& pem) {
    const std::string path = authority_path();
    const std::string key_file = full_path(agents_.key_file.empty() ? "key" : agents_.key_file);
    struct stat key {};
    if (stat(key_file.c_str(), &key) != 0) return not_written(path, errno);
    const int failed = replace_after_interruption(path, base::bytes_of(pem), 0600,
                                                  Account{{}, key.st_uid, key.st_gid});
    restart_ = true;  // lockd reads it when it starts.
    return failed == 0 ? Done() : not_written(path, failed);
  }

  // The one of the cluster, or a new one that is written later.
  base::Result<lockd::Authority, Failure> find_authority() {
    const std::string path = authority_path();
    report_.new_authority = !file_exists(path);
    if (report_.new_authority) {
      auto made = lockd::Authority::create(agents_.cluster);
      if (!made) return refuse(kConfig, made.error());
      return std::move(*made);
    }
    const auto pem = read_secret(path);
    if (!pem) return base::error(pem.error());
    auto there = lockd::Authority::read(*pem);
    if (!there) return refuse(kConfig, path + ": " + there.error());
    return std::move(*there);
  }

  // Adds [agents] to lockd's configuration, if it has none and lockd accepts it. Else somebody has
  // to.
  void listen_for_agents(const std::string& listen) {
    if (!agents_.listen.empty()) return;
    restart_ = true;
    const std::string authority = options_.folder.empty() ? "" : kAuthorityFile;
    const std::string entry = agents_entry(listen, agents_.authority.empty() ? authority : "");
    const std::string why_not =
        agents_.there ? "it already has an [agents] table" : add_to_config(entry);
    if (why_not.empty()) {
      report_.said.push_back("added [agents] to " + config_ + ": lockd will listen at " + listen);
      return;
    }
    report_.said.push_back(config_ + " was left unchanged: " + why_not);
    missing_ = entry;
  }

  // Answers why not; empty if it is done.
  std::string add_to_config(const std::string& entry) {
    struct stat status {};
    if (lstat(config_.c_str(), &status) != 0 || !S_ISREG(status.st_mode))
      return "it is a link to another file";
    const std::string text = text_ + (text_.ends_with('\n') ? "\n" : "\n\n") + entry;
    const std::string trial = config_ + ".agents";
    const mode_t mode = status.st_mode & 07777;
    const Account owner{{}, status.st_uid, status.st_gid};
    unlink(trial.c_str());
    if (const int failed = write_new(trial, base::bytes_of(text), mode, owner); failed != 0)
      return std::strerror(failed);
    const Ended checked = run_program({find_daemon("lockd"), "--check-config", trial}, {});
    unlink(trial.c_str());
    if (checked.exit_code != 0) return "lockd would refuse it with [agents] added. " + checked.said;
    const int failed = replace_after_interruption(config_, base::bytes_of(text), mode, owner);
    return failed == 0 ? "" : std::strerror(failed);
  }

  void say_restart() {
    if (!missing_.empty()) {
      report_.said.push_back("  add to " + config_ + ":");
      std::istringstream lines(missing_);
      for (std::string line; std::getline(lines, line);) report_.said.push_back("    " + line);
    }
    if (restart_) report_.said.emplace_back("  restart lockd: lockd-restart");
  }

  void say_next(const std::string& path) {
    std::vector<std::string>& said = report_.said;
    said.emplace_back("Next:");
    say_restart();
    if (report_.new_authority && nodes_.size() > 1) {
      said.push_back("  copy " + authority_path() +
                     " to the other members, and run this on each in turn:");
      said.emplace_back("    lockctl setup agent --from agents.pem");
    }
    said.push_back("  copy " + path + " to the agent's machine, and run there:");
    said.push_back("    lockctl setup agent --from " + fs::path(path).filename().string());
    said.push_back("  delete " + path + " here: it contains a secret key");
  }

  const AgentSetupOptions& options_;
  std::string folder_;
  std::string config_;
  std::string text_;
  std::vector<ClusterNode> nodes_;
  AgentsPart agents_;
  AgentReport report_;
  std::string missing_;  // What somebody has to write into the configuration.
  bool restart_ = false;
};

// ---- On the machine of the agent ----

class Agent {
 public:
  explicit Agent(const AgentSetupOptions& options)
      : options_(options), folder_(folder_of(options)), config_(folder_ + "/agent.toml") {}

  base::Result<AgentReport, Failure> install(const std::string& file) {
    const auto agent = agent_in(file);
    if (!agent) {
      return refuse(kConfig, options_.from + ": " + agent.error() +
                                 ". To create one, run \"lockctl setup agent NAME\" on a member");
    }
    const auto subject = lockd::subject_of(agent->certificate);
    if (!subject) return refuse(kConfig, options_.from + ": " + subject.error());
    if (subject->expires <= seconds_now()) {
      return refuse(kConfig, options_.from + ": its certificate expired on " +
                                 date_of(subject->expires) + ". Run \"lockctl setup agent " +
                                 agent->name + "\" on a member to issue a new one");
    }
    report_.name = agent->name;
    report_.file = config_;
    report_.expires = subject->expires;
    const bool system = options_.folder.empty();
    const Done written = write(system ? file : agent_file_with_socket(file, "lockd.sock"), *agent);
    if (!written) return base::error(written.error());
    report_.said.push_back("wrote " + config_ + " for the agent " + agent->name +
                           "; its certificate is valid until " + date_of(subject->expires));
    start();
    if (!options_.from.empty() || !report_.started) say_next();
    return report_;
  }

 private:
  Done write(const std::string& file, const AgentPart& agent) {
    renewed_ = file_exists(config_);
    if (renewed_ && !options_.force) return renew(agent);
    const bool system = options_.folder.empty();
    const auto owner = system && geteuid() == 0 ? find_account(kDaemonUser) : std::nullopt;
    std::error_code code;
    fs::create_directories(folder_, code);
    if (code) return not_written(folder_, code.value());
    const int failed = replace_after_interruption(config_, base::bytes_of(file), 0600, owner);
    return failed == 0 ? Done() : not_written(config_, failed);
  }

  // What people have changed in the file stays.
  Done renew(const AgentPart& agent) {
    const auto old = read_secret(config_);
    if (!old) return base::error(old.error());
    const auto before = agent_in(*old);
    if (!before || before->name != agent.name) {
      return refuse(kConfig, config_ + " already exists" +
                                 (before ? ": this machine is the agent " + before->name : "") +
                                 ". Use --force to replace it");
    }
    report_.changed = renewed_agent_file(*old, agent) != *old;
    struct stat status {};
    if (stat(config_.c_str(), &status) != 0) return not_written(config_, errno);
    const int failed = replace_after_interruption(
        config_, base::bytes_of(renewed_agent_file(*old, agent)), status.st_mode & 07777,
        Account{{}, status.st_uid, status.st_gid});
    return failed == 0 ? Done() : not_written(config_, failed);
  }

  void start() {
    const bool can = options_.folder.empty() && geteuid() == 0 && systemd_runs();
    if (options_.no_start || !can) return;
    Ended ended = run_program({"systemctl", "enable", "--now", kService}, std::nullopt);
    // It may run already, with the old certificate.
    if (ended.exit_code == 0 && renewed_)
      ended = run_program({"systemctl", "reload", kService}, std::nullopt);
    report_.started = ended.exit_code == 0;
    report_.said.push_back(report_.started
                               ? (renewed_ ? "reloaded " : "started ") + std::string(kService)
                               : std::string(kService) + " was not started: " + ended.said);
  }

  void say_next() {
    const bool system = options_.folder.empty();
    const std::string socket = system ? "" : "--socket " + folder_ + "/lockd.sock ";
    std::vector<std::string>& said = report_.said;
    said.emplace_back("Next:");
    if (!report_.started) {
      said.push_back("  start the agent: " +
                     (system && systemd_runs()
                          ? std::string("systemctl enable --now ringlock-agent")
                          : find_daemon("lockd-agent") + (system ? "" : " --config " + config_)));
      if (renewed_) said.emplace_back("  or, if it is running, send it SIGHUP to reload the file");
    }
    if (!renewed_) {
      said.push_back("  take the first lock: lockctl " + socket + "run hello -- echo it works");
      if (system) said.emplace_back("  let a user take locks: adduser USER lockd");
    }
    if (!options_.from.empty())
      said.push_back("  delete " + options_.from + ": it contains a secret key");
  }

  const AgentSetupOptions& options_;
  std::string folder_;
  std::string config_;
  AgentReport report_;
  bool renewed_ = false;  // There was a file.
};

}  // namespace

base::Result<AgentReport, Failure> set_up_agent(const AgentSetupOptions& options) {
  if (options.from.empty()) {
    if (!options.name.empty()) return Member(options).sign();
    return refuse(kUsage,
                  "specify the NAME of the new agent or, on the agent's machine, --from FILE");
  }
  const auto file = read_file(options.from);
  if (!file) return refuse(kUsage, file.error());
  const bool member = file_exists(folder_of(options) + "/lockd.toml");
  const auto authority = lockd::Authority::read(*file);
  if (authority && member) return Member(options).take(*file);
  if (authority) {
    return refuse(kUsage, options.from +
                              " is for members of the cluster. An agent gets a file of "
                              "its own: run \"lockctl setup agent NAME\" on a member");
  }
  if (member) {
    return refuse(
        kConfig,
        "this machine is a cluster node; its programs use lockd directly and need no agent");
  }
  return Agent(options).install(*file);
}

base::Result<AgentReport, Failure> install_agent(const AgentSetupOptions& options,
                                                 const AgentPart& agent) {
  return Agent(options).install(new_agent_file(agent));
}

std::string text_of(const AgentReport& report) {
  std::string text;
  for (const std::string& line : report.said) text += line + "\n";
  return text;
}

std::string json_of(const AgentReport& report) {
  nlohmann::ordered_json json = {{"file", report.file}};
  if (!report.name.empty()) {
    json["agent"] = report.name;
    json["expires"] = report.expires;
  }
  json["new_authority"] = report.new_authority;
  json["started"] = report.started;
  json["changed"] = report.changed;
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace tools::lockctl
