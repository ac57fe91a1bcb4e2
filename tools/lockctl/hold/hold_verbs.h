// The options of `lockctl lock`, `convert`, `unlock` and `held`.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <vector>

#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {

class HoldVerbs {
 public:
  std::vector<CLI::App*> add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given. Throws CLI11 errors.
  std::optional<Verb> options() const;

 private:
  void add_detached(CLI::App& verb);
  CLI::Option* add_value(CLI::App& verb);
  std::optional<base::ValueBlock> value_of(const CLI::App& verb) const;
  ConvertOptions convert_options() const;

  CLI::App* lock_ = nullptr;
  CLI::App* convert_ = nullptr;
  CLI::App* unlock_ = nullptr;
  CLI::App* held_ = nullptr;
  LockOptions lock_options_;
  ConvertOptions convert_options_;
  RequestOptions lock_request_;
  RequestOptions convert_request_;
  std::string name_;
  std::string value_;
  std::string lease_;
  base::Range range_;
  bool detached_ = false;
};

}  // namespace tools::lockctl
