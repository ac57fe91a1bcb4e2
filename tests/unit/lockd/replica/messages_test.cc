#include <doctest/doctest.h>
#include <chrono>
#include <functional>

#include "lockd/replica/config.h"
#include "lockd/replica/ring_message.h"

namespace lockd {
namespace {

using namespace std::chrono_literals;

ReplicaConfig three() {
  ReplicaConfig config;
  for (std::uint32_t i = 1; i <= 3; ++i) {
    config.nodes.push_back({base::NodeId{i}, 1, false});
  }
  config.self = base::NodeId{2};
  return config;
}

TEST_CASE("a majority is more than half of all configured votes, those of absent nodes included") {
  ReplicaConfig config = three();
  CHECK(config.majority() == 2);
  config.nodes.push_back({base::NodeId{4}, 1, false});
  CHECK(config.majority() == 3);
  config.nodes[0].votes = 4;
  CHECK(config.majority() == 4);
  CHECK(config.votes_of(base::NodeId{1}) == 4);
  CHECK(config.votes_of(base::NodeId{9}) == 0);
}

TEST_CASE("what is wrong with a configuration is said with the name of the field") {
  CHECK(three().validate().has_value());
  const auto complaint = [](const std::function<void(ReplicaConfig&)>& spoil) {
    ReplicaConfig config = three();
    spoil(config);
    const base::Result<void, std::string> result = config.validate();
    return result.has_value() ? std::string() : result.error().substr(0, result.error().find(':'));
  };
  CHECK(complaint([](ReplicaConfig& c) { c.nodes.clear(); }) == "nodes");
  CHECK(complaint([](ReplicaConfig& c) { c.nodes[0].id = {}; }) == "nodes");
  CHECK(complaint([](ReplicaConfig& c) { c.nodes[1].id = c.nodes[0].id; }) == "nodes");
  CHECK(complaint([](ReplicaConfig& c) { c.self = base::NodeId{9}; }) == "self");
  CHECK(complaint([](ReplicaConfig& c) {
          for (ReplicaNode& node : c.nodes) {
            node.votes = 0;
          }
        }) == "votes");
  CHECK(complaint([](ReplicaConfig& c) { c.lease = c.lease_margin; }) == "lease");
  CHECK(complaint([](ReplicaConfig& c) { c.lease = 48h; }) == "lease");
  CHECK(complaint([](ReplicaConfig& c) { c.clock_drift_ppm = 500'000; }) == "clock_drift_ppm");
  CHECK(complaint([](ReplicaConfig& c) { c.persist_timeout = 0s; }) == "persist_timeout");
  CHECK(complaint([](ReplicaConfig& c) { c.digest_interval = 0; }) == "digest_interval");
  CHECK(complaint([](ReplicaConfig& c) { c.token_range = 1; }) == "token_range");
  CHECK(complaint([](ReplicaConfig& c) { c.commands_max = 0; }) ==
        "commands_max, command_bytes_max");
  CHECK(complaint([](ReplicaConfig& c) { c.chunk_bytes = 0; }) == "chunk_bytes, chunks_under_way");
  CHECK(complaint([](ReplicaConfig& c) { c.housekeeping_under_way = 0; }) ==
        "housekeeping_under_way, held_effects_max, records_per_step");
  CHECK(complaint([](ReplicaConfig& c) { c.expire_stagger = -1s; }) == "expire_stagger");
}

TEST_CASE("nodes of one cluster with the same nodes, votes and limits have one fingerprint") {
  ReplicaConfig one = three();
  ReplicaConfig other = three();
  other.self = base::NodeId{3};
  other.lease = 9s;
  CHECK(one.fingerprint() == other.fingerprint());
  other.nodes[0].votes = 2;
  CHECK(one.fingerprint() != other.fingerprint());
  other = three();
  other.cluster[0] = 1;
  CHECK(one.fingerprint() != other.fingerprint());
  other = three();
  other.nodes.pop_back();
  CHECK(one.fingerprint() != other.fingerprint());
  other = three();
  other.state_limits.purge_step += 1;
  CHECK(one.fingerprint() != other.fingerprint());
}

// Founders compare the fingerprint, and they may run different versions.
TEST_CASE("the fingerprint of the table's limits is that of the last release") {
  CHECK(StateLimits().fingerprint() == 15'556'371'665'209'996'403u);
}

using namespace std::chrono_literals;

RingId sample_ring(std::uint64_t n) {
  return {n, base::NodeId{2}, n * 3};
}
base::Processor sample_life(std::uint32_t n) {
  return {base::NodeId{n}, base::Incarnation{n * 5}};
}

std::vector<RingMessage> one_of_each() {
  Exchange exchange;
  exchange.fingerprint = 99;
  exchange.lease = 2s;
  exchange.record = RecordClaim{
      RecordRole::voter, {3, sample_ring(1)}, {{{4, sample_ring(2)}, {sample_life(1)}}}, 77, 5s};
  exchange.table =
      TableClaim{{{3, sample_ring(1)}, 8}, 12, 13, 14, 3s, {{sample_life(3), sample_ring(1)}}};
  exchange.delivered = {{{{3, sample_ring(1)}, {sample_life(1), sample_life(2)}}, true}};
  exchange.forgotten = 2;
  Activate activate;
  activate.reads = {{base::NodeId{1}, kNewestFormat}};
  activate.leases.limit = 2s;
  activate.number = 5;
  activate.donor = Label{{3, sample_ring(1)}, 8};
  activate.departures = {{sample_life(3), sample_ring(1)}};
  activate.voters = {sample_life(1), sample_life(2)};
  activate.token_base = 100;
  activate.lease_max = 2s;
  activate.cold_lease = 1s;
  const SnapshotId id{sample_ring(4), 6};
  return {
      {sample_ring(9), exchange},
      {sample_ring(9), Exchange{}},
      {sample_ring(9), Persisted{100}},
      {sample_ring(9), activate},
      {sample_ring(9), Ordered{7, Command{sample_ring(9), Detached{SessionId{4}, Generation{2}}}}},
      {sample_ring(9), Want{}},
      {sample_ring(9), Want{Want::Rest{id, 12}}},
      {sample_ring(9), Snapshot{6}},
      {sample_ring(9),
       Chunk{id, 55, true, 0, base::Buffer{std::byte{1}, std::byte{2}, std::byte{3}}}},
      {sample_ring(9), Ready{id, 55}},
      {sample_ring(9), DigestVote{4, 55}},
      {sample_ring(9), Raise{1000}},
      {sample_ring(9), Raised{1000}},
      {sample_ring(9), HoldClaim{7}},
      {sample_ring(9), CollectHolds{}},
      {sample_ring(9), StoredHoldTimes{{{SessionId{4}, 500}}, true}},
      {sample_ring(9), HoldTimes{{{SessionId{4}, 500}, {SessionId{6}, 0}}}}};
}

TEST_CASE("each message comes back from its bytes") {
  for (const RingMessage& message : one_of_each()) {
    const base::Buffer bytes = encode(message);
    const std::optional<RingMessage> back = decode_ring_message(bytes);
    REQUIRE(back.has_value());
    CHECK(back->ring == message.ring);
    CHECK(back->body.index() == message.body.index());
    CHECK(encode(*back) == bytes);
  }
}

TEST_CASE(
    "a message cut short or with bytes behind it is none, but for a chunk, whose bytes end it") {
  for (const RingMessage& message : one_of_each()) {
    base::Buffer bytes = encode(message);
    const bool chunk = std::holds_alternative<Chunk>(message.body);
    const std::size_t shortest = chunk ? bytes.size() - 3 : bytes.size();
    for (std::size_t size = 0; size < shortest; ++size) {
      CHECK_FALSE(decode_ring_message(base::Bytes(bytes).first(size)).has_value());
    }
    bytes.push_back(std::byte{0});
    CHECK(decode_ring_message(bytes).has_value() == chunk);
  }
}

TEST_CASE("counts, flags, durations and kinds beyond their bounds are refused") {
  const base::Buffer plain = encode({sample_ring(9), Exchange{}});
  for (std::size_t at = 20; at < plain.size(); ++at) {
    base::Buffer bad = plain;
    bad[at] = std::byte{0xff};
    const std::optional<RingMessage> message = decode_ring_message(bad);
    if (message) {
      CHECK(encode(*message) == bad);
    }
  }
}

}  // namespace
}  // namespace lockd
