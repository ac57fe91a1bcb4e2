#include "lockd/clients/connections/client_connection.h"

#include <algorithm>
#include <type_traits>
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
  Chunk* chunk = later_chunks_.empty() ? &out_ : &later_chunks_.back();
  if (chunk->shared || chunk->own.size() >= kChunkBytes) chunk = &later_chunks_.emplace_back();
  base::Buffer* const last = &chunk->own;
  const std::size_t before = last->size();
  if constexpr (std::is_same_v<Message, base::Bytes>) {
    last->insert(last->end(), message.begin(), message.end());
  } else {
    protocol::encode(message, *last);
  }
  const std::size_t added = last->size() - before;
  if (unwritten_bytes_ + added > limit) {
    last->resize(before);
    return false;
  }
  unwritten_bytes_ += added;
  update_charges();
  return true;
}

template bool ClientConnection::send_message(const protocol::Response&, std::size_t);
template bool ClientConnection::send_message(const protocol::EvsDeliveryView&, std::size_t);
template bool ClientConnection::send_message(const protocol::GroupDeliveryView&, std::size_t);
template bool ClientConnection::send_message(const base::Bytes&, std::size_t);

bool ClientConnection::send(const std::shared_ptr<const SharedFrame>& frame) {
  if (unwritten_bytes_ + frame->bytes.size() > unwritten_max_) return false;
  (unwritten_bytes_ == 0 ? out_ : later_chunks_.emplace_back()).shared = frame;
  unwritten_bytes_ += frame->bytes.size();
  shared_bytes_ += frame->bytes.size();
  return true;
}

void ClientConnection::charge_to(UnreadBudgets& budgets) {
  allowance_ = budgets.allowance;
  charge_ = {budgets.all, peer().uid};
  excess_charge_ = {budgets.excess, peer().uid};
}

void ClientConnection::update_charges() {
  const std::size_t own = MemoryBudget::in_steps(unwritten_bytes_ - shared_bytes_);
  charge_.set(own);
  excess_charge_.set(own - std::min(own, allowance_));
}

void ClientConnection::send_last(const protocol::Response& response) {
  send_message(response, SIZE_MAX);
}

void ClientConnection::expect_groups(std::size_t unwritten_max) {
  unwritten_max_ = unwritten_max;
  cutter_.set_content_max(protocol::kEvsFrameBytesMax);
}

base::Bytes ClientConnection::unwritten() const {
  return base::Bytes(out_.shared ? out_.shared->bytes : out_.own).subspan(written_);
}

void ClientConnection::wrote(std::size_t bytes) {
  CHECK(bytes <= unwritten().size());
  written_ += bytes;
  written_ever_ += bytes;
  unwritten_bytes_ -= bytes;
  if (out_.shared) shared_bytes_ -= bytes;
  update_charges();
  base::Buffer& own = out_.own;
  if (unwritten().empty()) {
    // A burst's buffer is not kept for a client that goes quiet.
    if (own.capacity() > std::min(unwritten_max_ / 4, kChunkBytes)) base::Buffer().swap(own);
    own.clear();
    out_.shared.reset();
    written_ = 0;
    if (later_chunks_.empty()) return;
    out_ = std::move(later_chunks_.front());
    later_chunks_.pop_front();
  } else if (!out_.shared && written_ > own.size() / 2) {
    own.erase(own.begin(), own.begin() + static_cast<std::ptrdiff_t>(written_));
    written_ = 0;
  }
}

void ClientConnection::shed_memory() {
  if (out_.own.empty()) base::Buffer().swap(out_.own);
}

}  // namespace lockd
