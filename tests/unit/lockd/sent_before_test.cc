// What older versions sent to each other means the same to today's: every datagram of a small
// cluster's life, with the table that one node sent another (tests/cluster/released/make).
#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <typeinfo>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "evs/codec.h"
#include "evs/frame.h"
#include "evs/group_message.h"
#include "evs/net/aead.h"
#include "evs/net/record.h"
#include "evs/process_word.h"
#include "liblock/protocol/codec.h"
#include "lockd/daemon.h"
#include "lockd/replica/ring_message.h"
#include "lockd/shell/config.h"
#include "lockd/state/image_loader.h"

namespace lockd {
namespace {

namespace fs = std::filesystem;

std::string read_whole(const fs::path& path) {
  std::ifstream in(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

std::vector<base::Bytes> pieces(base::Bytes row) {
  std::vector<base::Bytes> found;
  base::ByteReader in(row);
  while (in.left() > 0) found.push_back(in.bytes32());
  CHECK(in.finish());
  return found;
}

class Wire {
 public:
  explicit Wire(const fs::path& sample) {
    const auto config = load_config(sample / "1.toml");
    REQUIRE_MESSAGE(config, config.error());
    const std::string secret = read_whole(sample / "key");
    REQUIRE(secret.size() == evs::net::kKeyBytes);
    std::ranges::copy(base::bytes_of(secret), key_.master.bytes().begin());
    std::ranges::transform(config->cluster, key_.cluster.begin(),
                           [](std::uint8_t octet) { return std::byte{octet}; });
    const std::string datagrams = read_whole(sample / "datagrams");
    for (const base::Bytes datagram : pieces(base::bytes_of(datagrams))) take(datagram);
  }

  std::vector<RingMessage> of_replicas() const {
    std::vector<RingMessage> all;
    for (const base::Buffer& bytes : payloads(PayloadKind::replica)) {
      const auto said = decode_ring_message(bytes);
      REQUIRE(said);
      CHECK(encode(*said) == bytes);
      all.push_back(*said);
    }
    return all;
  }

  // The payloads of one kind, in the order of each ring.
  std::vector<base::Buffer> payloads(PayloadKind kind) const {
    std::vector<base::Buffer> all;
    const auto add = [&](base::Bytes payload) {
      if (payload.back() == static_cast<std::byte>(kind))
        all.emplace_back(payload.begin(), payload.end() - 1);
    };
    for (const auto& [ring, packets] : packets_) {
      std::map<std::uint8_t, evs::Reassembly> senders;
      for (const auto& [sequence, packet] : packets) {
        if (packet.exchange) continue;
        auto messages = senders[packet.sender].take(packet.payload);
        REQUIRE(messages);
        for (evs::Reassembled& message : *messages) {
          add(message.payload);
          while (message.followers.size() > 0) {
            message.followers.take(message.payload);
            add(message.payload);
          }
        }
      }
    }
    return all;
  }

 private:
  void take(base::Bytes datagram) {
    const auto header = evs::net::decode_header(datagram);
    REQUIRE(header);
    base::Buffer plain(datagram.size() - evs::net::kSealBytes);
    evs::net::MbedtlsAead aead(header->cipher);
    REQUIRE(aead.open(evs::net::derive_key(aead, key_, *header), evs::net::nonce_of(*header),
                      datagram.first(evs::net::kHeaderBytes),
                      datagram.subspan(evs::net::kHeaderBytes), plain));
    if (header->type != evs::net::RecordType::ring) return;
    const auto message = evs::decode(plain);
    REQUIRE(message);
    CHECK(evs::encode(*message) == plain);
    if (const auto* packet = std::get_if<evs::PacketMessage>(&*message))
      packets_[packet->ring].emplace(packet->sequence, *packet);
  }

  evs::net::ClusterKey key_;
  std::map<base::RingId, std::map<evs::Sequence, evs::PacketMessage>> packets_;
};

// Loads every snapshot among the messages, and checks it against its sender's digest.
std::deque<State> tables_in(const std::vector<RingMessage>& messages) {
  std::deque<State> tables;
  std::map<std::pair<RingId, std::uint64_t>, State::Loader> images;
  for (const RingMessage& message : messages) {
    const auto* chunk = std::get_if<Chunk>(&message.body);
    if (!chunk) continue;
    State::Loader& image =
        images.try_emplace({chunk->id.ring, chunk->id.number}, StateLimits{}).first->second;
    image.add(chunk->bytes);
    if (!chunk->last) continue;
    auto table = image.finish();
    REQUIRE(table);
    CHECK(table->digest() == chunk->digest);
    tables.push_back(std::move(*table));
  }
  return tables;
}

TEST_CASE("what older versions sent is understood, and so is the table") {
  int samples = 0;
  for (const auto& folder : fs::directory_iterator(RINGLOCK_SAMPLES)) {
    if (!fs::exists(folder.path() / "datagrams")) continue;
    CAPTURE(folder.path().filename().string());
    ++samples;
    const auto messages = Wire(folder.path()).of_replicas();
    std::set<std::size_t> kinds;
    for (const RingMessage& message : messages) kinds.insert(message.body.index());
    CHECK(std::ranges::any_of(tables_in(messages),
                              [](const State& table) { return table.counts().sessions > 0; }));
    CHECK(kinds.size() >= 8);  // From EXCHANGE to READY.
  }
  CHECK(samples > 0);
}

// ---- The contents of tests/cluster/released/workload.py ----

fs::path sample_of_format_12() {
  return fs::path(RINGLOCK_SAMPLES) / "889f911";
}

template <typename Type, typename Variant>
const Type& first_sampled(const std::vector<Variant>& messages) {
  const auto found = std::ranges::find_if(
      messages, [](const Variant& one) { return std::holds_alternative<Type>(one); });
  REQUIRE_MESSAGE((found != messages.end()), std::string(typeid(Type).name()));
  return std::get<Type>(*found);
}

template <typename... Types, typename Variant>
void require_sampled(const std::vector<Variant>& messages) {
  (first_sampled<Types>(messages), ...);
}

dlm::LockView sampled_lock(const State& table, const std::string& name, bool granted = true) {
  std::vector<dlm::LockView> found;
  for (const auto& entry : table.sessions()) {
    for (const dlm::LockView& lock : table.locks_of(entry.first, 100)) {
      if (base::text_of(lock.on.resource) == name && lock.granted == granted) found.push_back(lock);
    }
  }
  REQUIRE_MESSAGE(found.size() == 1, name);
  return found.front();
}

template <typename Message>
std::vector<Message> sampled_frames(const char* file, auto decode_frame) {
  const std::string stored = read_whole(sample_of_format_12() / file);
  std::vector<Message> messages;
  base::Buffer encoded;
  for (const base::Bytes frame : pieces(base::bytes_of(stored))) {
    const auto message = decode_frame(frame);
    REQUIRE(message);
    liblock::protocol::encode(*message, encoded);
    messages.push_back(*message);
  }
  CHECK(std::ranges::equal(encoded, base::bytes_of(stored)));
  return messages;
}

TEST_CASE("the sample table of format 12 loads with all its contents") {
  const auto tables = tables_in(Wire(sample_of_format_12()).of_replicas());
  REQUIRE_FALSE(tables.empty());
  const State& table = tables.back();
  const auto holder_of = [&](const char* name) { return sampled_lock(table, name).lock.session; };
  REQUIRE(table.format() == 12);
  CHECK(table.membership()->in_force->settings.token_floor == std::uint64_t{1} << 51);

  REQUIRE(table.lease_terms());
  CHECK(table.lease_terms()->limit == std::chrono::seconds(4));
  CHECK(table.lease_of(*table.find(holder_of("disk"))) == std::chrono::seconds(3));
  CHECK(table.find(holder_of("hung"))->lease_state.revoked.has_value());

  CHECK(sampled_lock(table, "disk").range == base::Range{0, 4096});
  CHECK(sampled_lock(table, "disk", false).wanted_range == base::Range{1024, 8192});

  const HttpSession* http = table.http_sessions().find(holder_of("report"));
  REQUIRE(http);
  CHECK(http->caller == "alice");
  CHECK(http->requests.size() == 2);
  CHECK(http->events.size() == 1);
  CHECK(table.minimum_holds().all().size() == 1);

  const auto* failure = table.failures().find(holder_of("block"));
  REQUIRE(failure);
  CHECK(failure->lockspace == "volumes");
  CHECK(failure->cause == base::FailureCause::died);
  CHECK(table.stage_of(holder_of("block")) == base::FailureStage::repair);
  CHECK(sampled_lock(table, "block").range == base::Range{512, 1024});

  const dlm::LockName queued = sampled_lock(table, "queued").lock;
  CHECK(table.stored_results().find(queued.session, queued.acquired_by));
  CHECK(sampled_lock(table, "orphan").orphan);
  CHECK(table.lockspaces().all().at("files").permissions == 0660);
  CHECK(table.is_present(base::NodeId{1}));
}

TEST_CASE("the sample commands and group messages of format 12 are decoded") {
  const Wire wire(sample_of_format_12());
  std::vector<Command::Body> commands;
  for (const RingMessage& message : wire.of_replicas()) {
    if (const auto* ordered = std::get_if<Ordered>(&message.body))
      commands.push_back(ordered->command.body);
  }
  require_sampled<NodePresent, NodeStopping, SetPermissions, RaiseLease, Revoke, OpenHttp,
                  RenewHttp, CloseHttp, OperateHttp, Recover, ConfirmFencing>(commands);

  const auto announcements = wire.payloads(PayloadKind::process);
  CHECK_FALSE(announcements.empty());
  for (const base::Buffer& bytes : announcements) {
    const auto word = evs::decode_process_word(bytes);
    REQUIRE(word);
    CHECK(evs::encode(*word) == bytes);
  }

  std::vector<std::string> writes;
  for (const base::Buffer& bytes : wire.payloads(PayloadKind::member)) {
    evs::GroupMessage message;
    REQUIRE(evs::decode_member_message(bytes, message));
    if (!message.control) writes.push_back(base::text_of(message.payload));
  }
  CHECK(writes == std::vector<std::string>{"colour=red"});
}

TEST_CASE("the sample frames of protocol 11 are decoded, and encoded to the same bytes") {
  namespace wire = liblock::protocol;
  require_sampled<wire::ProcessId, wire::SetPermissions, wire::RaiseTokens, wire::RestoreSettings,
                  wire::Revoke, wire::LeasesQuery, wire::HttpOpen, wire::HttpRenew, wire::HttpClose,
                  wire::HttpOperate, wire::HttpPoll, wire::SetRetention, wire::RetentionQuery,
                  wire::RetainedLocksQuery, wire::Recover, wire::ConfirmFencing, wire::RangesQuery,
                  wire::GroupEnter, wire::GroupSend>(
      sampled_frames<wire::Request>("requests", wire::decode_request));
  const auto responses = sampled_frames<wire::Response>("responses", wire::decode_response);
  require_sampled<wire::LeaseGranted, wire::Leases, wire::HttpAnswer, wire::Retention,
                  wire::RetainedLocks, wire::Ranges, wire::GroupView, wire::GroupDelivery>(
      responses);
  CHECK(first_sampled<wire::Welcome>(responses).version == 11);
}

}  // namespace
}  // namespace lockd
