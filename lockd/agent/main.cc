// The options, exit codes and signals of lockd-agent. The agent itself is in
// lockd/agent/agent.h.
#include <signal.h>
#include <sysexits.h>
#include <unistd.h>
#include <uv.h>

#include <CLI/CLI.hpp>
#include <cstdio>
#include <ctime>
#include <memory>
#include <string>

#include "base/help_layout.h"
#include "lockd/agent/agent.h"
#include "lockd/agent/config.h"
#include "lockd/shell/client_server.h"
#include "lockd/shell/inventory.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/signal_mask.h"
#include "lockd/shell/tls/tls.h"
#include "lockd/systemd/service_manager.h"

namespace {

constexpr const char* kDefaultConfig = lockd::kDefaultAgentConfig;
constexpr std::uint64_t kStatusPeriodMs = 1000;

int fail(int code, const std::string& text) {
  std::fprintf(stderr, "%s\n", text.c_str());
  return code;
}

int check(const std::string& path, bool running) {
  const auto config = lockd::load_agent_config(path);
  if (!config) return fail(EX_CONFIG, config.error());
  const auto identity = lockd::start_of(*config).identity;
  const std::string advice = lockd::advice_on_end(identity->subject(), std::time(nullptr));
  if (!advice.empty()) std::fprintf(stderr, "%s: %s\n", path.c_str(), advice.c_str());
  if (!running) {
    if (const auto free = lockd::ClientServer::check(config->socket); !free)
      return fail(EX_CONFIG, path + ": " + free.error());
  }
  std::printf("%s: good; agent %s of %zu nodes\n", path.c_str(), config->name.c_str(),
              config->nodes.size());
  return EX_OK;
}

int print_inventory(const std::string& path) {
  if (const auto config = lockd::load_agent_config(path); !config)
    return fail(EX_CONFIG, config.error());
  const auto keys = lockd::inventory_of_configuration(path);
  if (!keys) return fail(EX_CONFIG, keys.error());
  std::fputs(keys->c_str(), stdout);
  return EX_OK;
}

// An agent with its signals, and what systemd hears of it.
class Process {
 public:
  Process(uv_loop_t& loop, lockd::Log& log, std::unique_ptr<lockd::Agent> agent, std::string path)
      : log_(log), agent_(std::move(agent)), path_(std::move(path)) {
    const auto end = [](uv_signal_t* handle, int) { static_cast<Process*>(handle->data)->end(); };
    const auto reread = [](uv_signal_t* handle, int) {
      static_cast<Process*>(handle->data)->reread();
    };
    for (uv_signal_t* handle : {&terminate_, &interrupt_, &hang_up_}) {
      uv_signal_init(&loop, handle);
      handle->data = this;
    }
    uv_signal_start(&terminate_, end, SIGTERM);
    uv_signal_start(&interrupt_, end, SIGINT);
    uv_signal_start(&hang_up_, reread, SIGHUP);
    lockd::mask_control_signals(SIG_UNBLOCK);
    uv_timer_init(&loop, &alive_);
    alive_.data = this;
    if (!manager_.listens()) return;
    manager_.ready(agent_->status());
    uv_timer_start(
        &alive_,
        [](uv_timer_t* handle) {
          const auto& self = *static_cast<Process*>(handle->data);
          self.manager_.alive(self.agent_->status());
        },
        kStatusPeriodMs, kStatusPeriodMs);
  }

 private:
  // The clients go on with what they hold, if an agent is back before their deadlines.
  void end() {
    manager_.stopping();
    agent_.reset();
    for (uv_signal_t* handle : {&terminate_, &interrupt_, &hang_up_})
      uv_close(reinterpret_cast<uv_handle_t*>(handle), nullptr);
    uv_close(reinterpret_cast<uv_handle_t*>(&alive_), nullptr);
  }

  void reread() {
    manager_.reloading();
    const auto config = lockd::load_agent_config(path_);
    if (config) {
      agent_->use(*config);
      log_.info("configuration reloaded", {{"file", path_}});
    } else {
      log_.error("configuration not reloaded", {{"cause", config.error()}});
    }
    manager_.ready(agent_->status());
  }

  lockd::Log& log_;
  std::unique_ptr<lockd::Agent> agent_;
  std::string path_;
  lockd::ServiceManager manager_ = lockd::ServiceManager::from_environment();
  uv_signal_t terminate_{};
  uv_signal_t interrupt_{};
  uv_signal_t hang_up_{};
  uv_timer_t alive_{};
};

int run(const std::string& path, const std::string& log_format) {
  const auto config = lockd::load_agent_config(path);
  if (!config) return fail(EX_CONFIG, config.error());
  const lockd::LogFormat format = log_format.empty()     ? config->log_format
                                  : log_format == "json" ? lockd::LogFormat::json
                                                         : lockd::LogFormat::text;
  const bool journal = format == lockd::LogFormat::text && lockd::is_journal(STDERR_FILENO);
  lockd::Log log(STDERR_FILENO, config->log_level, journal ? lockd::LogFormat::journal : format);
  lockd::mask_control_signals(SIG_BLOCK);
  signal(SIGPIPE, SIG_IGN);
  if (getpid() == 1) signal(SIGCHLD, SIG_IGN);  // Process 1 of a container inherits its orphans.
  lockd::ClientServer::raise_descriptor_limit();
  uv_loop_t loop;
  if (uv_loop_init(&loop) != 0) return fail(EX_OSERR, "cannot create an event loop");
  int code = EX_OK;
  auto agent = lockd::Agent::start(loop, *config, log);
  if (agent) {
    log.info("lockd-agent started", {{"version", RINGLOCK_VERSION},
                                     {"name", config->name},
                                     {"socket", config->socket},
                                     {"pid", getpid()}});
    const Process process(loop, log, std::move(*agent), path);
    uv_run(&loop, UV_RUN_DEFAULT);
  } else {
    log.error("could not start", {{"cause", agent.error()}});
    code = EX_UNAVAILABLE;
    uv_run(&loop, UV_RUN_DEFAULT);
  }
  uv_loop_close(&loop);
  if (code == EX_OK) log.info("lockd-agent stopped");
  return code;
}

constexpr const char* kFooter = R"(Environment:
  LOCKD_AGENT_INSTANCE    A name that distinguishes agents with the same configuration, such as the name of a pod.
  LOCKD_MOUNTED_SECRETS   With 1, the agent accepts a configuration that others can read, as in containers.

Signals:
  SIGTERM, SIGINT   Exit. Programs keep their locks if the agent restarts before the lease expires.
  SIGHUP            Reload the node list and the certificate, and reconnect.

Exit codes:
   69 could not start: a required resource is in use
   78 the configuration is invalid
   64 usage error, 71 operating system error)";

}  // namespace

int main(int argc, char** argv) {
  CLI::App app{
      "The Ringlock agent for machines outside the cluster. It lets local programs use the "
      "cluster's locks as if lockd were running on this machine. To create its configuration, run "
      "\"lockctl setup agent NAME\" on a member of the cluster."};
  app.formatter(std::make_shared<base::HelpLayout>());
  std::string config = kDefaultConfig;
  std::string checked;
  std::string listed;
  std::string log_format;
  bool running = false;
  app.set_version_flag("--version", std::string("lockd-agent ") + RINGLOCK_VERSION);
  auto* run_option =
      app.add_option("--config", config,
                     std::string("Use this configuration file instead of ") + kDefaultConfig)
          ->type_name("FILE");
  auto* check_option =
      app.add_option("--check-config", checked,
                     "Check whether the agent would start with this configuration, and exit")
          ->type_name("FILE")
          ->expected(0, 1)
          ->default_str(kDefaultConfig);
  app.add_flag("--running", running,
               "With --check-config: the agent is running, so its socket may be in use")
      ->needs(check_option);
  const auto* inventory_option =
      app.add_option("--inventory", listed,
                     "List the keys in this configuration, and exit. The packages use this before "
                     "a downgrade")
          ->type_name("FILE")
          ->excludes(run_option)
          ->excludes(check_option);
  app.add_option("--log-format", log_format, "Log format: text or json")
      ->check(CLI::IsMember({"text", "json"}));
  check_option->excludes(run_option);
  app.footer(kFooter);
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    return app.exit(error) == 0 ? EX_OK : EX_USAGE;
  }
  if (check_option->count() > 0) return check(checked, running);
  if (inventory_option->count() > 0) return print_inventory(listed);
  return run(config, log_format);
}
