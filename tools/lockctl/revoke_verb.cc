#include "tools/lockctl/revoke_verb.h"

#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr const char* kRevokeFooter = R"(Examples:
  lockctl revoke backup                  shows the holder, and asks before it acts
  lockctl revoke backup --token 4711     revokes exactly this grant, without asking

The cluster stops renewing the holder's lease. The lock is released when the holder exits, or at the
latest when its lease has expired. The command waits for that. It also ends a minimum hold, and
waits until a majority of the nodes has stored that.
In a retaining lockspace the lock is retained instead, and the command says how to free it.

All locks of a program share one lease, so the holder loses its other locks too. A program that hangs
may wake up and continue without the lock, so the protected resource must check fencing tokens.

If the holder's machine has failed, --holder-stopped saves the wait for its lease. If the program still
runs, it then works at the same time as the next holder. A holder that is connected is refused.

Only root and lockd's user can revoke a lock, and only on a node. The revocation is logged.

Exit codes:
  64 the grant was not confirmed, or --token is needed
  75 the holder has other locks and --force is missing, it has not stopped, or the wait timed out
  79 the grant has already ended, so nothing was revoked
  69 no daemon, no quorum, or the disks could not store the end of a minimum hold
  77 permission, 78 lockd is too old, 70 internal)";

std::string checked_fencing_token(const std::string& text) {
  return number_of(text) ? "" : "expected a fencing token, as \"lockctl show\" prints it";
}

}  // namespace

CLI::App* RevokeVerb::add_to(CLI::App& app) {
  verb_ = app.add_subcommand("revoke", "Take a lock away from its holder, or end a minimum hold");
  verb_->footer(kRevokeFooter);
  verb_->add_option("NAME", options_.name, "The lock")->required()->check(checked_name);
  verb_->add_option("--token", token_, "Revoke the grant with this fencing token, without asking")
      ->type_name("TOKEN")
      ->check(checked_fencing_token);
  add_range(*verb_, options_.range, "Consider only the holders that overlap this range");
  verb_->add_flag("--force", options_.force, "Revoke the grant even if its holder has other locks");
  verb_->add_flag(
      "--holder-stopped", options_.holder_stopped,
      "State that the holder has stopped, and free its locks without waiting for its lease");
  verb_->add_flag("-n,--dry-run", options_.dry_run, "Show the holder without revoking anything");
  verb_
      ->add_option("-w,--wait", wait_,
                   "Wait up to this long for the grant to end, or not at all if it is 0 (default: "
                   "the holder's lease plus 60s)")
      ->type_name("TIME")
      ->check(checked_duration);
  return verb_;
}

std::optional<Verb> RevokeVerb::options() const {
  if (!verb_->parsed()) return std::nullopt;
  RevokeOptions options = options_;
  options.token = number_of(token_);
  options.wait = duration_of(wait_);
  return options;
}

}  // namespace tools::lockctl
