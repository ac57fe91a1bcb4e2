// The options of `lockctl lockspace` and its subcommands.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

class LockspaceVerb {
 public:
  void add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given.
  std::optional<Verb> options() const;

 private:
  void add_retain(CLI::App& verb);

  CLI::App* leave_ = nullptr;
  CLI::App* chmod_ = nullptr;
  CLI::App* retain_ = nullptr;
  RetainOptions retain_options_;
  std::string wait_;
  std::string name_;
  std::string permissions_;
  bool force_ = false;
};

}  // namespace tools::lockctl
