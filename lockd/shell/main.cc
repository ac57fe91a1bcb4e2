// The program lockd: options, exit codes and signals. What a daemon does is lockd/shell/service.h.
#include <signal.h>
#include <sysexits.h>
#include <unistd.h>
#include <uv.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/help_layout.h"
#include "lockd/members/member_change.h"
#include "lockd/migrate/migration.h"
#include "lockd/shell/admin/members_file.h"
#include "lockd/shell/admin/node_secrets.h"
#include "lockd/shell/admin/recovery.h"
#include "lockd/shell/client_server.h"
#include "lockd/shell/config.h"
#include "lockd/shell/dev_gateway.h"
#include "lockd/shell/dev_node.h"
#include "lockd/shell/disk/record_migration.h"
#include "lockd/shell/disk/record_store.h"
#include "lockd/shell/disk/saved_table_file.h"
#include "lockd/shell/init.h"
#include "lockd/shell/inventory.h"
#include "lockd/shell/log/evs_trace.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/service.h"
#include "lockd/shell/signal_mask.h"
#include "lockd/shell/socket_announcement.h"
#include "lockd/shell/start_check.h"
#include "lockd/systemd/service_manager.h"

namespace {

using lockd::Config;

constexpr const char* kDefaultConfig = "/etc/lockd/lockd.toml";

struct Options {
  std::string config;
  std::string check;
  std::string print;
  std::string inventory;
  std::string log_format;
  std::string evs_trace;
  std::string recover;
  std::string http;
  bool dev = false;
  bool for_reload = false;
  bool auto_init = false;
  bool join = false;  // Also --replace.
  bool moved = false;
  bool migrate = false;
  bool fresh = false;
  bool new_cluster = false;
  bool new_uuid = false;
  std::optional<std::uint64_t> above;
};

int fail(int code, const std::string& text) {
  std::fprintf(stderr, "lockd: %s\n", text.c_str());
  return code;
}

void tell_of_votes(const Config& config) {
  for (const std::string& warning : config.vote_warnings) {
    std::fprintf(stderr, "%s\n", warning.c_str());
  }
}

// The configuration, or nothing after its errors were told.
std::optional<Config> load(const std::string& path, bool founds = true) {
  auto config = lockd::load_config(path);
  if (!config) {
    // Each line names its place by itself.
    std::fprintf(stderr, "%s\n", config.error().c_str());
    return std::nullopt;
  }
  for (const std::string& warning : config->warnings) std::fprintf(stderr, "%s\n", warning.c_str());
  if (founds) tell_of_votes(*config);
  return std::move(*config);
}

int check(const Options& options) {
  const auto config = load(options.check);
  if (!config) return EX_CONFIG;
  lockd::become_owner(*config);
  const lockd::StartCheck found = lockd::check_start(*config);
  for (const auto* told : {&found.errors, &found.warnings}) {
    for (const std::string& one : *told)
      std::fprintf(stderr, "%s: %s\n", config->source.c_str(), one.c_str());
  }
  if (!found.errors.empty()) return EX_CONFIG;
  if (const std::string advice = lockd::advice_on_clock(lockd::clock_status()); !advice.empty())
    std::fprintf(stderr, "the clock is not synchronised; %s\n", advice.c_str());
  const std::size_t members = lockd::count_members(*config);
  std::printf("%s: good; node %s%s of %zu\n", config->source.c_str(),
              base::to_string(config->self).c_str(),
              base::value(config->self) > members ? ", one" : "", members);
  return EX_OK;
}

// A reload reads only these files, so a full disk must not prevent it.
int check_reload(const Options& options) {
  const auto config = load(options.check, false);
  if (!config) return EX_CONFIG;
  lockd::become_owner(*config);
  if (const std::string advice = lockd::advice_on_saved_table(*config); !advice.empty())
    std::fprintf(stderr, "%s\n", advice.c_str());
  const auto keys = lockd::load_keys(*config);
  return keys ? EX_OK : fail(EX_CONFIG, keys.error());
}

int print_inventory(const Options& options) {
  const auto config = lockd::load_config(options.inventory);
  if (!config) return fail(EX_CONFIG, config.error());
  const auto keys = lockd::inventory_of_configuration(options.inventory);
  if (!keys) return fail(EX_CONFIG, keys.error());
  lockd::become_owner(*config);
  const auto state = lockd::inventory_of_state(*config);
  if (!state) return fail(EX_CONFIG, state.error());
  std::printf("%s%s", keys->c_str(), state->c_str());
  return EX_OK;
}

int print(const Options& options) {
  const auto config = load(options.print);
  if (!config) return EX_CONFIG;
  std::fputs(lockd::print_config(*config).c_str(), stdout);
  return EX_OK;
}

// After the first start with the new record.
std::string what_follows(const Config& config, bool join) {
  if (join) {
    const std::string self = base::to_string(config.self);
    return "this node has no vote yet. Start lockd, then run on a member: lockctl members add " +
           self + " " + to_string(config.own().addresses.front()) +
           ", or, if it was a member before: lockctl members replace " + self;
  }
  std::vector<base::NodeId> others;
  for (const lockd::NodeConfig& node : config.nodes) {
    if (node.id != config.self) others.push_back(node.id);
  }
  if (others.empty()) return "this node will form a single-node cluster";
  return "this node will form a cluster with " + lockd::nodes_in_words(others) +
         " as soon as all of them are running";
}

int recover(const Options& options) {
  const auto old = load(options.recover, false);
  const auto config = load(options.config, false);
  if (!old || !config) return EX_CONFIG;
  lockd::become_owner(*config);
  const auto made = lockd::recover_record(*old, *config, options.above.value_or(0));
  if (!made) return fail(EX_CANTCREAT, made.error());
  std::printf("%s; %s\n", made->c_str(), what_follows(*config, false).c_str());
  return EX_OK;
}

// systemd tries again after every exit code but EX_CONFIG.
int exit_code_of(lockd::RecordFile::Trouble trouble) {
  using Trouble = lockd::RecordFile::Trouble;
  if (trouble == Trouble::unwritten) return EX_CANTCREAT;
  return trouble == Trouble::in_use ? EX_UNAVAILABLE : EX_CONFIG;
}

int migrate(const Options& options) {
  const auto config = load(options.config, false);
  if (!config) return EX_CONFIG;
  lockd::become_owner(*config);
  const auto done =
      lockd::migrate_state(config->state_dir, config->cluster, config->self, options.moved);
  if (!done) return fail(exit_code_of(done.error().trouble), done.error().text);
  std::printf("%s\n", done->c_str());
  return EX_OK;
}

int initialize(const Options& options) {
  if (options.migrate) return migrate(options);
  if (!options.recover.empty()) return recover(options);
  const auto config = load(options.config, !options.join && !options.moved);
  if (!config) return EX_CONFIG;
  lockd::make_state_folder(*config);
  lockd::become_owner(*config);
  if (options.moved) {
    auto store = lockd::RecordStore::read(config->state_dir, config->cluster, config->self);
    if (!store) return fail(EX_CANTCREAT, store.error().text);
    const auto moved = store->accept_copy();
    if (!moved) return fail(EX_CANTCREAT, moved.error());
    std::printf("%s\n", moved->c_str());
    return EX_OK;
  }
  if (!options.above && !options.new_cluster && lockd::is_initialized(*config, options.join)) {
    std::printf("%s already exists and was not changed; this node is initialized\n",
                lockd::record_path(config->state_dir).c_str());
    return EX_OK;
  }
  lockd::Legacy legacy = options.fresh ? lockd::Legacy{} : lockd::assumed_legacy(*config);
  legacy.token_ceiling = std::max(legacy.token_ceiling, options.above.value_or(0));
  legacy.may_be_running = !options.new_cluster && !options.fresh && !options.above;
  legacy.new_uuid = options.new_uuid;
  const auto made = lockd::initialize(
      config->state_dir, config->cluster, config->self,
      options.join ? lockd::RecordRole::amnesiac : lockd::RecordRole::voter, legacy);
  if (!made) return fail(EX_CANTCREAT, made.error());
  std::printf("%s; %s\n", made->c_str(), what_follows(*config, options.join).c_str());
  return EX_OK;
}

// What the daemon hears from outside, and what systemd hears of it.
struct Signals {
  uv_signal_t terminate{};
  uv_signal_t interrupt{};
  uv_signal_t hang_up{};

  lockd::Service& service;
  lockd::ServiceManager manager = lockd::ServiceManager::from_environment();
  uv_timer_t alive{};

  Signals(uv_loop_t& loop, lockd::Service& of, bool stops_on_hang_up) : service(of) {
    for (uv_signal_t* handle : {&terminate, &interrupt, &hang_up}) {
      uv_signal_init(&loop, handle);
      handle->data = this;
    }
    const auto stop = [](uv_signal_t* handle, int) {
      const auto& self = *static_cast<Signals*>(handle->data);
      self.manager.stopping();
      self.service.stop();
    };
    uv_signal_start(&terminate, stop, SIGTERM);
    uv_signal_start(&interrupt, stop, SIGINT);
    uv_signal_start(
        &hang_up,
        [](uv_signal_t* handle, int) {
          const auto& self = *static_cast<Signals*>(handle->data);
          self.manager.reloading();
          self.service.reread();
          self.manager.ready(self.service.status());
        },
        SIGHUP);
    // The node of --dev has no files to read again, and ends with its terminal.
    if (stops_on_hang_up) uv_signal_start(&hang_up, stop, SIGHUP);
    lockd::mask_control_signals(SIG_UNBLOCK);
    tell_manager(loop);
  }

  // The loop turns, and how the daemon stands.
  void tell_manager(uv_loop_t& loop) {
    uv_timer_init(&loop, &alive);
    alive.data = this;
    if (!manager.listens()) return;
    manager.ready(service.status());
    constexpr base::Duration kStatusPeriod = std::chrono::seconds(1);
    const base::Duration watched = manager.watchdog_period();
    const auto period =
        watched > base::Duration::zero() ? std::min(watched, kStatusPeriod) : kStatusPeriod;
    const auto ms = static_cast<std::uint64_t>(std::max<std::int64_t>(
        1, std::chrono::duration_cast<std::chrono::milliseconds>(period).count()));
    uv_timer_start(
        &alive,
        [](uv_timer_t* handle) {
          const auto& self = *static_cast<Signals*>(handle->data);
          self.manager.alive(self.service.status());
          if (self.service.is_waiting_to_stop()) self.manager.needs_more_time();
        },
        ms, ms);
  }

  void close() {
    uv_close(reinterpret_cast<uv_handle_t*>(&terminate), nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&interrupt), nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&hang_up), nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&alive), nullptr);
  }
};

int serve(const Config& config, const evs::net::Keyring& keys, lockd::RecordStore& record,
          lockd::Log& log, lockd::EvsTrace* trace, const std::string& dev_variables = {}) {
  lockd::mask_control_signals(SIG_BLOCK);
  uv_loop_t loop;
  if (uv_loop_init(&loop) != 0) return fail(EX_OSERR, "cannot create an event loop");
  int code = EX_OK;
  {
    auto service = lockd::Service::start(loop, config, keys, record, log, trace);
    if (!service) {
      log.error("could not start", {{"cause", service.error()}});
      code = EX_UNAVAILABLE;
    } else {
      log.info("lockd started", {{"version", RINGLOCK_VERSION},
                                 {"node", base::value(config.self)},
                                 {"nodes", config.nodes.size()},
                                 {"socket", config.socket},
                                 {"pid", getpid()}});
      Signals signals(loop, **service, config.is_dev);
      std::optional<lockd::SocketAnnouncement> announcement;
      if (config.is_dev)
        announcement.emplace(loop, **service,
                             "LOCKD_SOCKET=" + config.socket + "\n" + dev_variables);
      uv_run(&loop, UV_RUN_DEFAULT);
      if (announcement) announcement->close();
      signals.close();
      if ((*service)->failure()) code = EX_SOFTWARE;
      // Handles close in a turn of the loop, and signals must outlive that.
      service->reset();
      uv_run(&loop, UV_RUN_DEFAULT);
    }
  }
  uv_run(&loop, UV_RUN_DEFAULT);
  uv_loop_close(&loop);
  if (code == EX_OK) log.info("lockd stopped");
  return code;
}

lockd::LogFormat log_format(const Options& options, const Config& config) {
  const lockd::LogFormat format = options.log_format.empty()     ? config.log_format
                                  : options.log_format == "json" ? lockd::LogFormat::json
                                                                 : lockd::LogFormat::text;
  const bool journal = format == lockd::LogFormat::text && lockd::is_journal(STDERR_FILENO);
  return journal ? lockd::LogFormat::journal : format;
}

void prepare_process() {
  signal(SIGPIPE, SIG_IGN);
  // Process 1 of a container inherits its orphans. lockd starts no child that it would wait for.
  if (getpid() == 1) signal(SIGCHLD, SIG_IGN);
  // A limit of the length of files makes writes fail, and failing is provided for.
  signal(SIGXFSZ, SIG_IGN);
  // A name service that does not answer must not keep the daemon from ending for long.
  setenv("RES_OPTIONS", "timeout:1 attempts:2", 0);
  lockd::ClientServer::raise_descriptor_limit();
}

int run_dev(const Options& options) {
  lockd::mask_control_signals(SIG_BLOCK);  // An early signal would leave the folder behind.
  prepare_process();
  unsetenv("LISTEN_FDS");  // A socket from the service manager is that of a real node.
  const auto node = lockd::DevNode::create();
  if (!node) return fail(EX_CANTCREAT, node.error());
  const Config& config = (*node)->config();
  auto record = lockd::RecordStore::open(config.state_dir, config.cluster, config.self);
  if (!record) return fail(EX_CANTCREAT, record.error().text);
  lockd::Log log(STDERR_FILENO, config.log_level, log_format(options, config));
  lockd::DevGateway gateway;
  if (!options.http.empty()) {
    const auto started = gateway.start(config, options.http);
    if (!started) return fail(EX_UNAVAILABLE, started.error());
  }
  return serve(config, (*node)->keys(), *record, log, nullptr, gateway.variables());
}

// Returns false after it has logged why the node cannot start.
bool auto_init(const Config& config, const lockd::Log& log) {
  const auto created = lockd::initialize_if_empty(config);
  if (!created) {
    log.error("could not start", {{"cause", created.error()}});
  } else if (*created) {
    log.info("the state directory was empty, so a new voting record was created",
             {{"advice",
               "a new cluster forms when all listed nodes have started with empty state. If the "
               "cluster exists, this node has no vote until you run: lockctl members replace " +
                   base::to_string(config.self)}});
  }
  return created.has_value();
}

int run(const Options& options) {
  if (getpid() == 1) lockd::mask_control_signals(SIG_BLOCK);
  const auto config = load(options.config, false);
  if (!config) return EX_CONFIG;
  lockd::Log log(STDERR_FILENO, config->log_level, log_format(options, *config));
  signal(SIGHUP, SIG_IGN);
  prepare_process();

  auto keys = lockd::load_keys(*config);
  if (!keys) {
    log.error("could not start", {{"cause", keys.error()}});
    return EX_CONFIG;
  }
  if (options.auto_init && !auto_init(*config, log)) return EX_CONFIG;
  auto record = lockd::RecordStore::open(config->state_dir, config->cluster, config->self);
  if (!record) {
    log.error("could not start", {{"cause", record.error().text}});
    return exit_code_of(record.error().trouble);
  }
  lockd::finish_storing_keys(*config);
  if (lockd::is_unused(record->record())) tell_of_votes(*config);
  if (const std::string advice = lockd::advice_on_state_folder(config->state_dir); !advice.empty())
    log.warning("the state directory has unsafe permissions", {{"advice", advice}});
  if (const std::string advice = lockd::advice_on_clock(lockd::clock_status()); !advice.empty())
    log.warning("the clock is not synchronised", {{"advice", advice}});
  if (record->loss() != lockd::RecordStore::Loss::none)
    log.warning("no valid voting record: this node has no vote", {{"advice", record->advice()}});
  std::optional<lockd::EvsTrace> trace;
  if (!options.evs_trace.empty()) {
    auto opened = lockd::EvsTrace::open(options.evs_trace);
    if (!opened) {
      log.error("could not start", {{"cause", opened.error()}});
      return EX_CANTCREAT;
    }
    trace.emplace(std::move(*opened));
  }
  return serve(*config, *keys, *record, log, trace ? &*trace : nullptr);
}

// Each flag sets its variable, so that a reload finds the same values as the start.
void add_override_flags(CLI::App& app, CLI::Option* dev) {
  const auto add = [&](const char* flag, const char* type, const char* variable, const char* help) {
    const auto set = [variable](const std::string& value) { setenv(variable, value.c_str(), 1); };
    CLI::Option* option = app.add_option_function<std::string>(flag, set, help)->type_name(type);
    if (dev != nullptr) option->excludes(dev);
  };
  add("--node-id", "ID", lockd::kNodeIdVariable,
      "Use this id instead of node_id. Without either, the host name selects the [[node]] entry");
  add("--advertise", "ADDRESS:PORT", lockd::kAdvertiseVariable,
      "Use this address instead of the one in this node's own [[node]] entry");
  add("--bind", "ADDRESS:PORT", lockd::kBindVariable,
      "Listen for other nodes here, such as 0.0.0.0:5500, instead of at the advertised address");
}

constexpr const char* kFooter = R"(Environment:
  LOCKD_NODE_ID           Equivalent to --node-id. A flag overrides its variable.
  LOCKD_ADVERTISE         Equivalent to --advertise.
  LOCKD_BIND              Equivalent to --bind.
  LOCKD_MOUNTED_SECRETS   With 1, lockd accepts secrets that others can read, as in containers.
  RINGLOCK_TOKEN          --http accepts this token instead of a random one.
  TMPDIR                  --dev creates its directory here, or else in /tmp or /dev/shm.

Signals:
  SIGTERM, SIGINT   Exit once the other nodes can continue without it. Repeat to exit immediately.
  SIGHUP            Reload the keys, the addresses, datagram_bytes, lease_max_ms and the refused agents.

Exit codes:
   69 could not start: a required resource is in use
   70 stopped because of a failure
   73 a file cannot be written
   78 the configuration, the keys or the voting record are invalid
   64 usage error, 71 operating system error)";

}  // namespace

int main(int argc, char** argv) {
  CLI::App app{
      "The Ringlock daemon. One instance runs on each node, forms a ring with the other nodes, and "
      "serves local clients."};
  app.formatter(std::make_shared<base::HelpLayout>());
  Options options;
  app.set_version_flag("--version", std::string("lockd ") + RINGLOCK_VERSION);
  auto* config =
      app.add_option("--config", options.config,
                     std::string("Use this configuration file instead of ") + kDefaultConfig)
          ->type_name("FILE");
  auto* checked =
      app.add_option("--check-config", options.check,
                     "Check whether lockd would start with this configuration, and exit")
          ->type_name("FILE")
          ->expected(0, 1)
          ->default_str(kDefaultConfig);
  app.add_flag("--for-reload", options.for_reload,
               "With --check-config: check only the files that a reload reads")
      ->needs(checked);
  auto* printed = app.add_option("--print-config", options.print,
                                 "Print every key with its value and source, and exit")
                      ->type_name("FILE")
                      ->expected(0, 1)
                      ->default_str(kDefaultConfig);
  auto* inventory = app.add_option("--inventory", options.inventory,
                                   "List the keys in this configuration and the stored cluster "
                                   "format, and exit. The packages use this before a downgrade")
                        ->type_name("FILE");
  app.add_option("--log-format", options.log_format, "Log format: text or json")
      ->check(CLI::IsMember({"text", "json"}));
  auto* trace = app.add_option("--evs-trace", options.evs_trace,
                               "Trace the messages submitted to and delivered by the ring. This "
                               "slows lockd down, and the file keeps growing")
                    ->type_name("FILE");
  auto* automatic = app.add_flag(
      "--auto-init", options.auto_init,
      "Create the voting record if the state directory is empty. The configuration must list three "
      "or more nodes, which form a cluster only when all of them have started with empty state");
  auto* dev = app.add_flag("--dev", options.dev,
                           "Run a single throw-away node for development and tests, and print its "
                           "LOCKD_SOCKET. It needs no configuration, and never joins a cluster");
  auto* http = app.add_option("--http", options.http,
                              "Also serve the HTTP lock API (127.0.0.1:7081), and print "
                              "RINGLOCK_URL and RINGLOCK_TOKEN")
                   ->type_name("[ADDRESS:PORT]")
                   ->expected(0, 1)
                   ->needs(dev);
  add_override_flags(app, dev);
  for (auto* other : {config, checked, printed, trace, automatic}) dev->excludes(other);
  checked->excludes(config)->excludes(printed);
  printed->excludes(config);
  for (auto* other : {config, checked, printed, dev}) inventory->excludes(other);
  auto* init = app.add_subcommand("init", "Create the state directory of a new node, and exit");
  init->add_option("--config", options.config,
                   std::string("Use this configuration file instead of ") + kDefaultConfig)
      ->type_name("FILE");
  add_override_flags(*init, nullptr);
  auto* join = init->add_flag(
      "--join,--replace", options.join,
      "Join an existing cluster, as a new node or as a member that has lost its disk. The node has "
      "no vote until it is added or replaced with \"lockctl members\"");
  auto* moved = init->add_flag("--moved", options.moved,
                               "Accept the voting record in a state directory that was moved on "
                               "purpose. The original must be permanently gone");
  auto* fresh =
      init->add_flag("--fresh", options.fresh,
                     "Declare that no program can still hold a lock from an earlier cluster. The "
                     "new cluster grants locks immediately, and its fencing tokens start at 1");
  auto* above = init->add_option("--above", options.above,
                                 "Start the new cluster's fencing tokens above this one, which an "
                                 "earlier cluster issued")
                    ->type_name("TOKEN");
  auto* new_cluster = init->add_flag("--new-cluster", options.new_cluster,
                                     "Declare that any earlier cluster with this uuid is "
                                     "permanently gone. The new cluster "
                                     "keeps granting locks even if it hears from the old one. "
                                     "--fresh and --above imply this")
                          ->excludes(join)
                          ->excludes(moved);
  auto* new_uuid =
      init->add_flag(
              "--new-uuid", options.new_uuid,
              "Declare that the uuid has just been generated. The new cluster then waits for "
              "lease_ms instead of lease_max_ms before it grants locks. \"lockctl setup\" uses "
              "this")
          ->excludes(join)
          ->excludes(moved);
  auto* recovers =
      init->add_option(
              "--recover", options.recover,
              "Replace the voting record of the cluster that this old configuration "
              "describes, and inherit that cluster's settings. \"lockctl recover\" uses this")
          ->type_name("FILE")
          ->excludes(join)
          ->excludes(moved)
          ->excludes(fresh);
  moved->excludes(join)->excludes(fresh);
  auto* migrates = init->add_flag(
      "--migrate", options.migrate,
      "Convert a voting record whose cluster format is too old for this version. Stop lockd on all "
      "nodes first, and run this on each. It cannot be undone, and leaves other records unchanged");
  for (auto* other : {join, fresh, above, new_cluster, new_uuid, recovers})
    migrates->excludes(other);
  app.footer(kFooter);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? EX_OK : EX_USAGE;
  }
  if (options.config.empty()) options.config = kDefaultConfig;
  if (options.dev && init->parsed()) {
    return fail(EX_USAGE, "--dev needs no init; run \"lockd --dev\" alone");
  }
  if (http->count() > 0 && options.http.empty()) options.http = "127.0.0.1:7081";
  if (options.dev) return run_dev(options);
  if (init->parsed()) return initialize(options);
  if (checked->count() > 0) return options.for_reload ? check_reload(options) : check(options);
  if (inventory->count() > 0) return print_inventory(options);
  if (printed->count() > 0) return print(options);
  return run(options);
}
