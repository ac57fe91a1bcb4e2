// A slow reader holds back only the messages to its own groups.
#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "lockd/clients/groups/group_flow.h"
#include "tests/unit/lockd/test_cluster.h"

namespace lockd::test {
namespace {

base::GroupKey named_group(const std::string& name) {
  base::GroupKey group;
  std::ranges::copy(base::bytes_of(name), group.bytes.begin());
  return group;
}

// Two nodes. Readers on the first one fall behind, and `listener` shows what the ring delivers.
struct SlowReaders {
  Cluster cluster;
  Client* listener = nullptr;

  SlowReaders() : cluster(2) {
    cluster.form_all();
    cluster.pass(5s);
    listener = &open(1);
    listener->send(
        protocol::EvsJoin{1, {named_group("bulk"), named_group("logs"), named_group("heartbeat")}});
  }

  Client& open(std::size_t node, std::uint32_t uid = 1000) {
    Client& client = cluster.connect(node, uid);
    client.hello(protocol::HelloKind::evs);
    return client;
  }

  static void send(Client& sender, const std::vector<std::string>& groups, std::size_t bytes) {
    protocol::EvsMulticast message{protocol::Guarantee::agreed, {}, base::Buffer(bytes)};
    for (const std::string& name : groups) message.groups.push_back(named_group(name));
    sender.send(message);
  }

  Client& reader_of(const std::string& group, std::uint32_t uid = 1000) {
    Client& reader = open(0, uid);
    reader.send(protocol::EvsJoin{1, {named_group(group)}});
    return reader;
  }

  void fall_behind(Client& reader, const std::string& group) {
    reader.reads = false;
    send(open(1, 2000), {group}, GroupFlow::kBehindBytes);
    listener->received.clear();
  }

  void catch_up(Client& reader) {
    reader.reads = true;
    cluster.daemon(0).handle_writable(reader.connection());
    cluster.settle();
  }

  // The sizes of the messages that were delivered since the last call.
  std::vector<std::size_t> delivered() const {
    std::vector<std::size_t> sizes;
    while (const auto one = listener->next<protocol::EvsDelivery>())
      sizes.push_back(one->payload.size());
    return sizes;
  }
};

using MessageSizes = std::vector<std::size_t>;

}  // namespace

TEST_CASE_FIXTURE(SlowReaders, "only senders to the groups of a slow reader wait, on every node") {
  Client& reader = open(0);
  SUBCASE("the reader has joined the group") {
    reader.send(protocol::EvsJoin{1, {named_group("bulk")}});
  }
  SUBCASE("the reader has entered the group") {
    reader.send(protocol::EvsEnter{1, named_group("bulk"), 7, "program", ""});
  }
  fall_behind(reader, "bulk");
  for (std::size_t node = 0; node < 2; ++node) {
    send(open(node), {"bulk"}, 1);
    send(open(node), {"heartbeat", "bulk"}, 1);
    send(open(node), {"heartbeat"}, 2);
  }
  cluster.pass(GroupFlow::kPatience / 2);
  CHECK(delivered() == MessageSizes{2, 2});
  catch_up(reader);
  CHECK(delivered() == MessageSizes{1, 1, 1, 1});
}

TEST_CASE_FIXTURE(SlowReaders, "a paused message is not overtaken by later ones of its sender") {
  Client& reader = reader_of("bulk");
  fall_behind(reader, "bulk");
  Client& sender = open(1);
  send(sender, {"heartbeat"}, 1);
  send(sender, {"bulk"}, 2);
  send(sender, {"heartbeat"}, 3);
  CHECK(delivered() == MessageSizes{1});
  catch_up(reader);
  CHECK(delivered() == MessageSizes{2, 3});
}

TEST_CASE_FIXTURE(SlowReaders, "the pause of each group begins and ends with its own reader") {
  Client& first = reader_of("bulk");
  Client& second = reader_of("logs");
  fall_behind(first, "bulk");
  fall_behind(second, "logs");
  send(open(1), {"bulk"}, 1);
  send(open(1), {"logs"}, 2);
  CHECK(delivered().empty());
  catch_up(first);
  CHECK(delivered() == MessageSizes{1});
  catch_up(second);
  CHECK(delivered() == MessageSizes{2});
}

TEST_CASE_FIXTURE(SlowReaders,
                  "readers with very many groups neither pause all nor crowd out others") {
  for (std::size_t i = 0; i < GroupFlow::kWordGroupsMax / evs::kGroupsMax + 1; ++i) {
    protocol::EvsJoin join{1, {}};
    for (std::size_t j = 0; j < evs::kGroupsMax; ++j) {
      join.groups.push_back(named_group(std::to_string(i) + "." + std::to_string(j)));
    }
    Client& greedy = open(0);
    greedy.send(join);
    fall_behind(greedy, std::to_string(i) + ".0");
  }
  fall_behind(reader_of("bulk", 1001), "bulk");
  send(open(1), {"bulk"}, 1);
  send(open(1), {"heartbeat"}, 2);
  CHECK(delivered() == MessageSizes{2});
  CHECK(cluster.daemon(1).instances().statistics().malformed == 0);
}

TEST_CASE("a pause has one encoding, and other bytes are rejected") {
  using Word = GroupFlow::Word;
  CHECK(GroupFlow::encode({}) == base::Buffer{std::byte{0}});
  const Word listed{{named_group("a"), named_group("b")}};
  for (const Word& word : {Word{}, listed}) {
    base::Buffer bytes = GroupFlow::encode(word);
    CHECK(GroupFlow::decode(bytes) == word);
    for (std::size_t size = 0; size < bytes.size(); ++size) {
      CHECK_FALSE(GroupFlow::decode(base::Bytes(bytes).first(size)).has_value());
    }
    bytes.emplace_back();
    CHECK_FALSE(GroupFlow::decode(bytes).has_value());
  }
  const auto rejects = [](const base::Buffer& bytes) { return !GroupFlow::decode(bytes); };
  CHECK(rejects({std::byte{1}}));
  CHECK(rejects({std::byte{3}}));
  CHECK(rejects({std::byte{2}, std::byte{0}, std::byte{0}}));
  CHECK(rejects(GroupFlow::encode({{named_group("b"), named_group("a")}})));
  CHECK(rejects(GroupFlow::encode({{named_group("a"), named_group("a")}})));
  Word longest;
  for (std::size_t i = 0; i < GroupFlow::kWordGroupsMax; ++i) {
    longest.groups.push_back(named_group(std::to_string(10000 + i)));
  }
  CHECK(GroupFlow::encode(longest).size() == GroupFlow::kWordBytesMax);
  CHECK_FALSE(rejects(GroupFlow::encode(longest)));
  longest.groups.push_back(named_group("z"));
  CHECK(rejects(GroupFlow::encode(longest)));
}

}  // namespace lockd::test
