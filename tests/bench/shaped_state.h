// A replicated state that is built by ordinary commands, and whose steps are handed to an observer.
// The shapes that are built with it are in worst_shapes.cc.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "lockd/replica/config.h"
#include "lockd/state/state.h"

namespace bench {

// The observer has to call `step` once. It returns the work of a command and its bound, or zeros
// for what is not a command.
struct StepWork {
  std::uint64_t work = 0;
  std::uint64_t bound = 0;
};
using Observer =
    std::function<void(std::string_view operation, const std::function<StepWork()>& step)>;

class ShapedState {
 public:
  struct Client {
    base::Processor at;
    base::SessionId session{};
    std::uint64_t requests = 0;

    // All earlier requests count as answered.
    lockd::Request next(std::uint64_t parts = 1) {
      const base::RequestId before{std::exchange(requests, requests + parts)};
      return {session, lockd::kFirstGeneration, base::RequestId{base::value(before) + 1}, before};
    }
  };

  static constexpr base::RingId kRing{1, base::NodeId{1}, 1};
  static constexpr std::size_t kLocksOfSession = 65'000;

  static base::Processor daemon(std::uint32_t node) {
    return {base::NodeId{node}, base::Incarnation{1}};
  }

  explicit ShapedState(Observer observer, const lockd::StateLimits& limits = {})
      : observer_(std::move(observer)), state_(limits) {
    begin_epoch();
  }

  lockd::State& state() { return state_; }

  void start_cold() {
    state_.start_cold(kRing, 1, {});
    begin_epoch();
  }

  void retain_until_repair() {
    retaining_ = {{.name = "default", .repair = true}};
    begin_epoch();
  }

  // Applies a command. It is observed unless `operation` is empty.
  const lockd::Effects& apply(std::string_view operation, base::Processor from,
                              lockd::Command::Body body) {
    const lockd::Command command{kRing, std::move(body)};
    step(operation, [&] { state_.apply(from, command, effects_); });
    return effects_;
  }

  void run_steps(const char* name, base::Steps steps) {
    base::StepRunner runner;
    runner.start(std::move(steps));
    while (runner.is_busy())
      observe(name, [&] { runner.run(lockd::ReplicaConfig().records_per_step); });
  }

  void depart(std::uint32_t node) {
    const std::vector<lockd::Departure> departures = {{daemon(node), kRing}};
    effects_.clear();
    run_steps("departure", state_.apply_departures(kRing, departures, effects_));
  }

  void purge() {
    while (state_.purge_pending()) apply("purge", daemon(1), lockd::Purge{});
  }

  void observe(std::string_view operation, const std::function<void()>& query) {
    observer_(operation, [&] {
      query();
      return StepWork{};
    });
  }

  Client open(std::uint32_t node, std::uint32_t uid = 0, std::string_view operation = {}) {
    const lockd::Open open{lockd::OpenNumber{++opens_}, {}, {}, uid, uid, 1, "bench"};
    return {daemon(node), std::get<lockd::Opened>(apply(operation, daemon(node), open)[0]).session};
  }

  // Calls `lock` so many times, with as few sessions of node 2 as the limit allows.
  std::vector<Client> fill(std::size_t locks,
                           const std::function<void(Client&, std::size_t)>& lock) {
    std::vector<Client> clients;
    for (std::size_t i = 0; i < locks; ++i) {
      if (i % kLocksOfSession == 0) clients.push_back(open(2));
      lock(clients.back(), i);
    }
    return clients;
  }

  lockd::Reply ask(std::string_view operation, Client& client, lockd::Command::Body body) {
    for (const lockd::Effect& effect : apply(operation, client.at, std::move(body))) {
      if (const auto* replied = std::get_if<lockd::Replied>(&effect)) return replied->reply;
    }
    return {};
  }

  lockd::Reply acquire(std::string_view operation, Client& client, const std::string& name,
                       dlm::Mode mode, dlm::LockFlags flags = 0, std::uint64_t owner = 0) {
    return ask(operation, client,
               lockd::Acquire{client.next(), "default", name, mode, flags, dlm::Owner{owner}, 0});
  }

  void convert(std::string_view operation, Client& client, base::RequestId lock, dlm::Mode mode,
               dlm::LockFlags flags = 0) {
    ask(operation, client, lockd::Convert{client.next(), lock, mode, flags, 0, {}});
  }

  void release(std::string_view operation, Client& client, const lockd::Reply& lock,
               dlm::LockFlags flags = 0) {
    ask(operation, client, lockd::Release{client.next(), lock.request, lock.token, flags, {}});
  }

  void close(const Client& client) {
    apply("close", client.at, lockd::Close{client.session, lockd::kFirstGeneration});
  }

  // Node 2 fails, and the waits of its sessions end. Their locks are left for purge().
  void fail_node() {
    depart(2);
    for (const lockd::Mark& mark : state_.orphans())
      apply("expire", daemon(1), lockd::Expire{mark});
  }

 private:
  void begin_epoch() {
    lockd::MemberSet set;
    set.format = base::kNewestFormat;
    set.settings.retaining = retaining_;
    set.members.push_back({.id = base::NodeId{1}, .name = "", .addresses = {}, .more = {}});
    state_.begin_membership(set, {});
    state_.set_lease_terms({std::chrono::seconds(15), {}});
  }

  template <typename Step>
  void step(std::string_view operation, Step step) {
    effects_.clear();
    if (operation.empty()) return step();
    observer_(operation, [&] {
      step();
      return StepWork{state_.work(), state_.work_bound()};
    });
  }

  std::vector<base::RetainingLockspace> retaining_;
  Observer observer_;
  lockd::State state_;
  lockd::Effects effects_;
  std::uint64_t opens_ = 0;
};

}  // namespace bench
