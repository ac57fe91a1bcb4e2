// Process groups, through whole daemons: who is told of whom, and when [evs/process_groups.h].
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "lockd/daemon.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {

namespace {

base::GroupKey key_of(const std::string& text) {
  base::GroupKey key;
  const base::Bytes bytes = base::bytes_of(text);
  std::copy(bytes.begin(), bytes.end(), key.bytes.begin());
  return key;
}

const base::GroupKey kChat = key_of("chat");

// What a client is told, in words: views as "+2:12 = 1:11 2:12", messages as they are.
std::string in_words(const std::vector<protocol::EvsProcess>& processes) {
  std::string all;
  for (const protocol::EvsProcess& one : processes) {
    all += (all.empty() ? "" : " ") + std::to_string(base::value(one.node.node)) + ":" +
           std::to_string(one.pid);
  }
  return all;
}

std::string in_words(const protocol::EvsView& view) {
  std::string all;
  if (!view.left.empty()) all += "-" + in_words(view.left) + " ";
  if (!view.joined.empty()) all += "+" + in_words(view.joined) + " ";
  return all + "= " + in_words(view.members);
}

using Story = std::vector<std::string>;

Story story(Client& client) {
  Story all;
  for (const protocol::Response& one : client.received) {
    if (const auto* view = std::get_if<protocol::EvsView>(&one)) all.push_back(in_words(*view));
    if (const auto* message = std::get_if<protocol::EvsDelivery>(&one)) {
      all.push_back(base::text_of(message->payload));
    }
    if (std::holds_alternative<protocol::EvsSettled>(one)) all.emplace_back("settled");
    if (const auto* quorum = std::get_if<protocol::EvsQuorum>(&one)) {
      all.emplace_back(quorum->quorate ? "quorate" : "not quorate");
    }
  }
  client.received.clear();
  return all;
}

struct Processes {
  Cluster cluster;

  explicit Processes(std::size_t nodes = 3) : cluster(nodes) {
    cluster.form_all();
    cluster.pass(5s);
  }

  Client& instance(std::size_t node) {
    Client& client = cluster.connect(node);
    client.hello(protocol::HelloKind::evs);
    client.received.clear();
    return client;
  }

  // None: it was accepted.
  static std::optional<protocol::EvsDenial> enter(Client& client, std::uint32_t pid,
                                                  const base::GroupKey& group = kChat) {
    client.send(protocol::EvsEnter{5, group, pid, "program", ""});
    if (const auto denied = client.next<protocol::EvsDenied>()) return denied->why;
    return std::nullopt;
  }

  // A process that is in the group, and has been told so.
  Client& process(std::size_t node, std::uint32_t pid) {
    Client& client = instance(node);
    client.send(protocol::EvsEnter{5, kChat, pid, "program", ""});
    REQUIRE(!story(client).empty());
    return client;
  }

  static void say(Client& client, const std::string& text) {
    const base::Bytes bytes = base::bytes_of(text);
    client.send(
        protocol::EvsMulticast{protocol::Guarantee::agreed, {kChat}, {bytes.begin(), bytes.end()}});
  }
};

}  // namespace

TEST_CASE_FIXTURE(Processes, "a process that enters is told who is there, and they of it") {
  Client& one = instance(0);
  Client& two = instance(1);
  one.send(protocol::EvsEnter{5, kChat, 11, "first", ""});
  const auto* view = std::get_if<protocol::EvsView>(&one.received.back());
  REQUIRE(view != nullptr);
  CHECK(view->cause == protocol::EvsCause::entered);
  CHECK(view->members.at(0).name == "first");
  CHECK(view->members == view->joined);
  CHECK(story(one) == Story{"+1:11 = 1:11"});
  two.send(protocol::EvsEnter{5, kChat, 12, "second", ""});
  CHECK(story(one) == Story{"+2:12 = 1:11 2:12"});
  CHECK(story(two) == Story{"+2:12 = 1:11 2:12"});
}

TEST_CASE_FIXTURE(Processes, "a process has the messages from its first view to its last one") {
  Client& one = process(0, 11);
  Client& two = instance(1);
  say(one, "before");
  two.send(protocol::EvsEnter{5, kChat, 12, "", ""});
  say(two, "sent at once");
  say(one, "to both");
  two.send(protocol::EvsExit{6, kChat});
  say(one, "behind");
  CHECK(story(one) ==
        Story{"before", "+2:12 = 1:11 2:12", "sent at once", "to both", "-2:12 = 1:11", "behind"});
  CHECK(story(two) == Story{"+2:12 = 1:11 2:12", "sent at once", "to both", "-2:12 = 1:11"});
}

TEST_CASE_FIXTURE(Processes, "what a process sent is heard before it leaves or ends") {
  Client& one = process(0, 11);
  Client& two = process(1, 12);
  Client& three = process(1, 13);
  story(one);
  cluster.break_ring(1);
  say(two, "farewell");
  two.send(protocol::EvsExit{6, kChat});
  say(three, "last words");
  three.hang_up();
  cluster.form_all();
  const Story heard = story(one);
  REQUIRE(heard.size() >= 4);
  const auto at = [&](const std::string& what) {
    return std::find(heard.begin(), heard.end(), what) - heard.begin();
  };
  CHECK(at("farewell") < std::find_if(heard.begin(), heard.end(), [](const std::string& view) {
                           return view.starts_with("-2:12 =");
                         }) - heard.begin());
  CHECK(at("last words") < std::find_if(heard.begin(), heard.end(), [](const std::string& view) {
                             return view.starts_with("-2:13 =");
                           }) - heard.begin());
}

TEST_CASE_FIXTURE(Processes, "the end of a process is told to the others") {
  Client& one = process(0, 11);
  Client& two = process(1, 12);
  story(one);
  two.hang_up();
  const auto* view = std::get_if<protocol::EvsView>(&one.received.back());
  REQUIRE(view != nullptr);
  CHECK(view->cause == protocol::EvsCause::ended);
  CHECK(story(one) == Story{"-2:12 = 1:11"});
}

TEST_CASE_FIXTURE(
    Processes, "a change of nodes is one view of those who are lost, and one of those who came") {
  Client& one = process(0, 11);
  Client& two = process(1, 12);
  Client& three = process(2, 13);
  process(2, 14);
  story(one), story(two), story(three);
  cluster.form({0, 1});
  CHECK(story(one) == Story{"-3:13 3:14 = 1:11 2:12"});
  CHECK(story(two) == Story{"-3:13 3:14 = 1:11 2:12"});
  cluster.form({2});
  CHECK(story(three) == Story{"-1:11 2:12 = 3:13 3:14"});
  cluster.form_all();
  CHECK(story(one) == Story{"+3:13 3:14 = 1:11 2:12 3:13 3:14"});
  CHECK(story(three) == Story{"+1:11 2:12 = 1:11 2:12 3:13 3:14"});
}

TEST_CASE_FIXTURE(Processes, "who was away for a ring is told of as lost, and as come back") {
  Client& one = process(0, 11);
  Client& two = process(1, 12);
  story(one);
  cluster.form({0});
  two.hang_up();  // Nobody of the others sees this.
  CHECK(story(one) == Story{"-2:12 = 1:11"});
  Client& again = instance(1);
  again.send(protocol::EvsEnter{5, kChat, 12, "", ""});
  cluster.form_all();
  const Story heard = story(one);
  REQUIRE_FALSE(heard.empty());
  CHECK(heard.back() == "+2:12 = 1:11 2:12");
}

TEST_CASE_FIXTURE(Processes, "the end of a process that the ring did not take is told later") {
  Client& one = process(0, 11);
  Client& two = process(1, 12);
  process(1, 13);
  story(one);
  cluster.break_ring(1);
  two.hang_up();
  Client& fourth = instance(1);
  fourth.send(protocol::EvsEnter{5, kChat, 14, "", ""});
  CHECK(story(fourth).empty());
  cluster.form_all();
  CHECK(story(one).back() == "+2:14 = 1:11 2:13 2:14");
  CHECK(story(fourth) == Story{"+2:14 = 1:11 2:13 2:14"});
}

TEST_CASE_FIXTURE(Processes, "each gets the code for what it does wrong, and the others go on") {
  Client& one = process(0, 11);
  CHECK(enter(one, 11) == protocol::EvsDenial::there_already);
  Client& same_pid = instance(0);
  CHECK(enter(same_pid, 11) == protocol::EvsDenial::there_already);
  CHECK_FALSE(enter(same_pid, 12).has_value());
  same_pid.send(protocol::EvsExit{6, key_of("other")});
  CHECK(same_pid.next<protocol::EvsDenied>().value().why == protocol::EvsDenial::not_there);
  cluster.break_ring(0);
  one.send(protocol::EvsExit{6, kChat});
  CHECK(one.next<protocol::EvsDone>().value().query == 6);
  CHECK(enter(one, 11) == protocol::EvsDenial::leaving);
  one.send(protocol::EvsExit{7, kChat});
  CHECK(one.next<protocol::EvsDenied>().value().why == protocol::EvsDenial::not_there);
  cluster.form_all();
  CHECK_FALSE(enter(one, 11).has_value());
  CHECK_FALSE(one.closed);
}

TEST_CASE("a node has a limit of processes in a group") {
  Processes processes(1);
  processes.cluster.unheard = {0};  // A thousand views would only cost time.
  Client* one = nullptr;
  const auto enter = [&](std::uint32_t pid, const base::GroupKey& group) {
    if (pid % evs::kGroupsMax == 1) {
      one = &processes.cluster.connect(0, 0);
      one->hello(protocol::HelloKind::evs);
    }
    return Processes::enter(*one, pid, group);
  };
  constexpr std::uint32_t kLimit = evs::kProcessLimits.in_group;
  for (std::uint32_t pid = 1; pid <= kLimit; ++pid) REQUIRE_FALSE(enter(pid, kChat));
  CHECK(enter(kLimit + 1, kChat) == protocol::EvsDenial::too_many);
  CHECK_FALSE(enter(kLimit + 2, key_of("other")));
}

TEST_CASE("a node has no process groups until it has a member set") {
  Cluster cluster(3);
  Client& client = cluster.connect(0);
  client.hello(protocol::HelloKind::evs);
  CHECK(Processes::enter(client, 1) == protocol::EvsDenial::too_old);
  cluster.form_all();
  CHECK_FALSE(Processes::enter(client, 1));
}

TEST_CASE("who is gone before the groups are settled is heard anew when it comes back") {
  const base::Processor self{base::NodeId{1}, base::Incarnation{1}};
  const base::Processor other{base::NodeId{2}, base::Incarnation{2}};
  evs::ProcessGroups groups(self);
  const auto regular = [&](std::uint64_t sequence) {
    const base::RingId ring{sequence, self.node, 0};
    groups.on_configuration({{evs::ConfigurationKind::regular, ring, {self, other}}, {}, {}, {}});
    return ring;
  };
  const base::RingId first = regular(4);
  // The last messages of the ring come when the other one has left already.
  groups.on_configuration(
      {{evs::ConfigurationKind::transitional, {5, self.node, 0}, {self}}, {other}, {}, {}});
  groups.on_other(self, first);
  groups.on_other(other, first);
  CHECK(groups.settled());
  const base::RingId second = regular(8);
  const evs::ProcessList list{{{{kChat, 12}, "came meanwhile", ""}}};
  groups.on_other(self, second);
  groups.on_word(other, encode(evs::ProcessWord{second, list}));
  CHECK(groups.find_behind({}, {}, 9).size() == 1);
}

TEST_CASE_FIXTURE(Processes,
                  "root ends the daemon of any node, once, also over a change of rings") {
  using Outcome = protocol::NodeOutcome;
  const auto order = [&](std::uint32_t uid, std::uint32_t node) {
    Client& client = cluster.connect(0, uid);
    client.hello(protocol::HelloKind::query);
    client.send(protocol::StopNode{3, base::NodeId{node}, "why"});
    return client.next<protocol::NodeAnswer>().value().outcome;
  };
  CHECK(order(1000, 2) == Outcome::not_permitted);
  CHECK(order(0, 9) == Outcome::not_there);
  cluster.break_ring(0);
  CHECK(order(0, 2) == Outcome::done);
  CHECK(order(0, 2) == Outcome::done);
  CHECK_FALSE(cluster.daemon(1).stop_order().has_value());
  cluster.form_all();
  CHECK(cluster.daemon(1).stop_order() == "user 0 on node 1: why");
  CHECK_FALSE(cluster.daemon(0).stop_order().has_value());
  CHECK_FALSE(cluster.daemon(2).stop_order().has_value());
  CHECK(order(0, 1) == Outcome::done);
  CHECK(cluster.daemon(0).stop_order().has_value());
}

TEST_CASE_FIXTURE(Processes, "a node keeps keys for programs, whom root lets write them") {
  using Outcome = protocol::NodeOutcome;
  const auto client_of = [&](std::uint32_t uid) -> Client& {
    Client& client = cluster.connect(0, uid);
    client.hello(protocol::HelloKind::query);
    return client;
  };
  const auto change = [](Client& client, const std::string& name, bool removed = false) {
    client.send(protocol::ChangeKey{3, removed, {name, 2, std::string(1, '\1')}});
    return client.next<protocol::NodeAnswer>().value().outcome;
  };
  Client& root = client_of(0);
  Client& other = client_of(1000);
  CHECK(change(other, "a") == Outcome::not_permitted);
  CHECK(change(root, "uidgid.uid.1000") == Outcome::done);
  CHECK(change(other, "a") == Outcome::done);
  CHECK(change(other, "a", true) == Outcome::done);
  CHECK(change(other, "a", true) == Outcome::not_there);
  for (std::size_t i = 1; i < ProgramKeys::kMost; ++i) {
    REQUIRE(change(root, "key" + std::to_string(i)) == Outcome::done);
  }
  CHECK(change(root, "one more") == Outcome::too_many);
  CHECK(change(root, "key1") == Outcome::done);
  std::size_t found = 0;
  protocol::KeysQuery query{4, ""};
  for (;;) {
    other.send(query);
    const auto page = other.next<protocol::Keys>().value();
    if (page.keys.empty()) break;
    found += page.keys.size();
    query.after = page.keys.back().name;
  }
  CHECK(found == ProgramKeys::kMost);
}

TEST_CASE("a word that was made for another ring means nothing") {
  const base::Processor self{base::NodeId{1}, base::Incarnation{1}};
  const base::Processor other{base::NodeId{2}, base::Incarnation{2}};
  const evs::ProcessEntry late{{kChat, 12}, "late", ""};
  evs::ProcessGroups groups(self);
  const auto form = [&](std::uint64_t sequence) {
    const base::RingId ring{sequence, self.node, 0};
    groups.on_configuration({{evs::ConfigurationKind::regular, ring, {self, other}}, {}, {}, {}});
    groups.on_other(self, ring);
    groups.on_other(other, ring);
    REQUIRE(groups.settled());
    return ring;
  };
  const base::RingId before = form(4);
  const base::RingId now = form(8);
  groups.on_word(other, encode(evs::ProcessWord{before, evs::ProcessEnters{late}}));
  CHECK(groups.find_behind({}, {}, 9).empty());
  groups.on_word(other, encode(evs::ProcessWord{now, evs::ProcessEnters{late}}));
  CHECK(groups.find_behind({}, {}, 9).size() == 1);
  groups.on_word(other, base::Buffer{std::byte{1}});
  CHECK(groups.malformed() == 1);
}

TEST_CASE_FIXTURE(Processes, "who follows is told when the views of a ring are complete") {
  Client& one = instance(0);
  one.send(protocol::EvsFollow{4});
  CHECK(story(one) == Story{"settled", "quorate"});
  process(1, 12);
  one.send(protocol::EvsEnter{5, kChat, 11, "", ""});
  story(one);
  cluster.form({0});
  CHECK(story(one) == Story{"-2:12 = 1:11", "settled", "not quorate"});
  cluster.form_all();
  CHECK(story(one) == Story{"+2:12 = 1:11 2:12", "settled", "quorate"});
}

TEST_CASE_FIXTURE(Processes, "anybody can ask who is in which group, on all nodes") {
  process(0, 11);
  process(2, 13);
  Client& other = instance(1);
  other.send(protocol::EvsEnter{5, key_of("a"), 12, "program", "all of its name"});
  Client& asking = cluster.connect(1);
  asking.hello(protocol::HelloKind::query);
  asking.send(protocol::EvsProcessesQuery{3, {}});
  const auto page = asking.next<protocol::EvsProcesses>().value();
  REQUIRE(page.processes.size() == 3);
  CHECK(page.processes[0].title == "all of its name");
  CHECK(page.processes[0].place.group == key_of("a"));
  CHECK(page.processes[1].place.pid == 11);
  CHECK(page.processes[2].place.node.node == base::NodeId{3});
  asking.send(protocol::EvsProcessesQuery{4, page.processes[1].place});
  CHECK(asking.next<protocol::EvsProcesses>().value().processes.size() == 1);
  asking.send(protocol::EvsProcessesQuery{5, page.processes[2].place});
  CHECK(asking.next<protocol::EvsProcesses>().value().processes.empty());
}

}  // namespace lockd::test
