// The options of `lockctl setup`, its subcommand `agent`, and `lockctl import`.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>

#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {

class SetupVerb {
 public:
  void add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given.
  std::optional<SetupOptions> options() const;
  std::optional<AgentSetupOptions> agent_options() const;
  std::optional<ImportOptions> import_options() const;

 private:
  void add_agent();
  void add_import(CLI::App& app);

  CLI::App* verb_ = nullptr;
  CLI::App* agent_ = nullptr;
  CLI::Option* nodes_ = nullptr;
  SetupOptions options_;
  AgentSetupOptions agent_options_;
  CLI::App* import_ = nullptr;
  ImportOptions import_options_;
};

}  // namespace tools::lockctl
