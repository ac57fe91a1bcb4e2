#include "tools/lockctl/hold/hold_verbs.h"

#include "liblock/reports/value.h"
#include "tools/lockctl/common/shared_options.h"

namespace tools::lockctl {
namespace {

constexpr const char* kHoldFooter = R"(Example, from a script:
  token=$(lockctl lock jobs --wait 10s) || exit
  lockctl convert jobs --mode PR --value "batch 7"
  lockctl unlock jobs

The lock belongs to the shell or program that called "lockctl lock", and is released when that process
exits. $( ... ) and ( ... ) count as part of their shell. A background subshell has its own locks,
which are released when it exits, so parallel workers wait for each other:
  for i in 1 2 3; do
    ( token=$(lockctl lock jobs --wait 20s) || exit
      ./work $i
      lockctl unlock jobs ) &
  done
  wait
A background subshell can also release the locks that its shell held when the subshell started.

--follow PID releases the lock when another process exits. --detach keeps it until it is unlocked:
by the shell that took it, interactively at any terminal of this user, or with --detached.
If LOCKCTL_SESSION is set, the lock belongs to all programs of this user that have the same
LOCKCTL_SESSION. It is still released when the shell that took it exits.

"lockctl lock" prints the lock's fencing token and, with --read-value, its value on a second line.
--json prints all details. A lock can be lost if the daemon or the quorum is unavailable for too
long, so run "lockctl held NAME" before each action that the lock protects, and pass the token to
the protected resource.

Deadlocks between scripts that wait for each other in a cycle are not detected, so use --wait.

Exit codes:
  75 the lock is busy, or waiting for it would deadlock
  79 the lock is not held, or was lost or revoked
  69 no daemon or no quorum; 64 usage, 77 permission, 78 configuration, 70 internal)";

std::string checked_lock_value(const std::string& text) {
  const auto value = parse_value(text);
  return value ? std::string() : value.error();
}

CLI::App* add_verb(CLI::App& app, const char* verb, const char* help, std::string& name) {
  CLI::App* added = app.add_subcommand(verb, help);
  added->footer(kHoldFooter);
  added->add_option("NAME", name, "The lock")->required()->check(checked_name);
  return added;
}

}  // namespace

std::vector<CLI::App*> HoldVerbs::add_to(CLI::App& app) {
  lock_ = add_verb(app, "lock", "Take a lock for the calling script, and print its fencing token",
                   name_);
  lock_request_.add_to(*lock_);
  add_lease(*lock_, lease_, kJobLeaseText);
  lock_->add_flag("--read-value", lock_options_.read_value, "Also print the lock's value");
  lock_
      ->add_flag("--recovery", lock_options_.recovery,
                 "Take the lock for a repair, like \"lockctl run --recovery\". It is retained "
                 "unless you release it with \"lockctl unlock\"")
      ->excludes("--read-value");
  auto* follow =
      lock_->add_option("--follow", lock_options_.follow,
                        "Release the lock when this process exits (default: the calling shell)");
  follow->type_name("PID")->check(CLI::PositiveNumber);
  lock_
      ->add_flag("--detach", lock_options_.detach,
                 "Keep the lock until it is unlocked, even if the caller exits")
      ->excludes(follow);

  convert_ = add_verb(
      app, "convert",
      "Change the mode of a lock taken with \"lockctl lock\", and print its new token", name_);
  convert_request_.add_to(*convert_);
  auto* value = add_value(*convert_);
  convert_
      ->add_flag("--read-value", convert_options_.read_value,
                 "Also print the lock's value when converting to a stronger mode")
      ->excludes(value);
  add_detached(*convert_);

  unlock_ = add_verb(app, "unlock", "Release a lock taken with \"lockctl lock\"", name_);
  add_value(*unlock_);
  add_detached(*unlock_);
  held_ = add_verb(
      app, "held",
      "Check that a lock taken with \"lockctl lock\" is still held, and print its token", name_);
  add_detached(*held_);

  add_range(*lock_, range_)->excludes("--read-value");
  const std::string names_lock = "Refer to the lock that was taken with this range";
  add_range(*convert_, range_, names_lock)->excludes("--value")->excludes("--read-value");
  add_range(*unlock_, range_, names_lock)->excludes("--value");
  add_range(*held_, range_, names_lock);
  return {lock_, convert_, unlock_, held_};
}

std::optional<Verb> HoldVerbs::options() const {
  if (lock_->parsed()) {
    LockOptions options = lock_options_;
    options.name = name_;
    options.mode = lock_request_.mode().value_or(base::LockMode::ex);
    options.wait = lock_request_.wait();
    options.range = range_;
    options.lease = job_lease_of(lease_);
    return options;
  }
  if (convert_->parsed()) return convert_options();
  if (unlock_->parsed()) return UnlockOptions{name_, value_of(*unlock_), detached_, range_};
  if (held_->parsed()) return HeldOptions{name_, detached_, range_};
  return std::nullopt;
}

ConvertOptions HoldVerbs::convert_options() const {
  ConvertOptions options = convert_options_;
  options.name = name_;
  const auto mode = convert_request_.mode();
  if (!mode) throw CLI::RequiredError("--mode, -s or -x");
  options.mode = *mode;
  options.wait = convert_request_.wait();
  options.value = value_of(*convert_);
  options.range = range_;
  options.detached = detached_;
  return options;
}

void HoldVerbs::add_detached(CLI::App& verb) {
  verb.add_flag("--detached", detached_,
                "Refer to a lock taken with \"lock --detach\", even by another shell");
}

CLI::Option* HoldVerbs::add_value(CLI::App& verb) {
  return verb
      .add_option("--value", value_,
                  "Store this as the lock's value, which requires mode EX or PW: text of up to 32 "
                  "bytes, or 0x and hexadecimal digits")
      ->type_name("V")
      ->check(checked_lock_value);
}

std::optional<base::ValueBlock> HoldVerbs::value_of(const CLI::App& verb) const {
  if (verb.count("--value") == 0) return std::nullopt;
  return *parse_value(value_);
}

}  // namespace tools::lockctl
