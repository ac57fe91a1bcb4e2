// The options of `lockctl groups` and its subcommand.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

class GroupsVerb {
 public:
  void add_to(CLI::App& app);

  // The result is empty if another command was parsed.
  std::optional<Verb> options() const;

 private:
  CLI::App* verb_ = nullptr;
  CLI::App* give_up_ = nullptr;
  std::string group_;
  std::string copy_;
  std::string wait_;
};

}  // namespace tools::lockctl
