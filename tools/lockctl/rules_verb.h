// The options of `lockctl rules` and its subcommands.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {

class RulesVerb {
 public:
  void add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given.
  std::optional<Verb> options() const;

 private:
  CLI::App* add_change(const std::string& name, const std::string& help);

  CLI::App* verb_ = nullptr;
  CLI::App* add_ = nullptr;
  CLI::App* remove_ = nullptr;
  ChangeRulesOptions options_;
  std::string effect_;
  std::string who_;
  std::string what_;
  std::string wait_;
};

}  // namespace tools::lockctl
