// The options of `lockctl evs` and its subcommands.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>

#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {

class EvsVerbs {
 public:
  void add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given.
  std::optional<Verb> options() const;

 private:
  CLI::App* join_ = nullptr;
  CLI::App* send_ = nullptr;
  CLI::App* members_ = nullptr;
  CLI::App* told_groups_ = nullptr;
  CLI::Option* joined_groups_ = nullptr;
  CLI::Option* groups_ = nullptr;
  CLI::Option* messages_ = nullptr;
  EvsJoinOptions join_options_;
  EvsSendOptions send_options_;
};

}  // namespace tools::lockctl
