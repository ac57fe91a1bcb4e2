#include "tools/lockctl/setup/setup.h"

#include <fcntl.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <iterator>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <sstream>
#include <utility>

#include "base/os/durable_file.h"
#include "liblock/api/descriptor.h"
#include "liblock/reports/failure.h"
#include "lockd/admin/files.h"
#include "tools/lockctl/common/machine.h"
#include "tools/lockctl/setup/cluster_file.h"
#include "tools/lockctl/setup/keys.h"
#include "tools/lockctl/setup/local_node.h"

namespace tools::lockctl {
namespace {

namespace fs = std::filesystem;

constexpr const char* kStateFolder = "/var/lib/lockd";
constexpr const char* kAuthorityFile = "/agents.pem";  // As "lockctl setup agent" calls it.

using Wrote = base::Result<void, Failure>;

// ---- This machine's addresses ----

std::set<std::string> own_numbers() {
  std::set<std::string> numbers;
  ifaddrs* all = nullptr;
  if (getifaddrs(&all) != 0) return numbers;
  for (const ifaddrs* one = all; one != nullptr; one = one->ifa_next)
    numbers.insert(numeric_host(one->ifa_addr));
  freeifaddrs(all);
  numbers.erase("");
  return numbers;
}

bool is_own(const std::string& address, const std::set<std::string>& numbers) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host_of(address).c_str(), nullptr, &hints, &found) != 0) return false;
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> all(found, freeaddrinfo);
  for (const addrinfo* one = found; one != nullptr; one = one->ai_next) {
    const std::string number = numeric_host(one->ai_addr);
    // All of 127/8 is this machine.
    if (numbers.contains(number) || number.starts_with("127.")) return true;
  }
  return false;
}

// ---- What is to be written ----

// Empty if /proc is not there.
std::string draw_uuid() {
  std::string uuid;
  std::ifstream("/proc/sys/kernel/random/uuid") >> uuid;
  return uuid;
}

base::Result<NodePlan, Failure> plan_new_cluster(const SetupOptions& options) {
  NodePlan plan;
  std::vector<std::string> addresses = options.addresses;
  // Nobody else has to reach it. Its address is changed when another node comes.
  if (options.alone) addresses = {"127.0.0.1"};
  for (const std::string& address : addresses) {
    const auto id = static_cast<std::uint32_t>(plan.nodes.size() + 1);
    plan.nodes.push_back({id, {with_port(address)}});
  }
  if (options.id != 0) {
    if (options.id > plan.nodes.size()) {
      return refuse(kUsage, "--id " + std::to_string(options.id) + " is out of range for " +
                                std::to_string(plan.nodes.size()) + " addresses");
    }
    plan.self = options.id;
  } else {
    const auto self = find_self(plan.nodes);
    if (!self) return base::error(self.error());
    plan.self = *self;
  }
  const std::string uuid = draw_uuid();
  if (uuid.empty())
    return refuse(kInternal, "/proc/sys/kernel/random/uuid cannot be read; mount /proc");
  plan.file = new_cluster_file("lockctl setup", options.name, uuid, plan.nodes,
                               own_part(options, plan.self), kJobLease);
  plan.has_new_uuid = true;
  return plan;
}

base::Result<NodePlan, Failure> plan_by_file(const SetupOptions& options) {
  const auto file = read_file(options.config);
  if (!file) return refuse(kUsage, file.error());
  const auto nodes = nodes_in(*file);
  if (!nodes) return refuse(kConfig, options.config + ": " + nodes.error());
  NodePlan plan{*file, options.id, *nodes, std::nullopt, std::nullopt};
  if (plan.self == 0) {
    const auto self = find_self(*nodes);
    if (!self) return base::error(self.error());
    plan.self = *self;
  }
  plan.file = adopted_file(plan.file, own_part(options, plan.self));
  return plan;
}

base::Result<NodePlan, Failure> plan_like_another(const SetupOptions& options) {
  constexpr const char* kWhat = "; --from expects a copy of /etc/lockd";
  const auto file = read_file(options.from + "/lockd.toml");
  if (!file) return refuse(kUsage, file.error() + kWhat);
  const auto key = read_file(options.from + "/key");
  if (!key) return refuse(kUsage, key.error() + kWhat);
  auto nodes = nodes_in(*file);
  if (!nodes) return refuse(kConfig, options.from + "/lockd.toml: " + nodes.error());
  if (options.replace || !options.join.empty()) nodes = current_nodes(options.from, *nodes);
  // The node may have been added before it is set up.
  const auto listed = std::ranges::find_if(*nodes, [&](const ClusterNode& node) {
    return !options.join.empty() && std::ranges::count(node.addresses, with_port(options.join)) > 0;
  });
  const bool is_listed = listed != nodes->end() && (options.id == 0 || options.id == listed->id);
  NodePlan plan{with_nodes(*file, *nodes), options.id, *nodes, *key, std::nullopt};
  std::error_code ignored;
  if (const std::string path = options.from + kAuthorityFile; fs::exists(path, ignored)) {
    const auto authority = read_file(path);
    if (!authority) return refuse(kUsage, authority.error() + kWhat);
    plan.authority = *authority;
  }
  if (is_listed) {
    plan.self = listed->id;
  } else if (!options.join.empty()) {
    if (plan.self == 0) plan.self = std::ranges::max(*nodes, {}, &ClusterNode::id).id + 1;
    const ClusterNode own{plan.self, {with_port(options.join)}};
    plan.file += node_entry(own);
    plan.nodes.push_back(own);
  } else if (plan.self == 0) {
    const auto self = find_self(*nodes);
    if (!self) return base::error(self.error());
    plan.self = *self;
  }
  if (options.join.empty() && !options.replace && node_id_in(*file) == plan.self) {
    return refuse(
        kConfig,
        options.from + " has the files of node " + std::to_string(plan.self) +
            ", which is this machine. If it was a member and has lost its disk, use --replace. If "
            "the whole cluster is gone, set it up again: lockctl setup ADDRESS...");
  }
  plan.file = adopted_file(plan.file, own_part(options, plan.self));
  return plan;
}

// ---- Writing ----

// Removes what was written, in reverse order, unless the set-up has succeeded.
class Written {
 public:
  Written() = default;
  ~Written() {
    std::error_code ignored;
    for (const std::string& path : paths_) fs::remove(path, ignored);
    // Only if nothing else is in it.
    for (const std::string& folder : folders_) fs::remove(folder, ignored);
  }
  Written(const Written&) = delete;
  Written& operator=(const Written&) = delete;

  void add(std::string path) { paths_.insert(paths_.begin(), std::move(path)); }
  void add_folder(std::string path) { folders_.push_back(std::move(path)); }
  void keep() {
    paths_.clear();
    folders_.clear();
  }

 private:
  std::vector<std::string> paths_;
  std::vector<std::string> folders_;
};

Wrote write_once(const std::string& path, const std::string& text, mode_t mode, Written& written) {
  if (const int failed = write_new(path, base::bytes_of(text), mode); failed != 0)
    return not_written(path, failed);
  written.add(path);
  return {};
}

// One run of the verb.
class Setup {
 public:
  explicit Setup(const SetupOptions& options)
      : options_(options),
        folder_(options.folder.empty() ? kSystemFolder : options.folder),
        config_(folder_ + "/lockd.toml"),
        unfinished_(folder_ + kUnfinishedConfig),
        account_(options.folder.empty() && geteuid() == 0 ? find_account(kDaemonUser)
                                                          : std::nullopt),
        lockd_(find_daemon("lockd")) {}

  base::Result<SetupReport, Failure> run() {
    if (file_exists(config_)) return repeat();
    const auto plan = make_plan();
    if (!plan) return base::error(plan.error());
    if (const Wrote written = write(*plan); !written) return base::error(written.error());
    return finish(*plan);
  }

  base::Result<SetupReport, Failure> install(const NodePlan& plan) {
    if (const Wrote written = write(plan); !written) return base::error(written.error());
    return report_;
  }

  SetupReport start_or_advise(SetupReport so_far) {
    report_ = std::move(so_far);
    start();
    if (!report_.started) report_.said.push_back("Start the daemon with: " + start_command());
    return report_;
  }

 private:
  base::Result<NodePlan, Failure> make_plan() const {
    return !options_.from.empty()     ? plan_like_another(options_)
           : !options_.config.empty() ? plan_by_file(options_)
                                      : plan_new_cluster(options_);
  }

  SetupReport finish(const NodePlan& plan) {
    if (options_.invite) return start_or_advise(report_);
    start();
    say_next(plan);
    return report_;
  }

  // The same command changes nothing, except that it starts a node that has yet to join. A
  // different one corrects the founders, as long as there is no cluster.
  base::Result<SetupReport, Failure> repeat() {
    const auto node = LocalNode::read(options_.folder);
    if (node && is_correction(*node)) {
      const auto plan = make_plan();
      if (!plan) return base::error(plan.error());
      if (const Wrote done = correct(*node, *plan); !done) return base::error(done.error());
      return finish(*plan);
    }
    if (!node || !is_as_asked(*node)) {
      return refuse(kConfig,
                    config_ +
                        " exists: this machine is already set up with different settings. See "
                        "\"lockctl status\"; \"lockctl join --force\" replaces this node");
    }
    report_ = {config_, node->own.id, false, {"this machine is already set up"}};
    if (!node->is_running() && node->is_new()) start_or_advise(report_);
    report_.changed = report_.started;
    return report_;
  }

  // Only the node that generated the uuid can change the list, and the others copy it. A cluster
  // with the old list would have needed that node, so none exists [safety rule 27].
  bool is_correction(const LocalNode& node) const {
    if (joins() || !options_.config.empty() || !file_exists(node.own.state_dir + "/record") ||
        !node.is_new())
      return false;
    if (options_.from.empty())
      return file_exists(node.own.state_dir + "/record.new-uuid") && !is_as_asked(node);
    const auto plan = make_plan();
    if (!plan) return false;
    const ClusterIdentity cluster = identity_in(plan->file);
    return cluster.uuid == node.cluster.uuid &&
           (plan->self != node.own.id ||
            with_founders(node.text, cluster.name, plan->nodes) != node.text);
  }

  // A record belongs to one node id, so a machine with another id starts again.
  Wrote correct(const LocalNode& node, const NodePlan& plan) {
    const bool keeps_id = plan.self == node.own.id;
    const std::string draft = node.config + ".draft";
    Written written;
    written.add(draft);
    Wrote done = node.write_checked(
        draft,
        keeps_id ? with_founders(node.text, identity_in(plan.file).name, plan.nodes) : plan.file);
    if (done) done = node.stop_while_new();
    if (done) done = node.write_like_config(config_ + ".old", node.text);
    if (!done) return done;
    report_ = {
        config_, plan.self, false, {"corrected " + config_ + ", because no cluster exists yet"}};
    report_.corrected = true;
    if (options_.from.empty()) {
      report_.said.emplace_back(
          keeps_id
              ? "Machines that are already set up must join again."
              : "Machines that are already set up must join again, with \"lockctl join --force\".");
    }
    if (keeps_id) return check(draft).and_then([&] { return node.adopt(draft); });
    if (rename(config_.c_str(), unfinished_.c_str()) != 0) return not_written(config_, errno);
    return write(plan);
  }

  Wrote check(const std::string& draft) const {
    const Ended checked = run_program({lockd_, "--check-config", draft}, account_);
    if (checked.exit_code != 0) return refuse(checked.exit_code, with_name(checked.said, draft));
    return {};
  }

  bool is_as_asked(const LocalNode& node) const {
    if (options_.id != 0 && options_.id != node.own.id) return false;
    // Whoever asks for a new record must not be told that there is one.
    if (options_.replace || !file_exists(node.own.state_dir + "/record")) return false;
    if (!options_.from.empty() || !options_.config.empty()) {
      const auto other =
          read_file(options_.from.empty() ? options_.config : options_.from + "/lockd.toml");
      return other && nodes_in(*other) && identity_in(*other).uuid == node.cluster.uuid;
    }
    const auto is_listed = [](const std::string& address, const ClusterNode& listed) {
      return listed.addresses == std::vector{with_port(address)};
    };
    const auto addresses =
        options_.alone ? std::vector<std::string>{"127.0.0.1"} : options_.addresses;
    const std::vector<ClusterNode> nodes = *nodes_in(node.text);
    return node.cluster.name == options_.name &&
           std::equal(addresses.begin(), addresses.end(), nodes.begin(), nodes.end(), is_listed);
  }

  // A record beside an unfinished configuration was created with it, and has promised nothing.
  void discard_unfinished(const NodePlan& plan) const {
    const auto text = read_file(unfinished_);
    if (text && nodes_in(*text)) {
      const std::string state_dir = fs::path(folder_) / own_part_in(*text).state_dir;
      if (has_seen_members(state_dir)) return;
      for (const char* name :
           {"/record", lockd::kRecordFile, lockd::kStoredAuthorityFile, lockd::kStoredListenFile})
        unlink((state_dir + name).c_str());
      const std::string key = folder_ + "/key";
      if (plan.key || read_file(key) == std::string()) unlink(key.c_str());
      if (plan.authority) unlink((folder_ + kAuthorityFile).c_str());
    }
    unlink(unfinished_.c_str());
  }

  // The configuration is written first and gets its name last. Until then it marks the other files
  // as unfinished.
  Wrote write(const NodePlan& plan) {
    report_.config = config_;
    report_.node = plan.self;
    const std::string record = fs::path(folder_) / own_part_in(plan.file).state_dir;
    if (Wrote made = make_folder(folder_, 0755, std::nullopt); !made) return made;
    const liblock::Descriptor lock(open(folder_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if ((flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) ||
        (file_exists(config_) && !plan.replaces_config))
      return refuse(kConfig,
                    "another command is setting up this machine; wait until it has finished");
    discard_unfinished(plan);
    if (file_exists(record + "/record")) {
      return refuse(
          kCannotCreate,
          "the voting record " + record +
              "/record already exists; if the node that it belongs to is gone for good, delete " +
              record + "/record*");
    }
    Written written;
    if (Wrote made = write_once(unfinished_, plan.file, 0644, written); !made) return made;
    base::sync_folder_of(unfinished_);
    if (Wrote made = write_key_file(plan, written); !made) return made;
    if (Wrote made = write_authority(plan, written); !made) return made;
    if (options_.folder.empty()) {
      if (Wrote made = make_folder(record, 0700, account_); !made) return made;
      // A new disk may be mounted there.
      if (Wrote made = give_to_daemon(record); !made) return made;
      // systemd makes it anew at each start.
      if (Wrote made = make_folder("/run/lockd", 0755, account_); !made) return made;
    }
    std::vector<std::string> words = {lockd_, "init", "--config", unfinished_};
    if (joins()) words.emplace_back("--join");
    if (plan.has_new_uuid && !joins()) words.emplace_back("--new-uuid");
    const Ended ended = run_program(words, account_);
    if (ended.exit_code == kNotFound)
      return refuse(kCannotCreate, "cannot find the program lockd; install it first");
    const std::string told = with_name(ended.said, unfinished_);
    if (ended.exit_code != 0) return refuse(ended.exit_code, told);
    written.add_folder(record);
    written.add(record + "/record.unconfirmed");
    written.add(record + "/record.new-uuid");
    written.add(record + lockd::kRecordFile);
    written.add(record + "/record");
    if (Wrote made = write_daemon_files(plan, record, written); !made) return made;
    if (Wrote checked = check(unfinished_); !checked) return checked;
    if (rename(unfinished_.c_str(), config_.c_str()) != 0) return not_written(config_, errno);
    written.keep();
    base::sync_folder_of(config_);
    report_.said.push_back("wrote " + config_ + " and " + folder_ + "/key");
    // What comes next is said below.
    report_.said.push_back(joins() ? "created a voting record in " + record : told);
    return {};
  }

  // The cluster is there already, and gives this node its vote.
  bool joins() const { return options_.replace || !options_.join.empty(); }

  // People know the file by the name that it gets.
  std::string with_name(std::string text, const std::string& fresh) const {
    for (std::size_t at = 0; (at = text.find(fresh, at)) != std::string::npos;)
      text.replace(at, fresh.size(), config_);
    return text;
  }

  Wrote write_key_file(const NodePlan& plan, Written& written) {
    const std::string path = folder_ + "/key";
    std::error_code ignored;
    if (plan.key) {
      if (Wrote made = write_once(path, *plan.key, 0600, written); !made) return made;
    } else if (!fs::exists(path, ignored)) {
      if (Wrote made = write_key(path); !made) return made;
      written.add(path);
    }
    return give_to_daemon(path);
  }

  Wrote write_authority(const NodePlan& plan, Written& written) {
    if (!plan.authority) return {};
    const std::string path = folder_ + kAuthorityFile;
    if (Wrote made = write_once(path, *plan.authority, 0600, written); !made) return made;
    return give_to_daemon(path);
  }

  // The daemon keeps these files current from now on.
  Wrote write_daemon_files(const NodePlan& plan, const std::string& state_dir, Written& written) {
    const auto write = [&](const std::string& path, const std::string& text, mode_t mode) {
      unlink((path + ".new").c_str());
      if (!file_exists(path)) written.add(path);
      const int failed = replace_file(path, base::bytes_of(text), mode, account_);
      return failed == 0 ? Wrote() : not_written(path, failed);
    };
    Wrote made = write(folder_ + lockd::kMembersFile, "", 0644);
    if (!made || plan.stored_authority.empty()) return made;
    made = write(state_dir + lockd::kStoredAuthorityFile, plan.stored_authority, 0600);
    return made ? write(state_dir + lockd::kStoredListenFile, plan.stored_listen, 0600) : made;
  }

  Wrote give_to_daemon(const std::string& path) const {
    if (account_ && chown(path.c_str(), account_->uid, account_->gid) != 0)
      return not_written(path, errno);
    return {};
  }

  void start() {
    const bool can = options_.folder.empty() && geteuid() == 0 && systemd_runs();
    if (options_.no_start || !can) return;
    const Ended ended =
        run_program({"systemctl", "enable", "--now", "lockd.service"}, std::nullopt);
    report_.started = ended.exit_code == 0;
    report_.said.push_back(report_.started ? "started lockd.service"
                                           : "lockd.service was not started: " + ended.said);
  }

  std::string start_command() const {
    if (options_.folder.empty() && systemd_runs()) return "systemctl enable --now lockd";
    const std::string as = account_ ? "setpriv --reuid lockd --regid lockd --init-groups " : "";
    return as + lockd_ + (options_.folder.empty() ? "" : " --config " + config_);
  }

  void say_next(const NodePlan& plan) {
    std::vector<std::string>& said = report_.said;
    said.emplace_back("Next:");
    if (!report_.started) said.push_back("  start the daemon: " + start_command());
    const std::string socket =
        options_.folder.empty() ? "" : "--socket " + folder_ + "/lockd.sock ";
    if (options_.from.empty() && plan.nodes.size() > 1) {
      said.emplace_back(
          "  run this command again with --invite to get tokens for the other machines;");
      said.push_back("  or copy " + folder_ + " to each other machine, and run there:");
      said.emplace_back("    lockctl setup --from DIR");
    }
    if (!options_.join.empty()) {
      said.push_back("  run on a member: lockctl members add " + std::to_string(plan.self) + " " +
                     with_port(options_.join));
    }
    if (options_.replace)
      said.push_back("  run on a member: lockctl members replace " + std::to_string(plan.self));
    said.push_back("  wait until locks are granted: lockctl " + socket + "ready --wait 5m");
    said.push_back("  take the first lock: lockctl " + socket + "run hello -- echo it works");
    if (account_) said.emplace_back("  let a user take locks: adduser USER lockd");
  }

  const SetupOptions& options_;
  std::string folder_;
  std::string config_;
  std::string unfinished_;
  std::optional<Account> account_;
  std::string lockd_;
  SetupReport report_;
};

// What was not said, if somebody is there to ask.
base::Result<SetupOptions, Failure> completed(SetupOptions options) {
  if (options.alone || !options.from.empty() || !options.config.empty() ||
      !options.addresses.empty()) {
    return options;
  }
  if (isatty(STDIN_FILENO) == 0 || isatty(STDERR_FILENO) == 0) {
    return refuse(kUsage,
                  "specify the addresses of the cluster's machines, or use --alone or --from DIR. "
                  "lockctl setup --help has examples");
  }
  std::cerr << "Enter the addresses of all machines in the cluster, including this one, separated "
               "by spaces.\n"
               "Leave the line empty for a single-node cluster: ";
  std::string line;
  if (!std::getline(std::cin, line)) return refuse(kUsage, "nothing was set up");
  std::istringstream words(line);
  options.addresses.assign(std::istream_iterator<std::string>(words), {});
  options.alone = options.addresses.empty();
  return options;
}

}  // namespace

std::string numeric_host(const sockaddr* address) {
  if (address == nullptr) return "";
  const bool ipv6 = address->sa_family == AF_INET6;
  if (!ipv6 && address->sa_family != AF_INET) return "";
  std::array<char, NI_MAXHOST> text{};
  const socklen_t size = ipv6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
  if (getnameinfo(address, size, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST) != 0)
    return "";
  return text.data();
}

OwnPart own_part(const SetupOptions& options, std::uint32_t id) {
  if (!options.folder.empty()) return {id, "key", "state", "lockd.sock"};
  return {id, "key", kStateFolder, kSystemSocket};
}

Wrote make_folder(const std::string& path, mode_t mode, const std::optional<Account>& owner) {
  std::error_code code;
  const bool fresh = fs::create_directories(path, code);
  if (code) return not_written(path, code.value());
  if (!fresh) return {};
  if (chmod(path.c_str(), mode) != 0 ||
      (owner && chown(path.c_str(), owner->uid, owner->gid) != 0)) {
    return not_written(path, errno);
  }
  return {};
}

std::unexpected<Failure> refuse(int exit_code, std::string message) {
  return base::error(Failure{exit_code, std::move(message)});
}

std::unexpected<Failure> not_written(const std::string& path, int reason) {
  const bool refused = reason == EACCES || reason == EPERM;
  return refuse(
      refused ? kPermission : kCannotCreate,
      path + " cannot be written: " + std::strerror(reason) +
          (refused ? "; run this as root, or use --folder with a directory of your own" : ""));
}

base::Result<std::uint32_t, Failure> find_self(const std::vector<ClusterNode>& nodes) {
  const std::set<std::string> numbers = own_numbers();
  std::vector<std::uint32_t> own;
  std::string all;
  for (const ClusterNode& node : nodes) {
    const auto mine = [&](const std::string& address) { return is_own(address, numbers); };
    if (std::ranges::any_of(node.addresses, mine)) own.push_back(node.id);
    for (const std::string& address : node.addresses) all += (all.empty() ? "" : ", ") + address;
  }
  if (own.size() == 1) return own.front();
  return refuse(kUsage, (own.empty() ? "none" : "more than one") + std::string(" of ") + all +
                            " is an address of this machine; specify which node it is with --id");
}

base::Result<SetupReport, Failure> set_up(const SetupOptions& options) {
  const auto complete = completed(options);
  if (!complete) return base::error(complete.error());
  return Setup(*complete).run();
}

base::Result<SetupReport, Failure> install_node(const SetupOptions& options, const NodePlan& plan) {
  return Setup(options).install(plan);
}

SetupReport start_node(const SetupOptions& options, SetupReport report) {
  return Setup(options).start_or_advise(std::move(report));
}

std::string text_of(const SetupReport& report) {
  std::string text;
  for (const std::string& line : report.said) text += line + "\n";
  return text;
}

std::string json_of(const SetupReport& report) {
  nlohmann::ordered_json json = {{"config", report.config},
                                 {"node", report.node},
                                 {"started", report.started},
                                 {"changed", report.changed}};
  for (const auto& [node, token] : report.tokens) json["tokens"][std::to_string(node)] = token;
  return json.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

}  // namespace tools::lockctl
