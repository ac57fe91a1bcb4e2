// What all nodes know about a holder whose connection or whose command has gone.
#include <doctest/doctest.h>

#include <string>

#include "base/fixed_phrases.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {
namespace {

struct GoneHolder {
  explicit GoneHolder(Format format = kNewestFormat) : cluster(3, false, format) {
    cluster.form_all();
    cluster.pass(5s);
    client = &cluster.open(0);
    welcome = client->next<protocol::Welcome>().value();
    client->acquire("a");
    cluster.settle();
  }

  const Session* session() { return cluster.daemon(2).replica().table()->find(welcome.session); }

  Cluster cluster;
  Client* client = nullptr;
  protocol::Welcome welcome;
};

TEST_CASE("a holder without a connection is an orphan, and can return [safety rule 71]") {
  GoneHolder holder;
  SUBCASE("the connection breaks") {
    holder.client->hang_up(HangUp::broken);
  }
  SUBCASE("the daemon drops it") {
    holder.client->send_bytes(base::Buffer(64, std::byte{0xff}));
  }
  holder.cluster.settle();
  CHECK(holder.session()->orphaned());
  holder.cluster.connect(0).resume(holder.welcome);
  holder.cluster.settle();
  CHECK(holder.session()->attached());
  CHECK(holder.cluster.daemon(2).replica().table()->locks().count_of(holder.welcome.session) == 1);
}

TEST_CASE("a waiter without a connection times out, and is an orphan once it waits no more") {
  GoneHolder holder;
  Client& waiter = holder.cluster.open(1);
  const SessionId id = waiter.next<protocol::Welcome>().value().session;
  protocol::Acquire acquire{{RequestId{1}, {}, holder.cluster.now}, {"default", "a"}};
  acquire.patience = 300;
  waiter.send(acquire);
  waiter.hang_up(HangUp::broken);
  std::size_t locks = 0;
  SUBCASE("it times out") {}
  SUBCASE("it is granted") {
    holder.client->hang_up();
    locks = 1;
  }
  holder.cluster.pass(900ms);
  const State& table = *holder.cluster.daemon(2).replica().table();
  CHECK(table.locks().count_of(id) == locks);
  CHECK(table.find(id)->orphaned());
}

TEST_CASE("a label mentions background processes once, and only from format 14") {
  for (const Format format : {kOldestFormat, kNewestFormat}) {
    GoneHolder holder(format);
    const std::string label = holder.session()->program;
    for (int notices = 0; notices < 2; ++notices) holder.client->send(protocol::OnlyBackground{});
    holder.cluster.settle();
    CHECK(holder.session()->program ==
          label + (format == kNewestFormat ? base::fixed_phrase::kOnlyBackground : ""));
  }
}

}  // namespace
}  // namespace lockd::test
