// Three daemons whose disks and wall clocks a test controls, and jobs that set minimum holds.
#pragma once

#include <doctest/doctest.h>

#include <initializer_list>
#include <optional>
#include <string>

#include "tests/unit/lockd/clients/lease_rig.h"

namespace lockd::test {

struct HoldRig : LeaseRig {
  using Nodes = std::initializer_list<std::size_t>;

  struct Job {
    Holder holder;
    base::RequestId keep{};

    std::optional<protocol::Reply> reply() const { return holder.client->answer(keep); }
  };

  explicit HoldRig(Format reads = kNewestFormat,
                   std::uint64_t token_range = ReplicaConfig().token_range)
      : LeaseRig(2s, reads, token_range) {
    cluster.pass(5s);
  }

  Job ask_for_hold(const std::string& name, base::Duration length, std::size_t node = 0) {
    Job job{hold(node, name)};
    Client& client = *job.holder.client;
    job.keep = client.last_request = base::part_of(client.last_request, 1);
    const auto milliseconds = static_cast<std::uint32_t>(length / 1ms);
    client.send(
        protocol::KeepLock{{job.keep, {}, cluster.now}, {job.holder.lock.request, milliseconds}});
    return job;
  }

  // The job exits at once.
  void run_job(const std::string& name, base::Duration length, std::size_t node = 0) {
    const Job job = ask_for_hold(name, length, node);
    REQUIRE(job.reply().value().answer == protocol::Answer::done);
    job.holder.client->hang_up();
  }

  // Returns the request, whose reply may have to wait.
  Job ask_to_revoke(const std::string& name, std::size_t node = 0) {
    const auto lock =
        query<protocol::ShowPage>(node, protocol::Show{1, "default", name}).locks.at(0);
    Job job{open(node), base::RequestId{1}};
    job.holder.client->last_request = job.keep;
    job.holder.client->send(
        protocol::Revoke{{job.keep, {}, cluster.now}, {lock.session, lock.request, lock.token}});
    return job;
  }

  // The job's program keeps its session alive meanwhile.
  void pass_with(Job& job, base::Duration time) {
    for (base::Duration passed{0}; passed < time; passed += 100ms) {
      job.holder.client->keepalive();
      cluster.pass(100ms);
    }
  }

  void kill(Nodes nodes) {
    for (const std::size_t node : nodes) cluster.kill(node);
    cluster.form_all();
  }
  void start(Nodes nodes) {
    for (const std::size_t node : nodes) cluster.start(node);
    cluster.form_all();
  }

  // Those that return wait for the others, and then begin their cold start.
  void start_cold(Nodes returning, base::Duration downtime = 0s) {
    for (const std::size_t node : {0U, 1U, 2U}) cluster.kill(node);
    cluster.pass(downtime);
    start(returning);
    const std::size_t first = *returning.begin();
    for (int step = 0; step < 1000 && cluster.daemon(first).replica().table() == nullptr; ++step)
      cluster.pass(10ms);
    REQUIRE(table(first).cold());
  }

  const State& table(std::size_t node) { return *cluster.daemon(node).replica().table(); }

  // The time that this node has left for the hold on a name, if there is one.
  std::optional<base::Duration> left(const std::string& name, std::size_t node) {
    for (const auto& [id, hold] : table(node).minimum_holds().all()) {
      if (base::text_of(table(node).find_lock(id, MinimumHold::kRequest)->on.resource) == name)
        return cluster.daemon(node).replica().hold_left(cluster.now, id);
    }
    return std::nullopt;
  }

  // On the boot clock, the hold ends no sooner than this, and hardly later.
  void check_end(const std::string& name, std::size_t node, base::Duration end) {
    const std::optional<base::Duration> time = left(name, node);
    REQUIRE(time);
    CHECK(cluster.now.boot + *time >= end);
    CHECK(cluster.now.boot + *time <= end + 100ms);
  }
};

}  // namespace lockd::test
