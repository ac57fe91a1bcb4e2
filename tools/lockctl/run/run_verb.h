// The options of the subcommands that run a command under a lock.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>
#include <vector>

#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {

// How a command runs under a lock, for `lockctl run` and `lockctl elect`.
class CommandOptions {
 public:
  // Adds the required arguments: the lock name, with `name` as its help text, and the command.
  void add_names_to(CLI::App& verb, const std::string& name);

  void add_to(CLI::App& verb);

  // Returns the parsed options.
  RunOptions options() const;

 private:
  CLI::Option* command_ = nullptr;
  RunOptions options_;
  std::string grace_;
  std::string on_lost_;
};

// The options of `lockctl run`.
class RunVerb {
 public:
  CLI::App* add_to(CLI::App& app);

  // Returns the parsed options. Throws a CLI11 error if they are invalid.
  RunOptions options() const;

 private:
  CommandOptions command_;
  RequestOptions request_;
  base::Range range_;
  bool recovery_ = false;
  unsigned slots_ = 0;
  std::string label_;
  std::string hold_at_least_;
  std::string max_time_;
  std::string lease_;
  bool return_at_once_ = false;
};

// The options of `lockctl elect`, which runs a command as a leader, and of `lockctl leader`.
class ElectionVerbs {
 public:
  std::vector<CLI::App*> add_to(CLI::App& app);

  // Returns the parsed options, or nothing if another subcommand was given.
  std::optional<Verb> options() const;

 private:
  CLI::App* elect_ = nullptr;
  CLI::App* leader_ = nullptr;
  CommandOptions command_;
  RequestOptions request_;
  std::string value_;
  std::string lease_;
  LeaderOptions leader_options_;
  std::string wait_;
};

}  // namespace tools::lockctl
