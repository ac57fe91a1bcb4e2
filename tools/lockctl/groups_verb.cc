#include "tools/lockctl/groups_verb.h"

#include <charconv>
#include <cstdint>

#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr const char* kGroupsFooter = R"(Example, between the restarts of two members:
  lockctl groups store --wait 2m

This lists the groups that have a state, or a member that rejoins. The states are:
  complete      The member has every confirmed write.
  incomplete    The member is loading, or its group is waiting for other copies.
  absent        The copy is not in the group, but may return.
  running       The copy is absent, but its process is known to be alive.
  unlisted      The group has not confirmed a write yet.
  unprotected   A member with an outdated library can lose confirmed writes without notice.
  stateless     The member has no state.

Exit codes: 75 with --wait, a copy is still incomplete, absent or running; 69 no daemon or no quorum;
64 usage, 77 permission, 78 lockd is too old.)";

constexpr const char* kGiveUpCopiesFooter = R"(Example:
  lockctl groups give-up store

A group confirms no writes while an absent copy may have newer ones. Use this command if that copy
will not return. Writes that only the copy has are lost, and the members are notified in a view.
A copy that is present or running cannot be given up.

Exit codes: 75 refused or timed out; 69 no daemon or no quorum; 64 usage, 77 permission,
78 lockd is too old.)";

// Returns 0 unless the text is the number of a copy.
std::uint64_t copy_number_of(const std::string& text) {
  std::uint64_t number = 0;
  const char* end = text.data() + text.size();
  const auto [rest, error] = std::from_chars(text.data(), end, number, 16);
  return error == std::errc() && rest == end ? number : 0;
}

std::string checked_copy(const std::string& text) {
  if (copy_number_of(text) != 0) return {};
  return "a copy must be a hexadecimal number from the column COPY of \"lockctl groups\"";
}

}  // namespace

void GroupsVerb::add_to(CLI::App& app) {
  verb_ = app.add_subcommand("groups", "List the copies of each group's state, or give some up");
  verb_->footer(kGroupsFooter)->require_subcommand(0, 1);
  verb_->add_option("GROUP", group_, "List only this group")->check(checked_group);
  verb_->add_option("-w,--wait", wait_, "Wait up to this long until all copies are complete")
      ->type_name("TIME")
      ->check(checked_duration);
  give_up_ = verb_->add_subcommand("give-up", "Let a group continue without its absent copies");
  give_up_->footer(kGiveUpCopiesFooter);
  give_up_->add_option("GROUP", group_, "The name of the group")->required()->check(checked_group);
  give_up_->add_option("COPY", copy_, "Give up only this copy (default: all that are absent)")
      ->check(checked_copy);
  give_up_->add_option("-w,--wait", wait_, "Wait up to this long for the result (default: 30s)")
      ->type_name("TIME")
      ->check(checked_duration);
}

std::optional<Verb> GroupsVerb::options() const {
  if (!verb_->parsed()) return std::nullopt;
  const auto wait = duration_of(wait_);
  if (!give_up_->parsed()) return GroupsOptions{group_, wait};
  GiveUpOptions options{group_, copy_number_of(copy_)};
  options.wait = wait.value_or(options.wait);
  return options;
}

}  // namespace tools::lockctl
