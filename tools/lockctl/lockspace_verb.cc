#include "tools/lockctl/lockspace_verb.h"

#include <charconv>

#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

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
  CLI::App* verb = app.add_subcommand("lockspace", "Leave a lockspace, or change its permissions");
  verb->require_subcommand(1);
  verb->footer("\"lockctl ls --lockspaces\" lists the joined lockspaces.");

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

  for (CLI::App* one : {leave_, chmod_})
    one->add_option("LOCKSPACE", name_, "The lockspace")->required()->check(checked_lockspace);
}

std::optional<Verb> LockspaceVerb::options() const {
  if (leave_->parsed()) return LeaveLockspaceOptions{name_, force_};
  if (chmod_->parsed()) return ChmodLockspaceOptions{name_, *octal_permissions(permissions_)};
  return std::nullopt;
}

}  // namespace tools::lockctl
