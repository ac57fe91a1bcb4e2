#include "lockd/clients/client_connection.h"

#include "base/check.h"
#include "base/hash.h"

namespace lockd {

namespace protocol = liblock::protocol;

Peer peer_behind(const std::string& agent, std::uint32_t claimed_uid, std::uint32_t pid) {
  // The last number means nobody to the kernel.
  constexpr std::uint64_t kUids = std::uint64_t{UINT32_MAX} - kFirstUidOfAgents;
  const std::uint64_t hash = base::hash_bytes(0, base::bytes_of(agent));
  const auto uid = static_cast<std::uint32_t>(kFirstUidOfAgents + hash % kUids);
  return {uid, uid, pid, {}, agent, claimed_uid};
}

std::string owner_of(const Peer& peer) {
  return peer.is_local() ? "user " + std::to_string(peer.uid) : "agent " + peer.agent;
}

ClientConnection::ClientConnection(const Peer& peer, std::size_t unwritten_max)
    : peer_(peer), unwritten_max_(unwritten_max), cutter_(protocol::kRequestBytesMax) {}

template <typename Message>
bool ClientConnection::send_message(const Message& message) {
  const std::size_t before = out_.size();
  protocol::encode(message, out_);
  if (out_.size() - written_ <= unwritten_max_) return true;
  out_.resize(before);
  return false;
}

template bool ClientConnection::send_message(const protocol::Response&);
template bool ClientConnection::send_message(const protocol::EvsDeliveryView&);

void ClientConnection::send_last(const protocol::Response& response) {
  protocol::encode(response, out_);
}

void ClientConnection::expect_groups(std::size_t unwritten_max) {
  unwritten_max_ = unwritten_max;
  cutter_.set_content_max(protocol::kEvsFrameBytesMax);
}

base::Bytes ClientConnection::unwritten() const {
  return base::Bytes(out_).subspan(written_);
}

void ClientConnection::wrote(std::size_t bytes) {
  CHECK(bytes <= out_.size() - written_);
  written_ += bytes;
  written_ever_ += bytes;
  if (written_ == out_.size()) {
    // A burst's buffer is not kept for a client that goes quiet.
    if (out_.capacity() > unwritten_max_ / 4) base::Buffer().swap(out_);
    out_.clear();
    written_ = 0;
  } else if (written_ > out_.size() / 2) {
    out_.erase(out_.begin(), out_.begin() + static_cast<std::ptrdiff_t>(written_));
    written_ = 0;
  }
}

void ClientConnection::shed_memory() {
  if (out_.empty()) base::Buffer().swap(out_);
}

}  // namespace lockd
