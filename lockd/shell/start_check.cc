#include "lockd/shell/start_check.h"

#include <sys/stat.h>
#include <sys/timex.h>
#include <unistd.h>
#include <uv.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "base/check.h"
#include "base/os/secret_file.h"
#include "evs/net/address.h"
#include "evs/net/psa_lock.h"
#include "evs/net/udp_socket.h"
#include "lockd/shell/admin/node_secrets.h"
#include "lockd/shell/agents/agent_listener.h"
#include "lockd/shell/client_server.h"
#include "lockd/shell/disk/disk_probe.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/disk/saved_table_file.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/ring/ring_addresses.h"
#include "lockd/shell/ring/ring_member.h"
#include "lockd/shell/tls/authority.h"

namespace lockd {

namespace {

class Nobody final : public evs::net::Member::Listener {
  void on_event(base::Instant, evs::Event&&) override {}
  void on_progress(base::Instant) override {}
};

// Binds what the ring member would, and sends nothing: the loop does not run.
std::string trouble_of_ring(const Config& config, const evs::net::Keyring& keys,
                            const MemberSetPtr& set) {
  uv_loop_t loop;
  CHECK(uv_loop_init(&loop) == 0);
  std::string trouble;
  {
    const Log log(STDERR_FILENO, LogLevel::error, config.log_format);
    Nobody nobody;
    RingAddresses addresses(loop, log, config.self, AddressBook(addresses_in(config)));
    const auto member = create_ring_member(loop, config, keys, set, addresses, nobody);
    if (!member) trouble = member.error();
  }
  uv_run(&loop, UV_RUN_DEFAULT);
  uv_loop_close(&loop);
  return trouble;
}

std::string advice_on_new_file(const std::string& state_dir, int error) {
  const std::string folder = "state directory " + state_dir;
  if (error == ENOSPC) return folder + ": no space is left on its disk; free some space";
  return folder + ": no file can be created in it: " + reason(error) +
         (error == EACCES ? "; make it writable for the user that runs lockd" : "; check its disk");
}

// Follows the steps of a start, without taking what the running daemon holds.
class RestartCheck {
 public:
  explicit RestartCheck(const Config& config) : config_(config), book_(addresses_in(config)) {}

  std::vector<StartObstacle> run() {
    if (const auto keys = load_keys(config_); !keys) add_for_secret(config_.key_file, keys.error());
    if (check_disk()) check_record();
    check_own_address();
    check_address_list();
    check_socket();
    if (std::string advice = advice_on_saved_table(config_); !advice.empty())
      add(std::move(advice));
    if (!config_.agents_listen.empty()) check_agents();
    if (!config_.dlm_tree.empty()) check_dlm_tree();
    return std::move(found_);
  }

 private:
  using Kind = StartObstacle::Kind;

  void add(std::string text) { found_.push_back({Kind::configuration, std::move(text)}); }

  void add_for_secret(const std::string& path, const std::string& text) {
    struct stat file {};
    const bool is_about_access =
        !base::accepts_mounted_secrets() && stat(path.c_str(), &file) == 0 &&
        S_ISREG(file.st_mode) &&
        (access(path.c_str(), R_OK) != 0 || (file.st_uid != geteuid() && file.st_uid != 0) ||
         !base::secret_mode_error(path, file.st_mode).empty());
    found_.push_back({is_about_access ? Kind::secret_access : Kind::secret_content, text, path});
  }

  // Returns false if the record would only show the same problem again.
  bool check_disk() {
    const int error = try_new_file(config_.state_dir);
    if (error == 0 || error == ENOENT) return true;
    found_.push_back({error == EACCES ? Kind::state_access : Kind::disk,
                      advice_on_new_file(config_.state_dir, error), config_.state_dir});
    return error == ENOSPC;
  }

  void check_record() {
    const auto examine = [this] {
      return RecordStore::examine(config_.state_dir, config_.cluster, config_.self,
                                  RecordFile::Lock::none);
    };
    // A record that the daemon is just writing can look outdated.
    auto store = examine();
    for (int tries = 0; tries < 3 && store && store->loss() != RecordStore::Loss::none; ++tries)
      store = examine();
    if (!store) {
      const std::string& text = store.error().text;
      const bool is_denied = text.find(reason(EACCES)) != std::string::npos;
      found_.push_back({is_denied ? Kind::state_access : Kind::record, text, config_.state_dir});
    } else if (store->loss() != RecordStore::Loss::none) {
      found_.push_back({Kind::vote, "the voting record in " + config_.state_dir +
                                        " has been damaged or replaced since lockd started"});
    } else if (store->record().set != nullptr) {
      book_.learn(*store->record().set);
    }
  }

  // Returns why this machine cannot listen there, or an empty string.
  static std::string why_not_local(const std::string& text) {
    const auto address = base::parse_address(text);
    const bool is_name = address && address->is_name();
    const auto number =
        is_name ? NameResolver::look_up(*address) : base::Result<std::string, std::string>(text);
    if (!number) return number.error();
    if (is_name && address->host != "localhost" &&
        (number->starts_with("127.") || number->starts_with("[::1]")))
      return "the name " + address->host + " resolves to a loopback address; correct /etc/hosts";
    const auto parsed = evs::net::Address::parse(*number);
    if (parsed && evs::net::UdpSocket::is_present(*parsed)) return "";
    return "address " + text +
           " does not belong to this machine; correct it, or bring the interface up";
  }

  // A start falls back on the address in the file, and one of two networks is enough.
  void check_own_address() {
    std::vector<std::string> own = book_.of(config_.self);
    own.push_back(book_.of_file(config_.self).front());
    if (!config_.bind.empty()) own = {config_.bind};
    std::string why;
    for (const std::string& address : own) {
      why = why_not_local(address);
      if (why.empty()) return;
    }
    add(why);
  }

  // A start does not wait for the names of other nodes, so only numbers can make it fail.
  void check_address_list() {
    std::vector<evs::net::Address> all;
    for (const NodeConfig& node : config_.nodes) {
      const bool is_bound = node.id == config_.self && !config_.bind.empty();
      const auto address =
          evs::net::Address::parse(is_bound ? config_.bind : book_.of(node.id).front());
      if (!address) continue;
      if (std::ranges::count(all, *address) != 0)
        return add("two nodes have the same address " + address->to_string() +
                   "; correct one of them");
      all.push_back(*address);
    }
    if (config_.multicast) {
      if (const auto group = evs::net::Address::parse(to_string(*config_.multicast)))
        all.push_back(*group);
    }
    if (std::ranges::any_of(
            all, [&](const auto& one) { return one.is_ipv6() != all.front().is_ipv6(); }))
      add("the addresses mix IPv4 and IPv6; use one address family");
  }

  void check_socket() {
    std::error_code ignored;
    if (std::filesystem::is_socket(config_.socket, ignored)) return;  // It is the daemon's own.
    if (const auto usable = ClientServer::check(config_.socket); !usable) add(usable.error());
  }

  void check_agents() {
    if (const std::string why = why_not_local(config_.agents_listen); !why.empty())
      add("[agents] listen: " + why);
    const std::string& path = config_.agents_authority;
    const auto pem = read_private_file(path);
    if (!pem) return add_for_secret(path, pem.error());
    const auto lock = evs::net::lock_psa();
    if (const auto authority = Authority::read(*pem); !authority)
      found_.push_back({Kind::secret_content, path + ": " + authority.error(), path});
  }

  // A start creates the directories that are missing.
  void check_dlm_tree() {
    std::error_code ignored;
    std::filesystem::path folder = std::filesystem::absolute(config_.dlm_tree, ignored);
    while (folder.has_relative_path() && !std::filesystem::exists(folder, ignored))
      folder = folder.parent_path();
    if (access((folder / ".").c_str(), W_OK) != 0) {
      const std::string cause = reason(errno);
      add("cannot write to [compat] dlm_tree: " + folder.string() + ": " + cause);
    }
  }

  const Config& config_;
  AddressBook book_;
  std::vector<StartObstacle> found_;
};

}  // namespace

std::string advice_on_state_folder(const std::string& state_dir) {
  const std::string user = std::to_string(geteuid());
  for (const std::string& path : {state_dir, record_path(state_dir)}) {
    struct stat status {};
    if (stat(path.c_str(), &status) != 0) continue;
    if (status.st_uid != geteuid() && status.st_uid != 0) {
      return path + " belongs to user " + std::to_string(status.st_uid) +
             ", who could alter this node's voting record; run \"chown " + user + " " + path + "\"";
    }
    if ((status.st_mode & 022) != 0) {
      return path +
             " can be written by other users, who could alter this node's voting record; run "
             "\"chmod go-w " +
             path + "\"";
    }
  }
  return "";
}

int clock_status() {
  timex clock{};  // Without modes it only reads.
  return adjtimex(&clock) < 0 ? 0 : clock.status;
}

std::string advice_on_clock(int status) {
  if ((status & STA_UNSYNC) == 0) return "";
  return "install chrony or another time synchronisation service: log timestamps may be wrong, and "
         "fencing tokens depend on the time after a recovery";
}

std::vector<StartObstacle> check_restart(const Config& config) {
  return RestartCheck(config).run();
}

StartCheck check_start(const Config& config) {
  StartCheck found;
  const auto record = RecordStore::examine(config.state_dir, config.cluster, config.self);
  if (!record && record.error().trouble == RecordFile::Trouble::in_use) {
    for (StartObstacle& obstacle : check_restart(config)) {
      auto& list = obstacle.kind == StartObstacle::Kind::vote ? found.warnings : found.errors;
      list.push_back(std::move(obstacle.text));
    }
    return found;
  }
  const auto keys = load_keys(config);
  if (!keys) found.errors.push_back(keys.error());
  if (!record) {
    found.errors.push_back(record.error().text);
  } else if (record->loss() != RecordStore::Loss::none) {
    found.warnings.push_back(record->advice());
  }
  if (const int error = try_new_file(config.state_dir); error != 0 && (record || error == ENOSPC))
    found.errors.push_back(advice_on_new_file(config.state_dir, error));
  if (std::string advice = advice_on_state_folder(config.state_dir); !advice.empty()) {
    found.warnings.push_back(std::move(advice));
  }
  const MemberSetPtr set = record ? record->record().set : nullptr;
  if (keys) {
    if (std::string trouble = trouble_of_ring(config, *keys, set); !trouble.empty())
      found.errors.push_back(std::move(trouble));
  }
  if (const auto listens = ClientServer::check(config.socket); !listens)
    found.errors.push_back(listens.error());
  if (std::string advice = advice_on_saved_table(config); !advice.empty())
    found.errors.push_back(std::move(advice));
  if (!config.agents_listen.empty()) {
    if (const auto listens = AgentListener::check(config); !listens)
      found.errors.push_back(listens.error());
  }
  return found;
}

}  // namespace lockd
