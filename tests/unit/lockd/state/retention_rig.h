// A table whose lockspace "disk" retains locks, with a holder on node 1 and root on node 2.
#pragma once

#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/lockd/state/state_fixture.h"

namespace lockd {

struct RetentionRig : Bench {
  using Mode = dlm::Mode;

  explicit RetentionRig(const StateLimits& chosen = {}) : Bench(chosen), limits(chosen) { start(); }

  void start() {
    mark({"disk"});
    for (const Processor& node : {kOne, kTwo}) apply(node, NodePresent{1});
    holder = program(kOne);
    root = program(kTwo, 0);
  }
  void mark(const base::RetainingLockspace& lockspace) {
    ClusterSettings settings;
    settings.retaining = {lockspace};
    use(kNewestFormat, settings);
    state.set_lease_terms({std::chrono::seconds(15), {{kOne.node, std::chrono::seconds(2)}}});
  }

  Client program(Processor at, std::uint32_t uid = 1000, const std::string& text = "writer") {
    const Open command{OpenNumber{++opens}, secret(1), instance(1), uid, uid, 7, text};
    return {at, only<Opened>(apply(at, command)).at(0).session};
  }

  template <typename What>
  Reply ask(Client& by, const What& what) {
    by.acknowledged = by.next - 1;
    return only<Replied>(apply(by.at, SessionCommand<What>{{by.request(by.next++)}, what}))
        .at(0)
        .reply;
  }
  Reply lock(Client& by, const std::string& name, Mode mode = Mode::ex, base::LockFlags flags = 0) {
    return ask(by, liblock::operations::Acquire{"disk", name, mode, flags});
  }
  Status unlock(Client& by, const Reply& grant, base::LockFlags flags = 0) {
    return ask(by, liblock::operations::Release{grant.request, grant.token, flags}).status;
  }
  bool is_free(const std::string& name, Mode mode = Mode::ex) {
    purge();
    const Reply tried = lock(root, name, mode, base::lock_flag::no_queue);
    return tried.status == Status::granted && unlock(root, tried) == Status::released;
  }

  void close(const Client& who, Close::Cause cause) {
    apply(who.at, Close{who.session, who.generation, cause});
    purge();
  }
  void cut_off() { depart({{kOne, std::exchange(now_ring, ring(now_ring.sequence + 1))}}); }
  void purge() {
    REQUIRE(reload(limits));
    while (state.purge_pending()) apply(kTwo, Purge{});
    REQUIRE(reload(limits));
  }

  // Every wait that is running now comes to its end.
  void let_time_pass() {
    std::vector<Mark> marks;
    for (const auto& [id, session] : state.sessions()) {
      if (const auto waits = session.mark()) marks.push_back(*waits);
    }
    for (const Mark& due : marks) apply(kTwo, Expire{due});
    purge();
  }

  SessionId last_failure() const {
    REQUIRE(!state.failures().all().empty());
    return state.failures().all().rbegin()->first;
  }
  base::FailureCause cause() const { return state.failures().find(last_failure())->cause; }
  base::FailureStage stage() const { return state.stage_of(last_failure()); }

  Status recover(SessionId failure, Recover::Step step = Recover::Step::holder_stopped) {
    return ask(root, liblock::operations::Recover{"disk", failure, step}).status;
  }
  Status confirm_fencing(std::uint64_t ticket, const std::string& agent = "") {
    return ask(root, liblock::operations::ConfirmFencing{kOne.node, agent, ticket}).status;
  }
  Status revoke(const Client& who, const Reply& grant) {
    return ask(root, liblock::operations::Revoke{who.session, grant.request, grant.token, true})
        .status;
  }
  Reply adopt(Client& by) {
    const dlm::LockView kept = state.locks_of(last_failure(), 1).at(0);
    liblock::operations::Acquire request{"disk", base::text_of(kept.on.resource), kept.mode};
    request.range = kept.range;
    request.adopts = {kept.lock.session, kept.lock.acquired_by};
    return ask(by, request);
  }

  StateLimits limits;
  std::uint64_t opens = 0;
  Client holder;
  Client root;
};

}  // namespace lockd
