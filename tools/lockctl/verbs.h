// The options of those verbs of lockctl that have many: a class each. What a verb does is
// elsewhere.
#pragma once

#include <CLI/CLI.hpp>

#include <optional>
#include <string>
#include <vector>

#include "tools/lockctl/common/options.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {

// The options of `lockctl members` and its verbs.
class MembersVerb {
 public:
  void add_to(CLI::App& app);

  // As parsed; none if it was another verb.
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

// The options of `lockctl rules` and its verbs.
class RulesVerb {
 public:
  void add_to(CLI::App& app);

  // As parsed; none if it was another verb.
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

// The options of `lockctl barrier`.
class BarrierVerb {
 public:
  CLI::App* add_to(CLI::App& app);

  // As parsed; throws what CLI11 understands.
  BarrierOptions options() const;

 private:
  unsigned parties() const;

  CLI::App* verb_ = nullptr;
  BarrierOptions options_;
  std::string parties_;
  std::string on_death_;
  std::string patience_;
  std::string wait_;
  std::string value_;
  bool cancel_ = false;
  bool delete_ = false;
};

// The options of `lockctl evs` and its verbs.
class EvsVerbs {
 public:
  void add_to(CLI::App& app);

  // As parsed; none if it was another verb.
  std::optional<Verb> options() const;

 private:
  CLI::App* join_ = nullptr;
  CLI::App* send_ = nullptr;
  CLI::App* members_ = nullptr;
  CLI::App* told_groups_ = nullptr;
  CLI::Option* joined_groups_ = nullptr;
  CLI::Option* groups_ = nullptr;
  CLI::Option* messages_ = nullptr;
  EvsJoinOptions join_options_;
  EvsSendOptions send_options_;
};

// The options of `lockctl lock`, `convert`, `unlock` and `held`.
class HoldVerbs {
 public:
  std::vector<CLI::App*> add_to(CLI::App& app);

  // As parsed; none if it was another verb. Throws what CLI11 understands.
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
  bool detached_ = false;
};

// How a command runs under a lock, for `lockctl run` and `lockctl elect`.
class CommandOptions {
 public:
  // What has to be there: the name, described so, and the command.
  void add_names_to(CLI::App& verb, const std::string& name);

  void add_to(CLI::App& verb);

  // As parsed.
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

  // As parsed; throws what CLI11 understands.
  RunOptions options() const;

 private:
  CommandOptions command_;
  RequestOptions request_;
  unsigned slots_ = 0;
  std::string label_;
  std::string hold_at_least_;
  bool return_at_once_ = false;
};

// The options of `lockctl elect`, which runs a command as a leader, and of `lockctl leader`.
class ElectionVerbs {
 public:
  std::vector<CLI::App*> add_to(CLI::App& app);

  // As parsed; none if it was another verb.
  std::optional<Verb> options() const;

 private:
  CLI::App* elect_ = nullptr;
  CLI::App* leader_ = nullptr;
  CommandOptions command_;
  RequestOptions request_;
  std::string value_;
  LeaderOptions leader_options_;
  std::string wait_;
};

// The options of `lockctl setup`, its verb `agent`, and `lockctl import`.
class SetupVerb {
 public:
  void add_to(CLI::App& app);

  // As parsed; none if it was another verb.
  std::optional<SetupOptions> options() const;
  std::optional<AgentSetupOptions> agent_options() const;
  std::optional<ImportOptions> import_options() const;

 private:
  void add_agent();
  void add_import(CLI::App& app);

  CLI::App* verb_ = nullptr;
  CLI::App* agent_ = nullptr;
  CLI::Option* nodes_ = nullptr;
  SetupOptions options_;
  AgentSetupOptions agent_options_;
  CLI::App* import_ = nullptr;
  ImportOptions import_options_;
};

}  // namespace tools::lockctl
