// The options of `lockctl members` and its subcommands.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {

class MembersVerb {
 public:
  void add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given.
  std::optional<Verb> options() const;

 private:
  void add_addresses(CLI::App& verb);
  CLI::App* add_change(const std::string& name, const std::string& help);
  CLI::App* add_change_of_node(const std::string& name, const std::string& help);

  CLI::App* verb_ = nullptr;
  CLI::App* add_ = nullptr;
  CLI::App* remove_ = nullptr;
  CLI::App* replace_ = nullptr;
  CLI::App* set_votes_ = nullptr;
  CLI::App* set_addresses_ = nullptr;
  CLI::App* set_sessions_ = nullptr;
  CLI::App* set_name_ = nullptr;
  ChangeMembersOptions options_;
  std::string node_;
  std::string wait_;
};

}  // namespace tools::lockctl
