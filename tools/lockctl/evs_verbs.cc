#include "tools/lockctl/evs_verbs.h"

#include "tools/lockctl/common/words.h"

namespace tools::lockctl {
namespace {

constexpr const char* kEvsFooter = R"(Example, in two terminals:
  lockctl evs join chat
  lockctl evs send chat -m "hello"

Exit codes: 69 no daemon, or this program reads too slowly; 64 usage, 77 permission,
78 configuration, 70 internal.)";

CLI::Option* add_groups(CLI::App& verb) {
  return add_words(verb, "GROUP", "The names of the groups")->required()->check(checked_group);
}

}  // namespace

void EvsVerbs::add_to(CLI::App& app) {
  CLI::App* evs =
      app.add_subcommand("evs", "Send and receive totally ordered messages in process groups");
  evs->require_subcommand(1);
  evs->footer(kEvsFooter);
  join_ =
      evs->add_subcommand("join", "Print group messages and configuration changes as they arrive");
  join_->footer(kEvsFooter);
  joined_groups_ = add_groups(*join_);
  join_->add_option("-c,--count", join_options_.count, "Exit after this many messages")
      ->type_name("N")
      ->check(CLI::PositiveNumber);
  join_->add_flag("-v,--views", join_options_.views,
                  "Appear as a member of the groups, and print their membership");
  send_ = evs->add_subcommand("send", "Send each line of standard input to groups");
  send_->footer(kEvsFooter);
  groups_ = add_groups(*send_);
  messages_ =
      add_words(*send_, "-m,--message", "Send this message instead of reading standard input");
  send_
      ->add_option("-g,--guarantee", send_options_.guarantee,
                   "The delivery guarantee: unordered, fifo, agreed or safe (default: agreed)")
      ->type_name("WORD")
      ->check(CLI::IsMember({"unordered", "fifo", "agreed", "safe"}));
  members_ = evs->add_subcommand("members",
                                 "Show the current ring configuration of this machine's daemon");
  told_groups_ = evs->add_subcommand("groups", "List the programs in each group, on all nodes");
}

std::optional<Verb> EvsVerbs::options() const {
  if (join_->parsed()) {
    EvsJoinOptions options = join_options_;
    options.groups = joined_groups_->results();
    return options;
  }
  if (send_->parsed()) {
    EvsSendOptions options = send_options_;
    options.groups = groups_->results();
    options.messages = messages_->results();
    return options;
  }
  if (members_->parsed()) return EvsMembersOptions{};
  if (told_groups_->parsed()) return EvsGroupsOptions{};
  return std::nullopt;
}

}  // namespace tools::lockctl
