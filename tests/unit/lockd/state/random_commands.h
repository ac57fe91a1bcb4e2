// Random commands of well-behaved daemons whose clients ask for anything and lie about their cached
// locks. Nearly all of them are executed, so a short history reaches crowded queues and full
// tables.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {

class RandomCommands {
 public:
  struct Sent {
    Processor origin;
    Command::Body body;
  };

  // Each seed has its own numbers of names and its own favourite flags and mode.
  explicit RandomCommands(base::Random random)
      : random_(random),
        lockspaces_(random_.between(1, 2)),
        names_(random_.between(1, 3)),
        barriers_in_ten_(random_.chance(1, 3) ? 7 : random_.below(2)),
        favourite_flags_(static_cast<dlm::LockFlags>(random_.u64())),
        favourite_mode_(static_cast<dlm::Mode>(random_.below(dlm::kModes))) {}

  // One daemon leaves the ring. It may come back in a new life, or as it was.
  Departure departure() {
    const Processor gone = any_daemon();
    if (random_.chance(1, 2)) ++lives_[base::value(gone.node)];
    return {gone, ring(1)};
  }

  Sent next(const State& state) {
    std::vector<const Session*> clients;
    for (const auto& [id, session] : state.sessions()) {
      if (session.attached() && session.kind() != lockd::SessionKind::cache)
        clients.push_back(&session);
    }
    if (clients.empty() || random_.chance(1, 20)) {
      const auto uid = static_cast<std::uint32_t>(random_.below(3));
      return {any_daemon(), Open{OpenNumber{++opens_}, secret(1), instance(1), uid, uid, 7, "p"}};
    }
    if (!state.minimum_holds().all().empty() && random_.chance(1, 10)) {
      const auto [id, hold] = one_of(state.minimum_holds().all());
      return {any_daemon(), HoldTick{id, hold.milliseconds_left}};
    }
    if (!state.hold_storage().waits().empty() && random_.chance(1, 20)) {
      const std::uint64_t version = one_of(state.hold_storage().waits()).first;
      if (random_.chance(1, 2)) return {any_daemon(), HoldsOverdue{version}};
      return {any_daemon(), HoldsStored{version}};
    }
    if (random_.chance(1, 20)) return {any_daemon(), NodePresent{random_.below(8) / 7}};
    if (random_.chance(1, 8)) return of_daemons(state, *one_of(clients));
    const Session& session = *one_of(clients);
    if (random_.chance(1, 8) && !state.houses().empty()) return publish(state, clients);
    if (random_.chance(1, barriers_in_ten_ > 1 ? 5 : 20))
      return {session.at, of_lockspaces(session)};
    if (random_.chance(1, 12)) return {session.at, of_leases(state, session)};
    if (random_.chance(barriers_in_ten_, 10)) return {session.at, of_barriers(state, session)};
    return {session.at, of_locks(state, session)};
  }

  // Numbers are repeated, reused and acknowledged in any order, and some sessions have ended.
  Sent next_http(const State& state) {
    const auto& sessions = state.http_sessions().all();
    if (sessions.empty() || random_.chance(1, 20))
      return {any_daemon(), OpenHttp{{}, secret(1).bits, "c", 3, 5000, false, "label", "::1"}};
    const Session& session = *state.find(one_of(sessions).first);
    const HttpCredentials credentials{{session.id, secret(1).bits}, "c"};
    if (random_.chance(1, 20)) return {any_daemon(), RenewHttp{{{{}, credentials}}}};
    if (random_.chance(1, 40)) return {any_daemon(), CloseHttp{{}, credentials}};
    if (random_.chance(1, 40) && session.mark()) return {any_daemon(), Expire{*session.mark()}};
    const std::uint64_t acknowledged = base::value(session.acknowledged) + random_.below(4) / 3;
    HttpOperation operation{below<HttpOperation::Kind>(random_.chance(1, 2) ? 1 : 3),
                            below<RequestId>(acknowledged + 10),
                            lockspace(),
                            name(),
                            random_.chance(1, 2),
                            below<std::uint16_t>(random_.chance(1, 4) ? 4 : 1),
                            below<HttpOperation::Wait>(random_.chance(1, 2) ? 1 : 3),
                            random_.chance(1, 2),
                            below<std::uint32_t>(400'000)};
    if (random_.chance(1, 3)) {
      operation.kind = static_cast<HttpOperation::Kind>(3 + random_.below(3));
      operation.value = name();
      operation.parties = below<std::uint32_t>(5);
    }
    return {
        any_daemon(),
        OperateHttp{{}, credentials, RequestId{acknowledged}, operation, random_.chance(1, 20)}};
  }

 private:
  template <typename List>
  typename List::value_type one_of(const List& list) {
    return *std::next(list.begin(), static_cast<std::ptrdiff_t>(random_.below(list.size())));
  }

  template <typename Enum>
  Enum below(std::uint64_t bound) {
    return static_cast<Enum>(random_.below(bound));
  }

  Processor any_daemon() {
    const auto node = static_cast<std::uint32_t>(random_.between(1, 3));
    return daemon(node, 1 + lives_[node]);
  }

  std::string lockspace() { return std::to_string(random_.below(lockspaces_)); }
  std::string name() { return std::to_string(random_.below(names_)); }
  dlm::Mode mode() {
    return random_.chance(1, 2) ? favourite_mode_ : below<dlm::Mode>(dlm::kModes);
  }
  dlm::Owner owner() { return below<dlm::Owner>(4); }

  dlm::LockFlags flags(dlm::LockFlags legal) {
    namespace flag = base::lock_flag;
    const auto some = [&] { return static_cast<dlm::LockFlags>(random_.u64()); };
    dlm::LockFlags flags = (favourite_flags_ | flag::notify) & some();
    if (random_.chance(2, 3)) flags &= ~(flag::expedite | flag::adopt_orphan | flag::no_queue);
    return random_.chance(1, 4) ? 0 : flags & legal;
  }

  // Earlier requests count as answered, and `parts` numbers are used.
  Request request(const Session& session, std::uint64_t parts = 1) {
    std::uint64_t& last = requests_[session.id];
    const Request request{session.id, session.generation, RequestId{last + 1},
                          RequestId{last - std::min<std::uint64_t>(last, random_.below(3))}};
    last += parts;
    return request;
  }

  Sent of_daemons(const State& state, const Session& client) {
    const Session& any = *state.find(one_of(state.sessions()).first);
    switch (random_.below(10)) {
      case 0:
      case 1:
        return {any_daemon(), Resume{any.id, Generation{base::value(any.generation) + 1}, secret(1),
                                     instance(1)}};
      case 2:
        return {client.at, Detached{client.id, client.generation}};
      case 3:
      case 4:
        return {client.at, Close{client.id, client.generation}};
      case 5:
      case 6:
        if (state.orphans().empty()) break;
        return {any_daemon(), Expire{one_of(state.orphans())}};
      case 7:
        return {any_daemon(), ColdEnd{ring(1)}};
      default:
        break;
    }
    return {any_daemon(), Purge{}};
  }

  // The clients have chosen the ids, tokens, modes and owners of the holds.
  Sent publish(const State& state, const std::vector<const Session*>& clients) {
    const Session& house = *state.find(one_of(state.houses()));
    Publish publish{house.id, {}};
    for (const dlm::LockView& right : state.locks_of(house.id, random_.between(1, 3))) {
      publish.rights.push_back({right.lock.acquired_by, {}});
      for (std::uint64_t left = random_.below(6); left > 0; --left) {
        const Session& holder = *one_of(clients);
        const std::uint64_t id = random_.chance(1, 2) ? ++requests_[holder.id] : random_.below(40);
        publish.rights.back().holds.push_back(
            {holder.id, random_.chance(1, 8) ? Generation{9} : holder.generation, RequestId{id},
             Token{base::value(right.token) + random_.below(random_.chance(1, 8) ? 300 : 3)},
             random_.chance(1, 2) ? dlm::Mode::pr : mode(), owner()});
      }
    }
    return {house.opened_by, publish};
  }

  Command::Body of_lockspaces(const Session& session) {
    switch (random_.below(8)) {
      case 0:
        return LeaveLockspace{request(session), random_.chance(1, 2), lockspace()};
      case 1:
        return DropOrphans{request(session), any_daemon().node, 0,
                           random_.chance(1, 2) ? lockspace() : ""};
      default:
        return JoinLockspace{request(session), below<JoinLockspace::Kind>(3), 0666, lockspace()};
    }
  }

  Command::Body of_locks(const State& state, const Session& session) {
    namespace flag = base::lock_flag;
    const std::vector<dlm::LockView> locks = state.locks_of(session.id, 100);
    const std::uint64_t kind = random_.below(locks.empty() ? 7 : 16);
    if (kind == 0) {
      const std::uint64_t parts = random_.between(1, 3);
      AcquireAll all{request(session, parts), flags(dlm::kForAll), owner(), 0, {}};
      while (all.parts.size() < parts) all.parts.push_back({lockspace(), name(), mode()});
      return all;
    }
    if (kind == 1) {
      return Acquire{request(session),       lockspace(), name(), dlm::Mode::ex,
                     flags(flag::for_slots), owner(),     0,      below<std::uint16_t>(4)};
    }
    if (kind < 7) {
      return Acquire{request(session),         lockspace(), name(), mode(),
                     flags(flag::for_request), owner(),     0};
    }
    const dlm::LockView lock = one_of(locks);
    const RequestId id = lock.lock.acquired_by;
    const dlm::ValueBlock value{below<std::byte>(256)};
    if (random_.chance(1, 10)) return KeepLock{request(session), id, below<std::uint32_t>(400'000)};
    if (lock.waiting && kind < 10) return Cancel{request(session), id};
    if (lock.waiting && kind == 10) {
      return EndDeadlock{
          session.id, session.generation, id, lock.request, {{lock.lock, lock.lock}}};
    }
    if (kind < 12)
      return Convert{request(session), id, mode(), flags(flag::for_conversion), 0, value};
    const dlm::LockFlags keep = random_.chance(1, 2) ? flag::keep : 0;
    return Release{request(session), id, lock.token, flags(flag::for_release) | keep, value};
  }

  // The target of a revocation can be any session, also an ended one, or a minimum hold.
  Command::Body of_leases(const State& state, const Session& session) {
    const auto& holds = state.minimum_holds().all();
    const SessionId target = !holds.empty() && random_.chance(1, 4)
                                 ? one_of(holds).first
                                 : one_of(state.sessions()).first;
    const std::vector<dlm::LockView> locks = state.locks_of(target, 100);
    if (locks.empty() || random_.chance(1, 2)) {
      return RaiseLease{session.id, session.generation, std::chrono::seconds(random_.below(20)),
                        random_.chance(1, 2)};
    }
    const dlm::LockView lock = one_of(locks);
    return Revoke{request(session), target, lock.lock.acquired_by, lock.token,
                  random_.chance(3, 4)};
  }

  Command::Body of_barriers(const State& state, const Session& session) {
    const barrier::Name at{lockspace(), name()};
    BarrierSettings settings;
    settings.parties = random_.chance(1, 2) ? 0 : below<std::uint32_t>(5);
    settings.unit = below<barrier::Unit>(2);
    settings.on_death = below<barrier::OnDeath>(3);
    settings.two_steps = random_.chance(1, 2);
    settings.auto_delete = random_.chance(1, 2);
    const std::string value(random_.below(3), 'v');
    const std::vector<barrier::Standing> standings = state.barriers().standing_of(session.id);
    const barrier::Standing standing = standings.empty() ? barrier::Standing{} : one_of(standings);
    switch (random_.below(24)) {
      case 0:
        return BarrierCreate{request(session), at, settings};
      case 1:
        return BarrierChange{request(session), at, below<barrier::Attribute>(3), settings.parties};
      case 2:
        return BarrierWithdraw{request(session), at, standing.request};
      case 3:
        return BarrierCancel{request(session), at};
      case 4:
        return BarrierDelete{request(session), at, random_.chance(1, 2)};
      case 5:
        return BarrierTimeOut{standing.key};
      case 6:
      case 7:
      case 8:
        return BarrierLeave{request(session), standing.key.generation, value};
      default:
        break;
    }
    if (random_.chance(1, 2)) return BarrierAcknowledge{{{session.id, standing.key}}};
    if (random_.chance(1, 2)) return BarrierArrive{request(session), at, std::nullopt, value};
    return BarrierArrive{request(session), at, settings, value};
  }

  base::Random random_;
  std::uint64_t lockspaces_;
  std::uint64_t names_;
  std::uint64_t barriers_in_ten_;
  dlm::LockFlags favourite_flags_;
  dlm::Mode favourite_mode_;
  std::uint64_t opens_ = 0;
  std::map<std::uint32_t, std::uint64_t> lives_;
  std::map<SessionId, std::uint64_t> requests_;
};

// Limits that a short history reaches.
inline StateLimits tiny_limits(base::Random& random) {
  StateLimits limits;
  limits.sessions.sessions_max = random.between(3, 12);
  limits.sessions.sessions_per_user_max = 4;
  limits.sessions.unacknowledged_max = 8;
  limits.locks.locks = random.between(4, 60);
  limits.locks.resources = random.between(2, 8);
  limits.lockspaces.lockspaces = random.between(1, 3);
  limits.lockspaces.per_session = random.between(1, 3);
  limits.barriers.barriers = random.between(2, 8);
  limits.barriers.participants = random.between(2, 6);
  limits.barriers.places = random.between(4, 30);
  limits.barriers.outcomes_per_session = random.between(2, 5);
  limits.barriers.value_bytes = random.between(4, 30);
  limits.purge_step = random.between(1, 4);
  limits.looks = random.chance(1, 2) ? random.between(1, 8) : kLooksForCommand;
  return limits;
}

}  // namespace lockd
