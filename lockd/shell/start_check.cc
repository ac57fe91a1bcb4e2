#include "lockd/shell/start_check.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <unistd.h>
#include <uv.h>

#include <utility>

#include "base/check.h"
#include "lockd/shell/admin/node_secrets.h"
#include "lockd/shell/agents/agent_listener.h"
#include "lockd/shell/client_server.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/ring/ring_addresses.h"
#include "lockd/shell/ring/ring_member.h"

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

// A start writes the record into a new file.
std::string advice_on_room(const std::string& state_dir) {
  constexpr std::uint64_t kNeeded = std::uint64_t{64} * 1024;
  struct statvfs disk {};
  if (statvfs(state_dir.c_str(), &disk) != 0 ||
      std::uint64_t{disk.f_bavail} * disk.f_frsize >= kNeeded)
    return "";
  return "state directory " + state_dir + ": no space is left on its disk; free some space";
}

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
         "leases are not safe with a clock that runs too fast or too slow";
}

StartCheck check_start(const Config& config) {
  StartCheck found;
  const auto keys = load_keys(config);
  if (!keys) found.errors.push_back(keys.error());
  const auto record = RecordStore::examine(config.state_dir, config.cluster, config.self);
  if (!record) {
    if (record.error().trouble == RecordFile::Trouble::in_use) return found;  // It runs.
    found.errors.push_back(record.error().text);
  } else if (record->loss() != RecordStore::Loss::none) {
    found.warnings.push_back(record->advice());
  }
  if (std::string advice = advice_on_room(config.state_dir); !advice.empty())
    found.errors.push_back(std::move(advice));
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
  if (!config.agents_listen.empty()) {
    if (const auto listens = AgentListener::check(config); !listens)
      found.errors.push_back(listens.error());
  }
  return found;
}

}  // namespace lockd
