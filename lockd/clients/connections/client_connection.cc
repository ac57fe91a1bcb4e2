#include "lockd/clients/connections/client_connection.h"

#include <algorithm>
#include <utility>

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

Peer peer_of_caller(const Peer& gateway, const std::string& name) {
  const std::string caller = std::string(base::kCallerPrefix) + name;
  Peer peer = gateway.is_local() ? peer_behind(caller, gateway.uid, gateway.pid) : gateway;
  peer.caller = caller;
  return peer;
}

std::string owner_of(const Peer& peer) {
  if (peer.agent.starts_with(base::kCallerPrefix)) return peer.agent;
  return peer.is_local() ? "user " + std::to_string(peer.uid) : "agent " + peer.agent;
}

ClientConnection::ClientConnection(const Peer& peer, std::size_t unwritten_max)
    : peer_(peer), unwritten_max_(unwritten_max), cutter_(protocol::kRequestBytesMax) {}

template <typename Message>
bool ClientConnection::send_message(const Message& message, std::size_t limit) {
  base::Buffer* last = later_chunks_.empty() ? &out_ : &later_chunks_.back();
  if (last->size() >= kChunkBytes) last = &later_chunks_.emplace_back();
  const std::size_t before = last->size();
  protocol::encode(message, *last);
  const std::size_t added = last->size() - before;
  if (unwritten_bytes_ + added > limit) {
    last->resize(before);
    return false;
  }
  unwritten_bytes_ += added;
  return true;
}

template bool ClientConnection::send_message(const protocol::Response&, std::size_t);
template bool ClientConnection::send_message(const protocol::EvsDeliveryView&, std::size_t);

void ClientConnection::send_last(const protocol::Response& response) {
  send_message(response, SIZE_MAX);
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
  unwritten_bytes_ -= bytes;
  if (written_ == out_.size()) {
    // A burst's buffer is not kept for a client that goes quiet.
    if (out_.capacity() > std::min(unwritten_max_ / 4, kChunkBytes)) base::Buffer().swap(out_);
    out_.clear();
    written_ = 0;
    if (later_chunks_.empty()) return;
    out_ = std::move(later_chunks_.front());
    later_chunks_.pop_front();
  } else if (written_ > out_.size() / 2) {
    out_.erase(out_.begin(), out_.begin() + static_cast<std::ptrdiff_t>(written_));
    written_ = 0;
  }
}

void ClientConnection::shed_memory() {
  if (out_.empty()) base::Buffer().swap(out_);
}

}  // namespace lockd
