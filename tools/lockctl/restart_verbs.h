// The options of `lockctl cold-start` and `lockctl may-stop`.
#pragma once

#include <CLI/CLI.hpp>
#include <cstdint>
#include <optional>
#include <string>

#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

class RestartVerbs {
 public:
  void add_to(CLI::App& app);

  // The result is empty if another command was parsed.
  std::optional<Verb> options() const;

 private:
  CLI::App* cold_start_ = nullptr;
  CLI::App* may_stop_ = nullptr;
  bool holders_stopped_ = false;
  std::string wait_;
  bool restart_ = false;
  std::optional<std::uint64_t> locks_max_;
};

}  // namespace tools::lockctl
