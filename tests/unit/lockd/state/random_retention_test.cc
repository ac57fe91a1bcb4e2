// Random histories with retaining lockspaces, ranges and tiny limits. Each command is followed by a
// snapshot, and by a check that no lock has been freed against the rules.
#include <doctest/doctest.h>

#include <cstdlib>
#include <map>
#include <set>

#include "tests/unit/lockd/state/random_commands.h"

namespace lockd {
namespace {

class RetentionHistory {
 public:
  explicit RetentionHistory(std::uint64_t seed)
      : random_(seed),
        limits_(tiny_limits(random_)),
        commands_(random_.fork()),
        steady_(limits_),
        reloaded_(limits_) {
    ClusterSettings settings;
    settings.retaining = {{"0", random_.chance(1, 2), random_.chance(1, 2)}};
    const bool cold = random_.chance(1, 4);
    for (Bench* bench : {&steady_, &reloaded_}) {
      if (cold) {
        bench->start_cold(ring(1), 1, {}, settings);
      } else {
        bench->use(kOldestFormat, settings);
      }
    }
  }

  void step() {
    const State& state = steady_.state;
    std::map<SessionId, std::size_t> unconfirmed;
    for (const auto& [id, failure] : state.failures().all()) {
      if (!failure.harmless) unconfirmed[id] = state.locks().count_of(id);
    }
    if (random_.chance(1, 60)) {
      const Departure departure = commands_.departure();
      for (Bench* bench : {&steady_, &reloaded_}) bench->depart({departure});
    } else {
      const RandomCommands::Sent sent = next();
      for (Bench* bench : {&steady_, &reloaded_}) bench->apply(sent.origin, sent.body);
      if (std::holds_alternative<Recover>(sent.body) ||
          std::holds_alternative<ConfirmFencing>(sent.body))
        unconfirmed.clear();
    }
    REQUIRE(state.work() <= state.work_bound());
    REQUIRE(state.changes() == reloaded_.state.changes());
    REQUIRE(reloaded_.reload(limits_));
    REQUIRE(state.digest() == reloaded_.state.digest());
    for (const auto& [id, locks] : unconfirmed) REQUIRE(state.locks().count_of(id) >= locks);
    for (const auto& [id, failure] : state.failures().all()) check_can_proceed(id, failure);
  }

  const std::set<base::FailureCause>& causes() const { return causes_; }

 private:
  // A failure in the first stage has a running wait, or a holder that owes it locks.
  void check_can_proceed(SessionId id, const Failure& failure) {
    const State& state = steady_.state;
    causes_.insert(failure.cause);
    if (state.stage_of(id) != base::FailureStage::lease || state.cold()) return;
    const Session* holder = state.find(failure.holder);
    const bool is_awaited = holder != nullptr && (holder->dead() || holder->orphaned() ||
                                                  (failure.gathers && !holder->ended()));
    REQUIRE((state.find(id)->mark() || is_awaited));
  }

  RandomCommands::Sent next() {
    const State& state = steady_.state;
    if (random_.chance(1, 40)) return {kOne, NodeStopping{}};
    if (random_.chance(1, 8)) return commands_.next_http(state);
    RandomCommands::Sent sent = commands_.next(state);
    if (auto* release = std::get_if<Release>(&sent.body)) {
      if (random_.chance(1, 4)) release->flags |= base::lock_flag::aborted;
      if (random_.chance(1, 4)) release->flags |= base::lock_flag::more;
    }
    if (auto* close = std::get_if<Close>(&sent.body)) {
      close->cause = static_cast<Close::Cause>(random_.below(3));
    } else if (auto* release = std::get_if<Release>(&sent.body)) {
      if (random_.chance(1, 4)) release->flags |= base::lock_flag::lost;
    } else if (auto* join = std::get_if<JoinLockspace>(&sent.body)) {
      // A node that has joined only once can be forced to leave.
      const Lockspace* joined = state.lockspaces().find(join->lockspace);
      if (joined != nullptr && joined->member(sent.origin.node) != nullptr)
        sent.body = LeaveLockspace{{join->request}, {true, join->lockspace}};
    } else if (auto* convert = std::get_if<Convert>(&sent.body)) {
      if (random_.chance(1, 3)) convert->range = range();
    } else if (auto* all = std::get_if<AcquireAll>(&sent.body)) {
      for (AcquirePart& part : all->parts) part.range = range();
    } else if (auto* acquire = std::get_if<Acquire>(&sent.body);
               acquire != nullptr && acquire->slots == 0) {
      acquire->range = range();
      acquire->recovery = random_.chance(1, 8);
      if (!state.failures().all().empty() && random_.chance(1, 2)) sent.body = recovery(*acquire);
    }
    return sent;
  }

  // Some of them are empty.
  base::Range range() {
    const std::uint64_t start = random_.below(6);
    return random_.chance(1, 2) ? base::Range{} : base::Range{start, start + random_.below(5)};
  }

  Command::Body recovery(Acquire acquire) {
    const State& state = steady_.state;
    const auto& all = state.failures().all();
    const SessionId id =
        std::next(all.begin(), static_cast<std::ptrdiff_t>(random_.below(all.size())))->first;
    if (const auto mark = state.find(id)->mark(); mark && random_.chance(1, 2))
      return Expire{*mark};
    if (random_.chance(1, 6))
      return ConfirmFencing{{acquire.request}, {state.find(id)->at.node, "", state.next_token()}};
    if (state.locks().count_of(id) == 0 || random_.chance(1, 2))
      return Recover{{acquire.request}, {"0", id, static_cast<Recover::Step>(random_.below(3))}};
    const dlm::LockView kept = state.locks_of(id, 1).at(0);
    acquire.resource = base::text_of(kept.on.resource);
    acquire.mode = kept.mode;
    acquire.range = kept.range;
    acquire.adopts = {id, kept.lock.acquired_by};
    return acquire;
  }

  base::Random random_;
  StateLimits limits_;
  RandomCommands commands_;
  Bench steady_;
  Bench reloaded_;
  std::set<base::FailureCause> causes_;
};

TEST_CASE("every table with failures and ranges loads, and keeps its retained locks") {
  const char* wanted = std::getenv("RINGLOCK_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::strtoull(wanted, nullptr, 10) : 100;
  std::set<base::FailureCause> causes;
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) {
    CAPTURE(seed);
    RetentionHistory history(seed);
    for (int command = 0; command < 400; ++command) {
      CAPTURE(command);
      history.step();
    }
    causes.insert(history.causes().begin(), history.causes().end());
  }
  CHECK(causes.size() == base::value(base::FailureCause::cold_start) + 1U);
}

}  // namespace
}  // namespace lockd
