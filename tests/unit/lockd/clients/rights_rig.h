// Three daemons, and clients that use cached and lent locks.
#pragma once

#include <doctest/doctest.h>

#include <string>
#include <utility>

#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {

inline constexpr Library kCaches{.caches = true};
inline constexpr Library kBorrows{.caches = true, .borrows = true};

struct RightsRig {
  Cluster cluster;

  explicit RightsRig(std::uint64_t token_range = ReplicaConfig().token_range)
      : cluster(3, false, kNewestFormat, token_range) {
    cluster.form_all();
    cluster.pass(5s);
  }

  const State& table(std::size_t node) { return *cluster.daemon(node).replica().table(); }
  const RightsStatistics& rights(std::size_t node) { return cluster.daemon(node).rights(); }

  Client& open(std::size_t node, std::uint8_t process) {
    return cluster.open(node, 0, process, kCaches);
  }

  struct Lock {
    base::RequestId request{};
    base::Token token{};
    bool under_right = false;
  };

  static Lock take(Client& client, const std::string& name) {
    const base::RequestId request = client.acquire(name);
    protocol::Reply reply = client.answer(request).value();
    if (reply.answer == protocol::Answer::queued) reply = client.answer(request).value();
    REQUIRE(reply.answer == protocol::Answer::granted);
    return {request, reply.token, (reply.notes & base::grant_note::under_right) != 0};
  }

  static void give(Client& client, const Lock& lock) {
    CHECK(client.answer(client.release(lock.request, lock.token)).value().answer ==
          protocol::Answer::released);
    client.acknowledged = client.last_request;
  }

  // Uses the lock until its node has the right to it.
  static void earn(Client& client, const std::string& name, int uses = 2) {
    for (int i = 0; i < uses; ++i) give(client, take(client, name));
  }
};

// A client that takes what it is lent by itself, as the library does.
struct Borrower {
  RightsRig& rig;
  Client& client;
  protocol::Lent lent;
  protocol::LentWord word;

  Borrower(RightsRig& of, std::size_t node, std::uint8_t process, const std::string& name = "a")
      : rig(of), client(of.cluster.open(node, 0, process, kBorrows)) {
    borrow(name);
  }

  void borrow(const std::string& name) {
    rig.earn(client, name, 4);
    lent = client.next<protocol::Lent>().value();
    CHECK(lent.resource == name);
    word = {lent.loan};
  }

  protocol::LentPlace& place() {
    return rig.cluster.places.at(client.connection())->at(lent.place);
  }

  bool take(std::uint64_t number) {
    place().name_holder(base::RequestId{protocol::kFirstLent + number}, base::Owner{7});
    return change({word.loan, static_cast<std::uint16_t>(word.used + 1), true, protocol::Mode::ex});
  }
  bool give() { return change({word.loan, word.used}); }
  RightsRig::Lock lock(std::uint64_t number) const {
    return {base::RequestId{protocol::kFirstLent + number},
            base::Token{base::value(lent.token) + word.used}, true};
  }

 private:
  bool change(const protocol::LentWord& to) {
    const protocol::LentWord from = std::exchange(word, to);
    return place().change(from, to);
  }
};

}  // namespace lockd::test
