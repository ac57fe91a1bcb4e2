// The options of `lockctl revoke`.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

class RevokeVerb {
 public:
  CLI::App* add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given.
  std::optional<Verb> options() const;

 private:
  CLI::App* verb_ = nullptr;
  RevokeOptions options_;
  std::string token_;
  std::string wait_;
};

}  // namespace tools::lockctl
