// The options of `lockctl invite`, `join`, `agents`, `recover`, `raise-tokens`, `set-nodes`,
// `format` and `corosync`.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <string>

#include "tools/lockctl/common/options.h"

namespace tools::lockctl {

class AdminVerbs {
 public:
  void add_to(CLI::App& app);

  // The result is empty if another command was parsed. This throws the errors of CLI11.
  std::optional<Verb> options() const;

 private:
  void add_invite(CLI::App& app);
  void add_join(CLI::App& app);
  void add_agents(CLI::App& app);
  CLI::App* add_ban_change(const std::string& name, const std::string& help);
  void add_recover(CLI::App& app);
  void add_raise_tokens(CLI::App& app);
  void add_set_nodes(CLI::App& app);
  void add_format(CLI::App& app);
  void add_corosync(CLI::App& app);
  InviteOptions invite_options() const;
  RaiseTokensOptions raise_tokens_options() const;
  SetNodesOptions set_nodes_options() const;

  CLI::App* invite_ = nullptr;
  CLI::App* join_ = nullptr;
  CLI::App* agents_ = nullptr;
  CLI::App* ban_ = nullptr;
  CLI::App* unban_ = nullptr;
  CLI::App* enable_ = nullptr;
  CLI::App* recover_ = nullptr;
  CLI::App* raise_tokens_ = nullptr;
  CLI::App* set_nodes_ = nullptr;
  CLI::App* format_ = nullptr;
  CLI::App* configure_ = nullptr;
  CLI::App* reload_ = nullptr;
  InviteOptions invite_options_;
  JoinOptions join_options_;
  BanOptions ban_options_;
  EnableAgentsOptions enable_options_;
  RecoverOptions recover_options_;
  RaiseTokensOptions raise_tokens_options_;
  SetNodesOptions set_nodes_options_;
  CorosyncConfigureOptions configure_options_;
  CorosyncReloadOptions reload_options_;
  std::string valid_for_;
  std::string wait_;
};

}  // namespace tools::lockctl
