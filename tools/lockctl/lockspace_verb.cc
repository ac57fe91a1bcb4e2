#include "tools/lockctl/lockspace_verb.h"

#include <charconv>

#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr const char* kRetainFooter =
    R"(In a retaining lockspace, time alone never frees a lock. The locks of a failed holder keep blocking
until it is confirmed to be harmless, and after a cold start the lockspace grants only recovery
requests. "lockctl failures" shows what to do then.

The command replaces the earlier options of the lockspace, and names each one that it removes. It
returns once the mark is in effect. Only root and lockd's user can use it.

Exit codes: 75 refused, also for any other user, or timed out; 78 lockd is too old.)";

std::optional<unsigned> octal_permissions(const std::string& text) {
  unsigned permissions = 0;
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data(), end, permissions, 8);
  if (parsed.ec != std::errc() || parsed.ptr != end || permissions > 0777) return std::nullopt;
  return permissions;
}

std::string checked_permissions(const std::string& text) {
  return octal_permissions(text) ? "" : "the permissions must be an octal number such as 660";
}

}  // namespace

void LockspaceVerb::add_to(CLI::App& app) {
  CLI::App* verb =
      app.add_subcommand("lockspace", "Leave a lockspace, or change its permissions or retention");
  verb->require_subcommand(1);
  verb->footer("\"lockctl ls --lockspaces\" lists the joined and the retaining lockspaces.");

  leave_ = verb->add_subcommand("leave", "Remove this node from a lockspace");
  leave_->footer(
      "This undoes all joins of this node. When the last node has left, the lockspace has no\n"
      "permissions any more, and every user can lock in it.\n\n"
      "Exit codes: 75 its users on this node hold locks; 77 permission.");
  leave_->add_flag("--force", force_,
                   "End the sessions that use the lockspace on this node, and drop their orphans");

  chmod_ = verb->add_subcommand("chmod", "Change the permissions of a lockspace on all nodes");
  chmod_->footer("Locking needs write permission. Locks that are held or queued are not affected.");
  chmod_->add_option("PERMISSIONS", permissions_, "An octal number as for a file, such as 660")
      ->required()
      ->check(checked_permissions);

  add_retain(*verb);
  for (CLI::App* one : {leave_, chmod_, retain_})
    one->add_option("LOCKSPACE", name_, "The lockspace")->required()->check(checked_lockspace);
}

void LockspaceVerb::add_retain(CLI::App& verb) {
  retain_ = verb.add_subcommand("retain", "Keep the locks of failed holders until recovery");
  retain_->footer(kRetainFooter);
  base::RetainingLockspace& mark = retain_options_.lockspace;
  auto* dead_writers = retain_->add_flag(
      "--dead-writers", mark.dead_writers,
      "Also retain the CW, PW and EX locks of a process that exits without releasing them");
  auto* repair = retain_->add_flag("--repair", mark.repair,
                                   "Keep retained locks until the data has been repaired");
  retain_
      ->add_flag("--exceptions", mark.exceptions,
                 "Also retain such locks if an exception ends their block in Python or C++")
      ->needs(dead_writers);
  auto* trust_exits =
      retain_->add_flag("--trust-exits", mark.trust_exits,
                        "State that no work outlives its holder, so that an exit replaces fencing");
  auto* members_only = retain_->add_flag(
      "--members-only", mark.members_only,
      "Admit only programs on the nodes, so that a cold start needs no confirmation");
  retain_->add_flag("--off", retain_options_.off, "Stop retaining locks in this lockspace")
      ->excludes(trust_exits)
      ->excludes(members_only)
      ->excludes(dead_writers)
      ->excludes(repair);
  add_change_terms(*retain_, retain_options_.dry_run, retain_options_.from, wait_);
}

std::optional<Verb> LockspaceVerb::options() const {
  if (leave_->parsed()) return LeaveLockspaceOptions{name_, force_};
  if (chmod_->parsed()) return ChmodLockspaceOptions{name_, *octal_permissions(permissions_)};
  if (!retain_->parsed()) return std::nullopt;
  RetainOptions options = retain_options_;
  options.lockspace.name = name_;
  options.wait = duration_of(wait_).value_or(options.wait);
  return options;
}

}  // namespace tools::lockctl
