#include "lockd/shell/service.h"

#include <poll.h>
#include <sched.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <utility>

#include "base/check.h"
#include "base/os/clocks.h"
#include "base/os/shared_memory.h"
#include "base/os/wall_clock.h"
#include "evs/net/close.h"
#include "evs/net/entropy.h"
#include "lockd/members/member_change.h"
#include "lockd/paths/sizes.h"
#include "lockd/shell/admin/format_hold.h"
#include "lockd/shell/admin/node_secrets.h"
#include "lockd/shell/admin/recovery.h"
#include "lockd/shell/cpu_quota.h"
#include "lockd/shell/log/event_log.h"
#include "lockd/shell/ring/ring_counters.h"
#include "lockd/shell/ring/ring_member.h"
#include "lockd/shell/service_manager.h"

namespace lockd {

namespace {

// Housekeeping runs in the first turn after this time, and does not wake the loop itself.
constexpr base::Duration kHousekeepingInterval = std::chrono::milliseconds(5);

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

base::Duration read_steady_clock() {
  return base::read_clock(CLOCK_MONOTONIC);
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
      writer_(loop, record, log,
              [this](std::uint64_t id, bool durable) { on_record(id, durable); }),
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
  settings.queries.more_counters = [this](auto& counters) {
    if (reload_failed_) counters.push_back({"reload_failed", 1});
    if (probe_->is_failing()) counters.push_back({"disk_probe_failing", 1});
    counters.push_back({"disk_probes_failed", probe_->failures()});
    if (holds_format()) counters.push_back({"format_held", 1});
    if (const Format format = daemon_->replica().known_format();
        format != 0 && format < kReleasedFormat)
      counters.push_back({"outdated_format", format});
    if (const auto lease = distance_.needed())
      counters.push_back({"lease_needed_ms", static_cast<std::uint64_t>(lease->count())});
    if (const std::uint64_t malformed = administration_->tunnels().malformed(); malformed != 0)
      counters.push_back({"admin_messages_malformed", malformed});
    counters.push_back({"client_budget_exhausted", scheduler_.full_turns()});
    if (agents_ != nullptr) agents_->add_counters(counters);
    add_counters(*member_, counters);
    counters.push_back({"record_writes_failed", writer_.failures()});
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

  uv_prepare_start(prepare_, [](uv_prepare_t* handle) {
    static_cast<Service*>(handle->data)->before_waiting();
  });
  return {};
}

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
  if (held == holds_format()) return;
  daemon_->set_format_hold(held);
  unsettled_ = true;
  log_.info(
      held ? "this node holds the cluster format" : "this node no longer holds the cluster format",
      {{"file", config_.state_dir + kFormatHoldFile}});
}

// ---- The ring ----

void Service::on_event(Instant now, evs::Event&& event) {
  if (ended_) return;
  has_output_ = true;
  if (trace_ != nullptr) trace_->told(event);
  if (auto* delivery = std::get_if<evs::Delivery>(&event);
      delivery != nullptr && !delivery->payload.empty() &&
      delivery->payload.back() == static_cast<std::byte>(PayloadKind::admin)) {
    delivery->payload.pop_back();
    return administration_->handle_delivery(now.boot, delivery->sender.node, delivery->payload);
  }
  daemon_->handle_event(now, std::move(event));
}

// The sender may wait for this very processor, where nodes share a machine. Its client needs the
// answer sooner than this node needs the command in its table.
void Service::on_acknowledged() {
  polling_.give_way(read_steady_clock, sched_yield);
}

void Service::on_progress(Instant now) {
  if (ended_) return;
  pump(now);
  if (trace_ != nullptr) trace_->flush();
}

void Service::on_notice(Instant now, base::NodeId from, base::Bytes text) {
  if (steward_ && !ended_) steward_->hear(now, from, text);
  if (relatives_ && !ended_) relatives_->hear(now, text, false);
  unsettled_ = true;
}

void Service::on_ancestor_notice(Instant now, base::Bytes text) {
  if (relatives_ && !ended_) relatives_->hear(now, text, true);
}

// ---- The clients. Their input is carried on once in a turn of the loop, so that many requests
// share a packet. ----

void Service::on_refusal(Instant now, evs::net::Refusal why, const std::string& from) {
  // A relative's ring datagrams never open, and the log has better advice for that case.
  if (why == evs::net::Refusal::forged && daemon_->replica().relatives().any_is_heard(now)) return;
  refusals_.tell(now, why, from);
}

void Service::on_connect(ConnectionId connection, const Peer& peer) {
  scheduler_.add(connection, peer);
  daemon_->handle_connect(base::read_clocks(), connection, peer);
  unsettled_ = true;
}

void Service::on_bytes(ConnectionId connection, base::Bytes bytes) {
  note_client_traffic();
  scheduler_.receive(connection, bytes);
  if (daemon_->reads_much(connection)) clients_->read_much(connection);
  polling_.count_client();
}

void Service::on_hang_up(ConnectionId connection, HangUp how) {
  scheduler_.hang_up(connection, how);
}

Instant Service::read_clocks() {
  return base::read_clocks();
}

std::size_t Service::serve_request(Instant now, ConnectionId connection, base::Bytes bytes) {
  unsettled_ = true;
  return daemon_->handle_request(now, connection, bytes);
}

void Service::serve_hang_up(Instant now, ConnectionId connection, HangUp how) {
  unsettled_ = true;
  daemon_->handle_hang_up(now, connection, how);
}

void Service::set_reading(ConnectionId connection, bool on) {
  if (AgentListener::owns(connection)) return agents_->set_reading(connection, on);
  clients_->set_reading(connection, on);
}

void Service::on_writable(ConnectionId connection) {
  daemon_->handle_writable(connection);
  has_output_ = true;
}

// A query must see the grants that other nodes have reported, so input waits until this node has
// delivered all that it acknowledged as a passive member.
void Service::note_client_traffic() {
  if (!passive_->on_traffic()) return;
  member_->set_passive(false);
  if (!member_->node().is_behind()) return;
  scheduler_.set_paused(true);
  clients_wait_until_ = base::read_clocks().boot + passive_->wait_max();
}

void Service::resume_clients() {
  const Instant now = base::read_clocks();
  if (member_->node().is_behind() && now.boot < *clients_wait_until_)
    return wake_by(now, *clients_wait_until_);
  clients_wait_until_.reset();
  scheduler_.set_paused(false);
}

// ---- The loop ----

// Runs last in each turn, before the loop waits. Most turns only pass a datagram on, and those must
// not touch the daemon: after a wake-up, each function that runs costs cache misses.
void Service::before_waiting() {
  if (ended_) return;
  if (clients_wait_until_) resume_clients();
  scheduler_.finish_turn();
  const Instant now = base::read_clocks();
  if (now.boot >= std::min(due_, housekeeping_at_)) keep_house(now);
  if (unsettled_ || has_output_) {
    serve(now);
    if (ended_) return;
  } else if (agents_ != nullptr) {
    flush();  // The links have output of their own.
  }
  wake_by(now, scheduler_.has_backlog() || daemon_->has_bulk_output() ? now.boot : due_);
  if (may_poll_) poll_for_input();
}

// Time-outs, and the observers that do not have to see every turn.
void Service::keep_house(Instant now) {
  housekeeping_at_ = now.boot + kHousekeepingInterval;
  has_output_ = true;
  watch_clocks(now);
  if (const auto due = daemon_->next_timeout(); due && *due <= now.boot) {
    daemon_->handle_timeout(now);
    unsettled_ = true;
  }
  member_->set_passive(
      passive_->review(now.boot, daemon_->may_be_passive() && !clients_wait_until_));
  relatives_->attend(now);
  advice_->attend(now);
  watch_disk(now);
  probation_log_.attend(now, member_->node());
  distance_.attend(now, member_->node(), config_.lease, config_.lease_margin);
  shed_memory(now);
}

// Carries out what the daemon's inputs have caused.
void Service::serve(Instant now) {
  if (unsettled_) pump(now);
  // A node that another one has ordered to end may be broken, so it does not wait for disks.
  if (is_waiting_to_stop() && (daemon_->may_stop(now) || daemon_->stop_order())) {
    begin_leaving(now);
    pump(now);
  }
  has_output_ = false;
  write_trace();
  write_tree();
  if (agents_ != nullptr) agents_->set_serves(daemon_->clients().may_tell(now));
  flush();
  // The links stay until the cached locks of their clients are in the table [safety rule 67].
  if (agents_ != nullptr && daemon_->has_dismissed_clients()) agents_->stop();
  if (daemon_->waits_for_readers()) pump(now);
  write_record();
  steward_->attend(now);
  follow_members();
  write_events();
  obey();
  if (daemon_->failure() || (stage_ == Stage::leaving && daemon_->may_leave(now))) return end();
  due_ =
      std::min(steward_->next_timeout(), daemon_->next_timeout().value_or(base::Duration::max()));
  if (daemon_->has_bulk_output()) has_output_ = true;
}

// The delay is rounded up. The loop has another clock, so before_waiting() checks the time again.
void Service::wake_by(Instant now, base::Duration due) {
  if (timer_at_ && now.boot < *timer_at_ && *timer_at_ <= due) return;
  timer_at_ = due;
  const auto left =
      std::chrono::ceil<std::chrono::milliseconds>(std::max(due, now.boot) - now.boot);
  uv_timer_start(
      timer_, [](uv_timer_t* timer) { static_cast<Service*>(timer->data)->timer_at_.reset(); },
      static_cast<std::uint64_t>(left.count()), 0);
}

void Service::follow_members() {
  MemberSetPtr members = daemon_->replica().member_set();
  if (members == members_ || !is_member_set(members)) return;
  if (members_ == nullptr || members_->id != members->id) {
    log_.info("members and rules in effect",
              {{"version", members->version}, {"change", members->change}});
  }
  members_ = std::move(members);
  members_file_->write(*members_, addresses_->book());
  if (agents_ != nullptr) agents_->set_members(*members_, addresses_->book());
}

// The loop's descriptor is readable when one of its sockets is.
void Service::poll_for_input() {
  if (uv_backend_timeout(&loop_) == 0) return;
  pollfd sockets{uv_backend_fd(&loop_), POLLIN, 0};
  polling_.poll(
      read_steady_clock, [&] { return ::poll(&sockets, 1, 0) != 0; }, sched_yield);
}

// Whoever waits for the signal hears of it, as if it came from outside.
void Service::obey() {
  if (stage_ != Stage::serving || obeyed_ || !daemon_->stop_order()) return;
  obeyed_ = true;
  log_.warning("shutdown requested", {{"by", *daemon_->stop_order()}});
  ::kill(::getpid(), SIGTERM);
}

void Service::watch_clocks(Instant now) {
  daemon_->set_wall_clock(now, base::read_wall_clock());
  const bool agreed = clock_watch_.agree();
  clock_watch_.observe(now, base::time_in_suspend());
  if (clock_watch_.agree() == agreed) return;
  daemon_->set_clocks_agree(!agreed);
  if (agreed) {
    log_.error("this machine's clocks differ in rate by more than 20%: locks are not renewed",
               {{"advice", "check CLOCK_BOOTTIME and CLOCK_MONOTONIC_RAW"}});
  } else {
    log_.info("this machine's clocks agree again: locks are renewed");
  }
}

// What an input has made possible: outcomes for clients, messages for the ring.
void Service::pump(Instant now) {
  unsettled_ = false;
  has_output_ = true;
  const evs::Node& node = member_->node();
  daemon_->handle_evidence(
      now, node.state() == evs::NodeState::operational ? &node.evidence() : nullptr);
  bool any = false;
  while (auto message = poll_multicast(node.send_room())) {
    if (trace_ != nullptr) trace_->gave(message->service, message->payload);
    const auto queued = member_->queue(message->service, std::move(message->payload));
    // It had room, and it leaves only when this is over.
    CHECK(queued.has_value());
    any = true;
  }
  if (any) member_->send_queued();
}

// The tunnels go first, because a busy group would leave them no room.
std::optional<Outgoing> Service::poll_multicast(std::size_t room) {
  auto message = room == 0 ? std::nullopt : administration_->tunnels().poll_multicast(room - 1);
  if (!message) return daemon_->poll_multicast(room);
  message->push_back(static_cast<std::byte>(PayloadKind::admin));
  return Outgoing{evs::Service::agreed, std::move(*message)};
}

void Service::shed_memory(Instant now) {
  if (!memory_.is_due(now.boot, [] { return base::read_clock(CLOCK_THREAD_CPUTIME_ID); })) return;
  daemon_->shed_memory();
  member_->shed_memory();
  clients_->shed_memory();
  IdleMemory::give_back();
}

void Service::flush() {
  const auto hand_over = [this](auto& server, const ClientOutput& output) {
    const std::size_t taken =
        output.bytes.empty() ? 0 : server.write(output.connection, output.bytes);
    if (output.close) {
      server.close(output.connection);
      scheduler_.remove(output.connection);
    } else {
      daemon_->handle_written(output.connection, taken);
    }
  };
  std::optional<base::Duration> deadline;
  const auto has_time = [&] {
    const base::Duration now = base::read_clocks().raw;
    if (!deadline) deadline = now + ClientScheduler::kTurnBudget;
    return now < *deadline;
  };
  // The other output goes first, so that it cannot use up this time.
  const auto next_output = [&] {
    auto output = daemon_->poll_output(false);
    while (!output && daemon_->has_bulk_output() && has_time()) {
      output = daemon_->poll_output();
      const bool may_wait = output && !output->close && AgentListener::owns(output->connection);
      if (may_wait && !agents_->may_write_bulk(output->connection)) output.reset();
    }
    return output;
  };
  while (const auto output = next_output()) {
    note_client_traffic();
    if (AgentListener::owns(output->connection)) {
      hand_over(*agents_, *output);
    } else {
      hand_over(*clients_, *output);
      if (clients_->has_stopped_reading(output->connection))
        daemon_->handle_broken_pipe(output->connection);
    }
  }
  if (agents_ != nullptr) agents_->flush();
}

void Service::write_events() {
  while (const auto event = daemon_->poll_event()) write(log_, *event);
  const std::uint64_t turned_away = clients_->turned_away();
  if (std::exchange(turned_away_told_, turned_away) != turned_away) {
    log_.repeated(LogLevel::warning, "cannot accept a client connection",
                  {{"cause", "out of file descriptors; raise the limit on open files"},
                   {"count", turned_away}});
  }
  const std::uint64_t without_memory = clients_->served_without_memory();
  if (std::exchange(without_memory_told_, without_memory) != without_memory) {
    log_.repeated(LogLevel::warning, "client served without shared memory, which is slower",
                  {{"cause", "the kernel refused to pass a file descriptor"},
                   {"advice",
                    "stop the program that keeps connections to lockd open without reading them, "
                    "or raise the limit on open files"},
                   {"count", without_memory}});
  }
}

void Service::write_record() {
  if (auto write = daemon_->poll_record_write()) writer_.write(std::move(*write));
}

void Service::on_record(std::uint64_t id, bool durable) {
  daemon_->handle_record_written(base::read_clocks(), id, durable);
  unsettled_ = true;
  stop_loop_if_done();
}

void Service::watch_disk(Instant now) {
  probe_->attend(now.boot, writer_.writing_for(now.boot));
  slow_disks_->attend(now, probe_->sync_time());
}

// Before clients are told what follows from it.
void Service::write_trace() {
  if (trace_ == nullptr) return;
  trace_->flush();
  if (const std::string failure = trace_->failure(); !failure.empty()) {
    log_.error("cannot write the ring trace; lockd continues without it", {{"cause", failure}});
  }
}

// Before clients are told that they are in a lockspace.
void Service::write_tree() {
  const State* table = daemon_->replica().table();
  if (!tree_ || table == nullptr) return;
  if (const auto written = tree_->publish(table->lockspaces()); !written) {
    log_.repeated(LogLevel::error, "cannot update the lockspaces in dlm_tree",
                  {{"cause", written.error()}});
  }
}

bool Service::grants_locks() const {
  return daemon_->clients().may_tell(base::read_clocks());
}

std::string Service::status() const {
  if (const auto slow = daemon_->replica().disks_delaying_stop();
      is_waiting_to_stop() && !slow.empty()) {
    return "shutdown is waiting for the slow disk of " + nodes_in_words(slow);
  }
  const ReplicaStatus status = daemon_->replica().status(base::read_clocks());
  const std::string votes = std::to_string(status.votes_present) + " votes present, " +
                            std::to_string(status.votes_needed) + " needed";
  if (status.phase == ReplicaPhase::active) return "locks are granted; " + votes;
  return "no locks are granted; " + votes + "; see: lockctl members";
}

void Service::stop() {
  const Instant now = base::read_clocks();
  if (stage_ == Stage::serving && !ended_) {
    stage_ = Stage::waiting_to_stop;
    daemon_->prepare_stop(now);
    unsettled_ = true;
    return;
  }
  if (is_waiting_to_stop() && !ended_) begin_leaving(now);
  end();
}

void Service::begin_leaving(Instant now) {
  stage_ = Stage::leaving;
  clients_->stop_listening();
  if (agents_ != nullptr) agents_->stop_listening();
  daemon_->stop(now);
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

// Tells the ring, lets go of clients and sockets, and ends the loop when the disk is done too.
void Service::end() {
  if (ended_) return;
  ended_ = true;
  flush();
  if (!daemon_->failure()) {
    if (trace_ != nullptr) trace_->left();
    member_->leave();
  }
  if (tree_) tree_->end();
  clients_.reset();
  agents_.reset();
  writer_.give_up();
  stop_loop_if_done();
}

void Service::stop_loop_if_done() {
  if (ended_ && !writer_.busy() && !probe_->busy()) uv_stop(&loop_);
}

}  // namespace lockd
