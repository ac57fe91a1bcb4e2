// Who may do what: how the rules judge, and at which requests of clients a daemon asks them.
#include "lockd/clients/access/access_rules.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

#include "tests/unit/has.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {
namespace {

using base::Access;
using base::AccessRule;
using protocol::Answer;
using Who = AccessRule::Who;
using Verdict = AccessRules::Verdict;

constexpr std::uint32_t kDaemon = 990;
const Peer kAlice{1000, 100, 1, {7, 8}};

AccessRule deny(std::string name, Access what = Access::everything, std::string lockspace = {}) {
  return {false, Who::everyone, 0, {}, what, std::move(lockspace), std::move(name)};
}

AccessRule deny(Who who, std::uint32_t id, std::string agent = {}) {
  return {false, who, id, std::move(agent), Access::everything, {}, "*"};
}

AccessRules rules_of(const std::vector<AccessRule>& rules) {
  AccessRules all(kDaemon);
  all.use(rules);
  return all;
}

bool denied(const AccessRule& rule, const Peer& peer, Access what = Access::lock,
            const std::string& name = "web/a", const std::string& lockspace = "default") {
  return rules_of({rule}).judge(peer, what, lockspace, name).verdict == Verdict::denied;
}

TEST_CASE("a rule is for everyone, a user, a group, an agent, or a user at an agent") {
  const Peer remote = peer_behind("db7", 1000, 1);
  CHECK(denied(deny("*"), kAlice));
  CHECK(denied(deny("*"), remote));
  CHECK(denied(deny(Who::user, 1000), kAlice));
  CHECK_FALSE(denied(deny(Who::user, 1001), kAlice));
  for (const std::uint32_t group : {100U, 7U, 8U}) CHECK(denied(deny(Who::group, group), kAlice));
  CHECK_FALSE(denied(deny(Who::group, 9), kAlice));
  CHECK(denied(deny(Who::agent, 0, "db7"), remote));
  CHECK_FALSE(denied(deny(Who::agent, 0, "db8"), remote));
  CHECK(denied(deny(Who::user_at_agent, 1000, "db7"), remote));
  CHECK_FALSE(denied(deny(Who::user_at_agent, 1001, "db7"), remote));
  CHECK_FALSE(denied(deny(Who::user_at_agent, 1000, "db8"), remote));
}

TEST_CASE("what a machine outside the ring says of its users counts only with its name") {
  const Peer remote = peer_behind("db7", 1000, 1);
  CHECK_FALSE(denied(deny(Who::user, 1000), remote));
  CHECK_FALSE(denied(deny(Who::user, remote.uid), remote));
  CHECK_FALSE(denied(deny(Who::group, remote.gid), remote));
  CHECK_FALSE(denied(deny(Who::agent, 0, ""), kAlice));
  CHECK_FALSE(denied(deny(Who::user_at_agent, 0, ""), kAlice));
}

TEST_CASE("a rule is for what is done, and for one name or all that begin so") {
  for (const Access what : {Access::lock, Access::read, Access::administer}) {
    CHECK(denied(deny("*"), kAlice, what));
    CHECK(denied(deny("*", what), kAlice, what));
    CHECK(denied(deny("*", Access::read), kAlice, what) == (what == Access::read));
  }
  CHECK(denied(deny("web/*"), kAlice));
  CHECK(denied(deny("web/a"), kAlice));
  CHECK_FALSE(denied(deny("web/"), kAlice));
  CHECK_FALSE(denied(deny("web/a"), kAlice, Access::lock, "web/ab"));
  CHECK_FALSE(denied(deny("web/*"), kAlice, Access::lock, "web"));
  CHECK(denied(deny("*", Access::lock, "default"), kAlice));
  CHECK_FALSE(denied(deny("*", Access::lock, "other"), kAlice));
  // Of a whole lockspace only rules for all of its names tell.
  CHECK(denied(deny("*"), kAlice, Access::administer, ""));
  CHECK_FALSE(denied(deny("web/*"), kAlice, Access::administer, ""));
}

TEST_CASE("the first rule that fits decides, and is named") {
  AccessRule allow = deny("web/a");
  allow.allow = true;
  const AccessRules rules = rules_of({deny("x"), allow, deny("web/*", Access::lock, "default")});
  CHECK(rules.judge(kAlice, Access::lock, "default", "web/a").verdict == Verdict::allowed);
  CHECK(rules.judge(kAlice, Access::lock, "default", "y").verdict == Verdict::unsaid);
  const auto judgement = rules.judge(kAlice, Access::lock, "default", "web/b");
  CHECK(judgement.verdict == Verdict::denied);
  CHECK(judgement.rule == 3);
  CHECK(rules.refusal(kAlice, Access::lock, "default", "web/b") ==
        "rule 3 denies it: deny everyone lock web/* in lockspace default");
  CHECK_FALSE(rules.refusal(kAlice, Access::lock, "default", "web/a").has_value());
}

TEST_CASE("root and the user of the daemon are never refused, but behind an agent they are") {
  CHECK_FALSE(denied(deny("*"), Peer{}));
  CHECK_FALSE(denied(deny("*"), Peer{kDaemon, 0, 1}));
  CHECK(denied(deny("*"), peer_behind("db7", 0, 1)));
  CHECK(denied(deny("*"), peer_behind("db7", kDaemon, 1)));
}

TEST_CASE("the rules are new only if they differ") {
  AccessRules rules(kDaemon);
  CHECK_FALSE(rules.use({}));
  CHECK(rules.use({deny("*")}));
  CHECK_FALSE(rules.use({deny("*")}));
  CHECK(rules.use({deny("*", Access::lock)}));
}

// ---- In a daemon ----

struct RuledNode {
  Cluster cluster{1};

  RuledNode() {
    cluster.form_all();
    cluster.pass(5s);
  }

  Client& ask(std::uint32_t uid) {
    Client& client = cluster.connect(0, uid, 9);
    client.hello(protocol::HelloKind::query);
    return client;
  }

  // The answer to a request of this session, with its advice.
  template <typename Request>
  static protocol::Reply answer(Client& client, Request request) {
    client.last_request = request.request = base::RequestId{base::value(client.last_request) + 1};
    client.send(request);
    return client.answer(request.request).value();
  }
};

void check_refused(const protocol::Reply& reply) {
  CHECK(reply.answer == Answer::not_permitted);
  CHECK(reply.advice == "rule 1 denies it: deny everyone everything web/*");
}

TEST_CASE("a rule refuses locks and barriers of its names, and says which one it is") {
  RuledNode node;
  Client& client = node.cluster.open(0, 1000, 1);
  const base::RequestId before = client.acquire("web/before");
  const base::Token token = client.answer(before).value().token;
  node.cluster.set_rules({deny("web/*")});
  CHECK(node.answer(client, protocol::Acquire{{}, {"default", "web"}}).answer == Answer::granted);
  check_refused(node.answer(client, protocol::Acquire{{}, {"default", "web/a"}}));
  protocol::AcquireAll all;
  all.parts = {{"default", "b"}, {"default", "web/a"}};
  check_refused(node.answer(client, all));
  client.last_request = base::RequestId{base::value(client.last_request) + 1};
  protocol::BarrierArrive arrive;
  arrive.lockspace = "default";
  arrive.barrier = "web/a";
  arrive.config = base::BarrierSettings{};
  check_refused(node.answer(client, arrive));
  // What is held is given back as ever.
  CHECK(client.answer(client.release(before, token)).value().answer == Answer::released);
}

TEST_CASE("a request that is sent again is no new one, whatever the rules say since") {
  RuledNode node;
  Client& client = node.cluster.open(0, 1000, 1);
  const auto welcome = client.next<protocol::Welcome>().value();
  const base::RequestId request = client.acquire("web/a");
  node.cluster.set_rules({deny("web/*")});
  client.hang_up(HangUp::broken);
  Client& again = node.cluster.connect(0, 1000, 1);
  again.resume(welcome);
  REQUIRE(again.next<protocol::Welcome>().has_value());
  const auto ask = [&](const std::string& name) {
    protocol::Acquire acquire{{}, {"default", name}};
    acquire.request = request;
    again.send(acquire);
    return again.answer(request).value().answer;
  };
  CHECK(ask("web/b") == Answer::not_permitted);  // The number alone proves nothing.
  CHECK(ask("web/a") == Answer::granted);
}

TEST_CASE("only whom a rule allows it joins lockspaces beside root") {
  RuledNode node;
  Client& client = node.cluster.open(0, 1000, 1);
  protocol::JoinLockspace join;
  join.lockspace = "store";
  CHECK(node.answer(client, join).answer == Answer::not_permitted);
  AccessRule allow = deny("*", Access::administer, "store");
  allow.allow = true;
  node.cluster.set_rules({allow});
  CHECK(node.answer(client, join).answer == Answer::done);
  join.lockspace = "other";
  CHECK(node.answer(client, join).answer == Answer::not_permitted);
}

TEST_CASE("nobody but root changes rules, whatever they allow") {
  RuledNode node;
  AccessRule allow = deny("*");
  allow.allow = true;
  node.cluster.set_rules({allow});
  protocol::ChangeMember wish;
  wish.change = protocol::MemberChange::set_rules;
  Client& client = node.ask(1000);
  client.send(wish);
  CHECK(client.next<protocol::ChangeAnswer>().value().outcome == protocol::ChangeOutcome::refused);
  client.send(protocol::RulesQuery{3});
  CHECK(client.next<protocol::Rules>().value().rules == std::vector<AccessRule>{allow});
}

TEST_CASE("questions and watches leave out what their reader may not see") {
  RuledNode node;
  node.cluster.set_rules({deny("web/*", Access::read)});
  Client& reader = node.ask(1000);
  Client& root = node.ask(0);
  Client& watcher = node.ask(1000);
  watcher.send(
      protocol::Watch{1, protocol::bit_of(protocol::WatchedEvent::granted), "", "", false});
  Client& holder = node.cluster.open(0, 1000, 1);
  holder.acquire("web/a");
  holder.acquire("job");
  CHECK(watcher.next<protocol::LockWatched>().value().resource == "job");
  for (Client* client : {&reader, &root}) {
    client->send(protocol::List{1, "", "", 0});
    const bool sees = client == &root;
    CHECK(client->next<protocol::ListPage>().value().items.size() == (sees ? 2U : 1U));
    client->send(protocol::Show{2, "default", "web/a", 0});
    const auto plain = client->next<protocol::ShowPage>().value();
    CHECK(plain.locks.size() == (sees ? 1U : 0U));
    CHECK(plain.refusal.empty());
    client->send(protocol::Show{3, "default", "web/a", 0, true});
    CHECK(has(client->next<protocol::ShowPage>().value().refusal, "rule 1 denies it") == !sees);
  }
}

TEST_CASE("a list of barriers goes on behind pages that its reader may not see") {
  RuledNode node;
  Client& client = node.cluster.open(0, 1000, 1);
  protocol::BarrierCreate create;
  create.lockspace = "default";
  create.config.parties = 2;
  create.config.auto_delete = false;
  for (std::size_t i = 0; i < 2 * protocol::kBarriersMax; ++i) {
    create.barrier = "a" + std::to_string(i);
    REQUIRE(node.answer(client, create).answer == Answer::done);
  }
  create.barrier = "b";
  REQUIRE(node.answer(client, create).answer == Answer::done);
  node.cluster.set_rules({deny("a*", Access::read)});
  Client& reader = node.ask(1000);
  reader.send(protocol::BarriersQuery{1, "default", "", ""});
  const auto page = reader.next<protocol::BarriersPage>().value();
  REQUIRE(page.items.size() == 1);
  CHECK(page.items[0].barrier == "b");
  CHECK_FALSE(page.more);
}

TEST_CASE("groups are joined, sent to and listed as the rules let") {
  RuledNode node;
  node.cluster.set_rules({deny("web/*")});
  base::GroupKey group;
  const std::string name = "web/a";
  std::ranges::copy(base::bytes_of(name), group.bytes.begin());
  CHECK(name_of(group) == name);
  const auto open = [&](std::uint32_t uid) -> Client& {
    Client& client = node.cluster.connect(0, uid, 5);
    client.hello(protocol::HelloKind::evs);
    return client;
  };
  Client& root = open(0);
  root.send(protocol::EvsJoin{1, {group}});
  CHECK(root.next<protocol::EvsDone>().has_value());
  Client& joins = open(1000);
  joins.send(protocol::EvsJoin{1, {group}});
  const auto refused = joins.next<protocol::Refused>().value();
  CHECK(refused.error == protocol::Refusal::not_permitted);
  CHECK(has(refused.advice, "rule 1 denies it"));
  Client& sends = open(1000);
  protocol::EvsMulticast message;
  message.groups = {group};
  sends.send(message);
  CHECK(sends.next<protocol::Refused>().value().error == protocol::Refusal::not_permitted);
  for (const std::uint32_t uid : {0U, 1000U}) {
    Client& client = node.ask(uid);
    client.send(protocol::EvsGroupsQuery{1, {}});
    CHECK(client.next<protocol::EvsGroups>().value().groups.size() == (uid == 0 ? 1U : 0U));
  }
}

}  // namespace
}  // namespace lockd::test
