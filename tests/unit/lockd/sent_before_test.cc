// What older versions sent to each other means the same to today's: every datagram of a small
// cluster's life, with the table that one node sent another (tests/cluster/released/make).
#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "evs/codec.h"
#include "evs/frame.h"
#include "evs/net/aead.h"
#include "evs/net/record.h"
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

  // What the replicas said in each ring, in its order.
  std::vector<RingMessage> of_replicas() const {
    std::vector<RingMessage> all;
    const auto add = [&](base::Bytes payload) {
      if (payload.back() != static_cast<std::byte>(PayloadKind::replica)) return;
      const base::Bytes bytes = payload.first(payload.size() - 1);
      const auto said = decode_ring_message(bytes);
      REQUIRE(said);
      CHECK(encode(*said) == base::Buffer(bytes.begin(), bytes.end()));
      all.push_back(*said);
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

TEST_CASE("what older versions sent is understood, and so is the table") {
  int samples = 0;
  for (const auto& folder : fs::directory_iterator(RINGLOCK_SAMPLES)) {
    if (!fs::exists(folder.path() / "datagrams")) continue;
    CAPTURE(folder.path().filename().string());
    ++samples;
    std::set<std::size_t> kinds;
    std::map<std::uint64_t, State::Loader> images;  // By the number of their SNAPSHOT.
    int tables = 0;
    for (const RingMessage& message : Wire(folder.path()).of_replicas()) {
      kinds.insert(message.body.index());
      const auto* chunk = std::get_if<Chunk>(&message.body);
      if (!chunk) continue;
      State::Loader& image = images.try_emplace(chunk->id.number, StateLimits{}).first->second;
      image.add(chunk->bytes);
      if (!chunk->last) continue;
      const auto table = image.finish();
      REQUIRE(table);
      CHECK(table->digest() == chunk->digest);
      tables += table->counts().sessions > 0;
    }
    CHECK(tables > 0);
    CHECK(kinds.size() >= 8);  // From EXCHANGE to READY.
  }
  CHECK(samples > 0);
}

}  // namespace
}  // namespace lockd
