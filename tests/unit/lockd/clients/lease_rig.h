// Three daemons with a lease limit, and programs that choose their lease.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "tests/unit/lockd/clients/rights_rig.h"

namespace lockd::test {

// A program and the last lock that it took.
struct Holder {
  Client* client = nullptr;
  protocol::Welcome welcome{};
  std::uint8_t process = 0;
  RightsRig::Lock lock{};
  base::Duration deadline{};  // On the boot clock.
};

struct LeaseRig {
  explicit LeaseRig(base::Duration first_limit = 15s, Format reads = kNewestFormat,
                    std::uint64_t token_range = ReplicaConfig().token_range)
      : cluster(3, false, reads, token_range), limit(first_limit) {
    cluster.configure = [this](std::size_t, ReplicaConfig& config) { config.lease_limit = limit; };
    restart_all();
    cluster.pass(100ms);
  }

  void restart_all() {
    for (const std::size_t node : {0U, 1U, 2U}) cluster.kill(node);
    for (const std::size_t node : {0U, 1U, 2U}) cluster.start(node);
    cluster.form_all();
  }

  // Does what a reload of every node does.
  void set_limit(base::Duration new_limit) {
    limit = new_limit;
    for (const std::size_t node : {0U, 1U, 2U}) cluster.daemon(node).set_lease_limit(limit);
    REQUIRE(cluster.daemon(0).poll_new_ring());
    cluster.form_all();
    CHECK_FALSE(cluster.daemon(0).poll_new_ring());
  }

  Holder open(std::size_t node, protocol::WantedLease lease = {}, std::uint32_t uid = 0) {
    const Library library{.caches = true, .lease = lease};
    Holder holder{&cluster.open(node, uid, ++processes, library), {}, processes};
    holder.welcome = holder.client->next<protocol::Welcome>().value();
    return holder;
  }

  Holder hold(std::size_t node, const std::string& name, base::Duration lease = 0s) {
    Holder holder = open(node, {lease});
    holder.lock = RightsRig::take(*holder.client, name);
    renew(holder);
    return holder;
  }

  // Returns the time that the daemon has promised.
  static base::Duration renew(Holder& holder) {
    holder.client->received.clear();
    holder.client->keepalive();
    const auto state = holder.client->next<protocol::State>();
    if (!state || state->note.remaining == 0s) return 0s;
    holder.deadline = std::max(holder.deadline, state->note.echo.boot + state->note.remaining);
    return state->note.remaining;
  }

  void resume(Holder& holder, std::size_t node, bool answers_welcome = true) {
    Client& again = cluster.connect(node, 0, holder.process);
    again.last_request = holder.client->last_request;
    again.library = holder.client->library;
    again.answers_welcome = answers_welcome;
    again.resume(holder.welcome);
    holder.client = &again;
  }

  template <typename Request>
  protocol::Reply ask(Client& client, Request request) {
    request.request = client.last_request = base::RequestId{base::value(client.last_request) + 1};
    request.stamp = cluster.now;
    client.send(request);
    return client.answer(request.request).value();
  }

  // Returns when a rival at the third node gets the lock. `alive` keeps sending keep-alives.
  base::Duration await_rival(const std::string& name, Holder* alive = nullptr) {
    Client& rival = *open(2).client;
    const base::RequestId wait = rival.acquire(name);
    for (const base::Duration end = cluster.now.boot + 40s; cluster.now.boot < end;) {
      while (const auto reply = rival.answer(wait)) {
        if (reply->answer == protocol::Answer::granted) return cluster.now.boot;
      }
      cluster.pass(50ms);
      rival.keepalive();
      if (alive != nullptr) renew(*alive);
    }
    FAIL("the rival was not granted the lock");
    return {};
  }

  // The rival gets the lock after the holder's deadline and margin, but not much later.
  void check_rival_waits_for(Holder& holder, const std::string& name, base::Duration slack = 500ms,
                             bool alive = false) {
    const base::Duration granted = await_rival(name, alive ? &holder : nullptr);
    const base::Duration earliest = holder.deadline + cluster.config().lease_margin;
    CHECK(granted >= earliest);
    CHECK(granted <= earliest + slack);
  }

  std::uint64_t counter(std::size_t node, const std::string& name) {
    for (const protocol::Counter& one :
         query<protocol::Status>(node, protocol::StatusQuery{}).counters) {
      if (one.name == name) return one.value;
    }
    FAIL("the status has no such counter");
    return 0;
  }

  template <typename Answer>
  Answer query(std::size_t node, const protocol::Request& question) {
    Client& client = cluster.connect(node, 0);
    client.hello(protocol::HelloKind::query);
    client.send(question);
    return client.next<Answer>().value();
  }

  template <typename Event>
  std::vector<Event> events() const {
    std::vector<Event> found;
    for (const DaemonEvent& event : cluster.events) {
      if (const auto* one = std::get_if<Event>(&event)) found.push_back(*one);
    }
    return found;
  }

  Cluster cluster;
  base::Duration limit;
  std::uint8_t processes = 0;
};

}  // namespace lockd::test
