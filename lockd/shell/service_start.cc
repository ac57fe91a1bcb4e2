// Builds the parts of a Service from the configuration.
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <fstream>
#include <utility>

#include "base/check.h"
#include "base/hash.h"
#include "base/os/clocks.h"
#include "base/os/shared_memory.h"
#include "base/os/wall_clock.h"
#include "evs/net/close.h"
#include "evs/net/entropy.h"
#include "lockd/members/member_change.h"
#include "lockd/paths/sizes.h"
#include "lockd/shell/admin/format_hold.h"
#include "lockd/shell/admin/recovery.h"
#include "lockd/shell/cpu_quota.h"
#include "lockd/shell/disk/note_folder.h"
#include "lockd/shell/ring/ring_counters.h"
#include "lockd/shell/ring/ring_member.h"
#include "lockd/shell/service.h"
#include "lockd/shell/tls/authority.h"
#include "lockd/systemd/service_manager.h"

namespace lockd {

namespace {

// Unguessable, from the operating system.
Secret draw_secret() {
  Secret secret;
  for (std::size_t at = 0; at < secret.bits.size(); at += sizeof(std::uint64_t)) {
    const std::uint64_t drawn = evs::net::draw_u64();
    std::memcpy(secret.bits.data() + at, &drawn, sizeof drawn);
  }
  return secret;
}

// When the boot clock was at 0, in seconds of 1970, by the wall clock as it is now.
std::uint32_t booted_at() {
  uv_timeval64_t wall{};
  uv_gettimeofday(&wall);
  const auto since_boot =
      std::chrono::duration_cast<std::chrono::seconds>(base::read_clocks().boot);
  return static_cast<std::uint32_t>(wall.tv_sec - since_boot.count());
}

// The first 64 bits of the kernel's boot id. Without /proc it is 0, and a reboot then looks like a
// restart of the daemon, which frees fewer locks.
std::uint64_t read_boot_id() {
  std::string text;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> text;
  std::erase(text, '-');
  return std::strtoull(text.substr(0, 16).c_str(), nullptr, 16);
}

// Early in a first boot, systemd writes a word instead of the 32 digits.
std::uint64_t read_machine_id() {
  std::string text;
  std::ifstream("/etc/machine-id") >> text;
  return text.size() == 32 ? base::hash_bytes(0, base::bytes_of(text)) | 1 : 0;
}

// A user who has all descriptors would shut out the others.
void bound_connections(SessionsConfig& sessions, const Log& log) {
  constexpr std::size_t kOtherFiles = 128;  // Also of root's connections beyond the limit.
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0 ||
      limit.rlim_cur >= sessions.connections_max + kOtherFiles)
    return;
  const std::size_t files = limit.rlim_cur;
  sessions.connections_max = files > 2 * kOtherFiles ? files - kOtherFiles : files / 2;
  sessions.connections_per_user_max =
      std::min(sessions.connections_per_user_max, sessions.connections_max / 4 * 3);
  log.warning("fewer clients than configured can connect",
              {{"connections", sessions.connections_max},
               {"cause", "this process may open only " + std::to_string(files) + " files"},
               {"advice", "raise its limit: LimitNOFILE in a systemd unit, or ulimit -Hn"}});
}

std::string host_name() {
  std::array<char, kMemberNameBytesMax + 1> name{};
  return gethostname(name.data(), name.size() - 1) == 0 ? name.data() : "";
}

std::string cluster_text(const ClusterId& id) {
  static const char digits[] = "0123456789abcdef";
  std::string text;
  for (const std::uint8_t byte : id) {
    text += digits[byte >> 4];
    text += digits[byte & 15];
  }
  return text;
}

}  // namespace

base::Result<std::unique_ptr<Service>, std::string> Service::start(uv_loop_t& loop,
                                                                   const Config& config,
                                                                   const evs::net::Keyring& keys,
                                                                   RecordStore& record, Log& log,
                                                                   EvsTrace* trace) {
  std::unique_ptr<Service> service(new Service(loop, record, log, trace));
  if (auto opened = service->open(config, keys); !opened) return base::error(opened.error());
  return service;
}

Service::Service(uv_loop_t& loop, RecordStore& record, Log& log, EvsTrace* trace)
    : loop_(loop),
      record_(record),
      log_(log),
      trace_(trace),
      refusals_(log),
      prepare_(new uv_prepare_t),
      timer_(new uv_timer_t) {
  CHECK(uv_prepare_init(&loop_, prepare_) == 0);
  CHECK(uv_timer_init(&loop_, timer_) == 0);
  prepare_->data = this;
  timer_->data = this;
}

Service::~Service() {
  evs::net::close_and_delete(prepare_);
  evs::net::close_and_delete(timer_);
}

base::Result<void, std::string> Service::join(const Config& config, evs::net::Keyring keys) {
  cluster_ = cluster_of(config);
  addresses_.emplace(loop_, log_, config.self, AddressBook(addresses_in(config)));
  auto member =
      create_ring_member(loop_, config, std::move(keys), record_.record().set, *addresses_, *this);
  if (!member) return base::error(member.error());
  member_ = std::move(*member);
  return {};
}

WebServerConfig Service::web_server_config() {
  web_user_.emplace(loop_, config_.web_user);
  const auto own_names = [this] {
    std::vector<base::HostName> names;
    for (const std::string& text : addresses_->book().of(config_.self)) {
      if (const auto address = base::parse_address(text)) names.push_back({address->host});
    }
    if (members_ != nullptr) names.push_back({name_of(*members_, config_.self)});
    return names;
  };
  const auto certify = [](const base::ApiAuthority& authority,
                          const std::vector<base::HostName>& names, const std::string& key) {
    return certify_server(authority, names, key, std::time(nullptr));
  };
  return {[this] { return web_user_->id(); }, own_names, certify};
}

base::Result<void, std::string> Service::open(const Config& config, evs::net::Keyring keys) {
  config_ = config;
  keys_ = keys;
  administration_.emplace(loop_, static_cast<Administration::Node&>(*this), log_);
  members_file_.emplace(loop_, config, log_);
  // Polling would use up the quota, and the kernel would then stop the daemon for a whole period.
  may_poll_ = config.busy_polling && !has_cpu_quota();
  if (config.busy_polling && !may_poll_) log_.info("busy polling is off because of a CPU quota");
  if (auto joined = join(config, std::move(keys)); !joined) return joined;
  ring_log_.emplace(config.state_dir, member_->node().self(), member_->node().config().nodes,
                    member_->node().recorder(), log_);
  if (trace_ != nullptr) trace_->begin(member_->node().self());

  DaemonConfig settings = DaemonConfig::from(config.replica());
  settings.replica.booted_at = settings.watchers.booted_at = booted_at();
  const auto clock_set = [start = settings.replica.booted_at] {
    const auto set = static_cast<std::int32_t>(booted_at() - start);
    return std::abs(set) < 2 ? 0 : set;  // Both were rounded.
  };
  settings.queries.clock_set = settings.watchers.clock_set = clock_set;
  settings.sessions.uid = settings.members.uid = geteuid();
  settings.sessions.web = web_server_config();
  settings.members.wrong_address = [this](base::NodeId node, const std::string& address,
                                          std::size_t link) {
    return wrong_address(node, address, link);
  };
  settings.members.broken_link = [this](base::NodeId node) { return member_->broken_link(node); };
  settings.members.addresses_of = [this](base::NodeId node) { return addresses_->book().of(node); };
  settings.members.forward = std::bind_front(&Tunnels::answer, &administration_->tunnels());
  if (record_.record().last_active.number == 0) {
    const auto inherited = inherited_record(config);
    if (!inherited) return base::error(inherited.error());
    settings.replica.inherited = inherited->set;
    settings.replica.inherited_drift_ppm = inherited->drift_max_ppm;
  }
  settings.replica.boot_id = read_boot_id();
  settings.replica.machine_id = read_machine_id();
  const Host host{machine_of(settings.replica, record_.record()), settings.replica.boot_id};
  const auto pass_note = [this](ConnectionId id, liblock::Descriptor note) {
    clients_->pass_descriptor(id, std::move(note));
  };
  settings.sessions.notes = std::make_shared<NoteFolder>(config, host, log_, pass_note);
  settings.sessions.copy_notes =
      std::make_shared<NoteFolder>(config, host, log_, pass_note, "copies");
  settings.replica.program = RINGLOCK_VERSION;
  settings.replica.founding_unconfirmed = record_.is_founding_unconfirmed();
  settings.replica.new_uuid = record_.has_new_uuid();
  settings.replica.name = config.own().name.empty() ? host_name() : config.own().name;
  settings.sessions.corosync = config.corosync_info();
  settings.sessions.connections_max = config.connections_max;
  settings.sessions.agent_connections_max = config.agent_clients_max;
  bound_connections(settings.sessions, log_);
  settings.sessions.unwritten_bytes_max = config.unwritten_bytes_max;
  settings.sessions.rights.wanted = config.keep_rights;
  settings.sessions.rights.never_in = config.no_rights_in;
  settings.sessions.rights.new_places = [this](ConnectionId id) {
    // None for who is behind an agent, on another machine.
    return liblock::protocol::places_in(clients_->share_memory(id, base::kSharedPageBytes));
  };
  settings.sessions.new_trays = [this](ConnectionId id) {
    return liblock::protocol::trays_in(
        clients_->share_memory(id, sizeof(liblock::protocol::Trays)));
  };
  settings.instances.ring_queue_bytes_max = member_->node().config().send_queue_bytes_max;
  settings.queries.cluster = config.cluster_name + " " + cluster_text(config.cluster);
  settings.queries.version = RINGLOCK_VERSION;
  settings.queries.address_of = [this](base::NodeId node) {
    const std::vector<std::string> addresses = addresses_->book().of(node);
    return addresses.empty() ? "" : addresses.front();
  };
  const bool has_machine_id = settings.replica.machine_id != 0;
  const bool has_tmpfs = settings.sessions.notes->is_in_memory();
  settings.queries.more_counters = [this, has_machine_id, has_tmpfs](auto& counters) {
    if (members_ != nullptr && !members_->settings.retaining.empty()) {
      counters.push_back({"notes_ignored", daemon_->clients().notes().count_ignored()});
      if (!has_machine_id) counters.push_back({"machine_id_missing", 1});
      if (!has_tmpfs) counters.push_back({"notes_on_disk", 1});
    }
    if (reload_failed_) counters.push_back({"reload_failed", 1});
    if (probe_->is_failing()) counters.push_back({"disk_probe_failing", 1});
    counters.push_back({"disk_probes_failed", probe_->failures()});
    if (hold_writer_.is_failing()) counters.push_back({"disk_holds_failing", 1});
    if (holds_format()) counters.push_back({"format_held", 1});
    if (members_ != nullptr && members_->settings.holds_format)
      counters.push_back({"format_held_by_cluster", 1});
    if (!saved_table_->is_enabled()) {
      counters.push_back({"saved_table_off", 1});
    } else if (members_ != nullptr) {
      counters.push_back({"saves_table", 1});
    }
    if (const Format format = daemon_->replica().known_format();
        format != 0 && format < kNewestFormat)
      counters.push_back({"outdated_format", format});
    if (const auto lease = distance_.needed())
      counters.push_back({"lease_needed_ms", static_cast<std::uint64_t>(lease->count())});
    if (const std::uint64_t malformed = administration_->tunnels().malformed(); malformed != 0)
      counters.push_back({"admin_messages_malformed", malformed});
    counters.push_back({"client_budget_exhausted", scheduler_.full_turns()});
    const auto longest_turn = std::chrono::ceil<std::chrono::microseconds>(turns_->longest());
    counters.push_back(
        {"longest_turn_microseconds", static_cast<std::uint64_t>(longest_turn.count())});
    if (agents_ != nullptr) agents_->add_counters(counters);
    add_counters(*member_, counters);
    counters.push_back({"record_writes_failed", writer_.failures()});
    counters.push_back({"hold_writes_failed", hold_writer_.failures()});
    const auto sync_time = std::chrono::ceil<std::chrono::microseconds>(probe_->sync_time());
    counters.push_back({"disk_sync_microseconds", static_cast<std::uint64_t>(sync_time.count())});
    add_narrow_paths(steward_->paths().states(base::read_clocks()), counters);
  };
  settings.queries.more_meters = [this](auto& meters) {
    meters.push_back(meter_of("record_write", writer_.times()));
  };
  settings.queries.ring.node = &member_->node();
  settings.queries.ring.waiting_datagrams = [this] { return member_->statistics().waiting; };
  settings.queries.ring.unplanned_changes = [this] { return steward_->unplanned_changes(); };
  settings.queries.ring.key_of = [this](base::NodeId node) -> std::uint16_t {
    if (node == member_->node().self().node) return base::value(member_->key_in_use());
    const auto key = member_->key_of(node);
    return key ? base::value(*key) : std::uint16_t{0};
  };
  daemon_ =
      std::make_unique<Daemon>(settings, member_->node().self(), record_.record(), draw_secret);
  daemon_->set_wall_clock(base::read_clocks(), base::read_wall_clock());
  // The daemon applies events for this long before it looks for the token again.
  constexpr base::Duration kEventSlice = std::chrono::milliseconds(1);
  backlog_.emplace(*daemon_, member_->node().config().token_timeout, kEventSlice,
                   [] { return base::read_clock(CLOCK_MONOTONIC); });
  set_format_hold(has_format_hold(config.state_dir));

  const auto ancestry = read_ancestry(config);
  if (!ancestry)
    log_.warning("this node will not notice if the lost nodes return",
                 {{"cause", ancestry.error()}});
  relatives_.emplace(*member_, *daemon_, *addresses_, config.cluster,
                     ancestry.value_or(Ancestry()));

  steward_.emplace(*member_, *daemon_, *addresses_, RINGLOCK_VERSION, log_);
  passive_.emplace(member_->node().config());
  advice_.emplace(daemon_->replica(), settings.replica.nodes, log_);
  probe_.emplace(loop_, config.state_dir, log_, [this] { stop_loop_if_done(); });
  slow_disks_.emplace(daemon_->replica(), config.state_dir, settings.replica.disk_limit(), log_);

  auto clients =
      ClientServer::open(loop_, {config.socket, config.socket_mode, inherited_socket()}, *this);
  if (!clients) return base::error(clients.error());
  clients_ = std::move(*clients);

  if (!config.agents_listen.empty()) {
    if (auto admitted = admit_agents(config); !admitted) return admitted;
  }

  if (!config.dlm_tree.empty()) {
    tree_.emplace(config.dlm_tree, config.self);
    if (const auto begun = tree_->begin(config.cluster_name); !begun) {
      return base::error("cannot write to [compat] dlm_tree: " + begun.error());
    }
  }

  // systemd must not kill a paused daemon whose programs can still keep their locks.
  ServiceManager::from_environment().raise_watchdog_to(2 * config.lease);

  // Nothing can fail any more, so a start that fails leaves the file to the next attempt.
  hold_store_.emplace(config.state_dir).load(*daemon_, log_);
  saved_table_.emplace(config, log_);
  saved_table_->load(*daemon_);
  turns_.emplace(log_, base::read_clock(CLOCK_THREAD_CPUTIME_ID));

  uv_prepare_start(prepare_, [](uv_prepare_t* handle) {
    static_cast<Service*>(handle->data)->before_waiting();
  });
  return {};
}

}  // namespace lockd
