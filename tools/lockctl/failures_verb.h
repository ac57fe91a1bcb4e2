// The options of `lockctl failures` and its subcommands.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

class FailuresVerb {
 public:
  CLI::App* add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given. Throws CLI11 errors.
  std::optional<Verb> options() const;

 private:
  void add_fenced();

  CLI::App* verb_ = nullptr;
  CLI::App* show_ = nullptr;
  CLI::App* ticket_ = nullptr;
  CLI::App* confirm_ = nullptr;
  CLI::App* fenced_ = nullptr;
  CLI::App* recovered_ = nullptr;
  FailuresOptions options_;
  std::string failure_text_;
  std::string ticket_text_;
};

}  // namespace tools::lockctl
