#include "tools/lockctl/revoke.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <iostream>
#include <thread>
#include <utility>
#include <vector>

#include "liblock/api/handle.h"
#include "liblock/reports/duration.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/ask/lease_query.h"
#include "tools/lockctl/ask/revocable.h"
#include "tools/lockctl/run/patience.h"

namespace tools::lockctl {
namespace {

constexpr base::Duration kGrantPollInterval = std::chrono::milliseconds(100);

// The wait for a lease starts again when the holder's node fails or the ring changes.
constexpr base::Duration kWaitBeyondLease = std::chrono::seconds(60);

constexpr std::size_t kTokensNamedMax = 8;

std::string tokens_in_words(const std::vector<Revocable>& grants) {
  std::string words = grants.size() == 1 ? "token " : "tokens ";
  for (std::size_t i = 0; i < std::min(grants.size(), kTokensNamedMax); ++i)
    words += (i == 0 ? "" : ", ") + std::to_string(grants[i].token());
  return words + (grants.size() > kTokensNamedMax ? " and others" : "");
}

class Revocation {
 public:
  Revocation(const RevokeOptions& options, std::string lockspace, std::string socket, bool json)
      : options_(options),
        lockspace_(std::move(lockspace)),
        socket_(std::move(socket)),
        name_(printable(options.name)),
        json_(json) {}

  AdminResult run() {
    if (Step done = check_may_revoke(); !done) return base::error(done.error());
    const auto grant = find_grant();
    if (!grant) return base::error(grant.error());
    say(text_of(options_.name, *grant));
    AdminReport report;
    report.details = {{"name", text(options_.name)},
                      {"token", grant->token()},
                      {"holder", holder_json(*grant)},
                      {"ended", false}};
    const bool retains = !list_failures().marks.empty();
    if (retains)
      say("The lockspace retains locks, so a revocation alone does not free this one.\n");
    const bool ends_lease = options_.holder_stopped && !grant->is_minimum_hold();
    if (ends_lease) {
      if (Step done = declare_stopped(*grant, true); !done) return base::error(done.error());
      say(warning_on_statement(*grant));
    }
    if (options_.dry_run) return report;

    // A second revocation changes nothing, so it needs no confirmation.
    if (!grant->session.revoked || ends_lease) {
      Step done = confirm(*grant);
      if (done) done = submit(*grant);
      if (done && ends_lease) done = declare_stopped(*grant, false);
      if (!done) return base::error(done.error());
      report.changed = true;
    }
    if (!grant->is_minimum_hold() && !grant->lock.orphan && !ends_lease) {
      say("The grant is revoked. It ends when the holder exits, or else within about " +
          format_duration(grant->session.lease) + ".\n");
    }
    if (options_.wait == base::Duration(0)) return report;
    if (Step done = await_end(*grant); !done) return base::error(done.error());
    report.details["ended"] = true;
    report.lines.push_back("The grant with token " + std::to_string(grant->token()) +
                           " has ended.");
    if (retains) add_retention(report, *grant);
    return report;
  }

 private:
  using Step = base::Result<void, Failure>;

  FailureList list_failures() const {
    const auto query = Query::connect(socket_);
    if (!query) return {};
    return query->failures(lockspace_.empty() ? "default" : lockspace_).value_or(FailureList{});
  }

  // The command that ends the grant also retains the lock [safety rule 101].
  void add_retention(AdminReport& report, const Revocable& grant) const {
    FailureList list = list_failures();
    std::erase_if(list.failures,
                  [&](const ShownFailure& one) { return one.holder != grant.lock.session; });
    report.details["retained"] = or_null(list.quorate, !list.failures.empty());
    report.details["failures"] = failures_json(list.failures);
    if (!list.quorate)
      report.lines.emplace_back("Run \"lockctl failures\" to see whether the lock is retained.");
    if (!list.failures.empty())
      report.lines.emplace_back("The lock is now retained, and still blocks other requests.");
    for (const ShownFailure& one : list.failures)
      report.lines.insert(report.lines.end(), {summary_of(one), advice_on(one)});
  }

  // Each step has a session of its own, because a session would expire while the user decides.
  base::Result<Client, Failure> open_session() const {
    lock_options options{};
    options.command = "lockctl revoke";
    Patience patience(std::nullopt);
    return connect(options, socket_, patience, AtLimit::fail, [](const std::string&) {});
  }

  // The daemon checks the user before it looks for the grant. So a revocation that
  // names no grant finds that error before the user is asked anything.
  Step check_may_revoke() const {
    const auto session = open_session();
    if (!session) return base::error(session.error());
    const int error = (*session)->client.revoke({});
    if (error != LOCK_ERROR_NOT_FOUND)
      return base::error(failure_of(error, session->get(), socket_));
    return {};
  }

  base::Result<Revocable, Failure> find_grant() const {
    auto query = Query::connect(socket_);
    if (!query) return base::error(query.error());
    auto showing = query->locks_on(lockspace_, options_.name);
    if (!showing) return base::error(showing.error());
    if (showing->stale) return base::error(query->failure(LOCK_ERROR_NOT_QUORATE));
    query->add_failures({&*showing, 1});
    query->add_names({&*showing, 1});
    auto grant = choose(narrowed(*showing, options_.range));
    if (!grant) return grant;
    const auto leases = ask_leases(*query, {grant->lock.session});
    if (!leases) return base::error(leases.error());
    grant->session = leases->sessions.front();
    return grant;
  }

  base::Result<Revocable, Failure> choose(const Showing& showing) const {
    const std::vector<Revocable> grants = revocable_grants(showing);
    if (grants.empty() && !showing.failures.empty()) {
      return base::error(Failure{kLost, "nothing was revoked, because no program holds " + name_ +
                                            ". " + explanation_of(showing.failures.front())});
    }
    if (grants.empty()) {
      const bool is_blocked = std::ranges::any_of(showing.locks, &ShownLock::granted);
      return base::error(Failure{
          kLost, "nothing was revoked, because no program holds " + name_ +
                     (is_blocked ? ". The cluster is waiting for old leases to expire" : "")});
    }
    if (options_.token) {
      const auto found = std::ranges::find(grants, *options_.token, &Revocable::token);
      if (found != grants.end()) return *found;
      Failure failure = has_ended(*options_.token);
      failure.message += ". The lock is now held with " + tokens_in_words(grants);
      return base::error(failure);
    }
    if (grants.size() == 1) return grants.front();
    say(text_of(showing));
    return base::error(Failure{kUsage, name_ + " has several holders, with " +
                                           tokens_in_words(grants) + "; choose one with --token"});
  }

  Step confirm(const Revocable& grant) const {
    if (grant.other_locks() > 0 && !options_.force) return base::error(has_other_locks());
    if (options_.token) return {};
    if (!json_ && isatty(STDIN_FILENO) == 1 && isatty(STDOUT_FILENO) == 1) {
      say("Revoke this grant? [y/N] ");
      std::string answer;
      std::getline(std::cin, answer);
      if (answer == "y" || answer == "Y" || answer == "yes") return {};
    }
    return base::error(Failure{
        kUsage, "nothing was revoked. To revoke this grant, repeat the command with --token " +
                    std::to_string(grant.token())});
  }

  // The daemon compares the session, the request and the token, so a later grant is never affected.
  Step submit(const Revocable& grant) const {
    const auto session = open_session();
    if (!session) return base::error(session.error());
    const ShownLock& lock = grant.lock;
    const int error =
        (*session)->client.revoke({lock.session, lock.request, lock.token, options_.force});
    if (error == 0) return {};
    if (error == LOCK_ERROR_NOT_FOUND) return base::error(has_ended(grant.token()));
    if (error == LOCK_ERROR_BUSY) return base::error(has_other_locks());
    const Failure failure = liblock::reports::failure_of_hold(error, session->get(), socket_);
    if (failure.reason != liblock::reports::kHoldNotStored &&
        (error == LOCK_ERROR_LOST || is_transient(error))) {
      return base::error(Failure{
          kUnavailable,
          "the daemon or the quorum was lost, so it is unknown whether the grant was revoked; "
          "repeat the command with --token " +
              std::to_string(grant.token())});
    }
    return base::error(failure);
  }

  // The statement is about the holder's own machine, which need not be a node.
  static std::string warning_on_statement(const Revocable& grant) {
    const std::string holder = grant.session.http
                                   ? "the HTTP client at " + printable(grant.session.http->address)
                                   : "process " + std::to_string(grant.lock.pid) + " on " +
                                         machine_text(grant.lock.node, grant.lock.identity);
    return "You state that " + holder +
           " has stopped. If it has not, it works at the same time as the next holder.\n";
  }

  Step declare_stopped(const Revocable& grant, bool only_try) const {
    const auto query = Query::connect(socket_);
    if (!query) return base::error(query.error());
    for (const Patience patience(kPatience);; std::this_thread::sleep_for(kGrantPollInterval)) {
      const auto answer =
          query->end_wait(protocol::EndSessionWait{0, grant.lock.session, only_try});
      if (!answer) return base::error(answer.error());
      const bool is_busy = answer->outcome == protocol::ChangeOutcome::under_way;
      if (!is_busy && answer->outcome != protocol::ChangeOutcome::refused) return {};
      if (is_busy && !patience.is_over()) continue;
      return base::error(
          Failure{is_busy ? kUnavailable : kBusy,
                  std::string(only_try ? "nothing was revoked"
                                       : "the revoked grant lasts until its lease expires") +
                      ", because " + answer->text + ". Try again later, or omit --holder-stopped"});
    }
  }

  Step await_end(const Revocable& grant) const {
    const Patience patience(options_.wait.value_or(grant.session.lease + kWaitBeyondLease));
    while (!is_known_to_be_over(grant.lock)) {
      if (patience.is_over()) {
        return base::error(
            Failure{kBusy,
                    "the grant is revoked, but it has not ended yet; to wait longer, repeat the "
                    "command with --token " +
                        std::to_string(grant.token())});
      }
      std::this_thread::sleep_for(kGrantPollInterval);
    }
    return {};
  }

  // The token is not compared, because a conversion changes it.
  bool is_known_to_be_over(const ShownLock& grant) const {
    auto query = Query::connect(socket_);
    if (!query) return false;
    const auto showing = query->locks_on(lockspace_, options_.name);
    if (!showing || showing->stale) return false;
    return std::ranges::none_of(showing->locks, [&](const ShownLock& lock) {
      // After a cold start, a reservation without a session stands for all earlier holders.
      return lock.granted && (value(lock.session) == 0 ||
                              (lock.session == grant.session && lock.request == grant.request));
    });
  }

  Failure has_ended(std::uint64_t token) const {
    return {kLost, "nothing was revoked, because " + name_ + " is not held with token " +
                       std::to_string(token) + " any more"};
  }

  static Failure has_other_locks() {
    return {kBusy,
            "nothing was revoked, because the holder would lose its other locks too; use --force "
            "to accept that"};
  }

  void say(const std::string& words) const {
    if (json_) return;
    std::fputs(words.c_str(), stdout);
    std::fflush(stdout);
  }

  const RevokeOptions& options_;
  std::string lockspace_;
  std::string socket_;
  std::string name_;  // In printable form.
  bool json_;
};

}  // namespace

AdminResult revoke_grant(const RevokeOptions& options, const std::string& lockspace,
                         const std::string& socket, bool json) {
  return Revocation(options, lockspace, socket, json).run();
}

}  // namespace tools::lockctl
