// agent_swarm CONFIG...: runs one real agent for each configuration, all in this process. Each has
// its own TLS link and its own socket. tests/bench/many_agents uses it where two cores cannot
// schedule that many processes.
#include <sysexits.h>
#include <unistd.h>
#include <uv.h>

#include <csignal>
#include <memory>
#include <vector>

#include "lockd/agent/agent.h"

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  lockd::Log log(STDERR_FILENO, lockd::LogLevel::warning, lockd::LogFormat::text);
  uv_loop_t& loop = *uv_default_loop();
  std::vector<std::unique_ptr<lockd::Agent>> agents;
  for (int i = 1; i < argc; ++i) {
    const auto config = lockd::load_agent_config(argv[i]);
    auto agent = config ? lockd::Agent::start(loop, *config, log) : base::error(config.error());
    if (!agent) {
      log.error("not started", {{"cause", agent.error()}});
      return EX_CONFIG;
    }
    agents.push_back(std::move(*agent));
    // Many full handshakes at once would keep this one thread from serving the other links.
    while (!agents.back()->status().starts_with("connected")) uv_run(&loop, UV_RUN_ONCE);
  }
  return uv_run(&loop, UV_RUN_DEFAULT);
}
