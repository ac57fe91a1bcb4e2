// One connection of a local client: who is at the other end, the frames cut from its bytes, and
// the responses that wait to be written. What requests mean is lockd/clients/clients.h; the socket
// is lockd/shell/client_server.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "liblock/protocol/codec.h"
#include "liblock/protocol/messages.h"
#include "lockd/clients/connections/memory_budget.h"
#include "lockd/state/command.h"

namespace lockd {

// Chosen by the driver, never twice in a daemon's life.
enum class ConnectionId : std::uint64_t {};

// What the kernel says of the process that connected.
struct Peer {
  std::uint32_t uid = 0;
  std::uint32_t gid = 0;
  std::uint32_t pid = 0;
  std::vector<std::uint32_t> groups{};  // The user's other ones, as far as they are known.

  // Of a process on a machine outside the ring: the name in the certificate of that machine's
  // agent, and the user whom the machine says it is. It could say anything. So all behind an agent
  // are one user, whose uid and gid are made of its name.
  std::string agent{};
  std::uint32_t claimed_uid = 0;

  // The caller for whom a gateway acts, with base::kCallerPrefix. It is empty for other clients.
  std::string caller{};

  // Distinguishes machines that share an agent's name. It is unverified, and can be empty.
  std::string instance{};

  bool is_local() const { return agent.empty(); }
};

Peer peer_behind(const std::string& agent, std::uint32_t claimed_uid, std::uint32_t pid);

// On a node a caller counts as an agent of its own. Behind an agent it shares that agent's limits.
Peer peer_of_caller(const Peer& gateway, const std::string& name);

// "user 1000", or "agent db7": whose limits count.
std::string owner_of(const Peer& peer);

// How a connection ended that this daemon did not end. Only the first proves that no process has
// the socket any more, and so that nobody relies on what it held.
enum class HangUp : std::uint8_t { closed_by_client, broken };

// The memory of the messages that EVS instances have not read yet.
struct UnreadBudgets {
  std::size_t allowance = 0;
  MemoryBudget all{};
  MemoryBudget excess{};  // This counts what each instance has beyond the allowance.
};

// An encoded response that many connections of one user queue without copying it.
struct SharedFrame {
  base::Buffer bytes;
  MemoryBudget::Charge charge;
};

class ClientConnection {
 public:
  // `unwritten_max`: responses that may wait for a client that does not read.
  ClientConnection(const Peer& peer, std::size_t unwritten_max);

  // The process that has connected.
  const Peer& process() const { return peer_; }

  // The client whose rights apply: the process, or the caller for whom it acts.
  const Peer& peer() const { return caller_ ? *caller_ : peer_; }

  void act_for(const std::string& caller) { caller_ = peer_of_caller(peer_, caller); }
  bool is_gateway() const { return caller_.has_value(); }

  // Cuts the bytes from the client.
  liblock::protocol::FrameCutter& frames() { return cutter_; }

  void allow_unwritten(std::size_t unwritten_max) { unwritten_max_ = unwritten_max; }

  // From the next request on it may send messages to groups, and be sent as much.
  void expect_groups(std::size_t unwritten_max);

  // Queues a response. False, and nothing is queued, if too much waits already: the client does not
  // read.
  bool send(const liblock::protocol::Response& response) {
    return send_message(response, unwritten_max_);
  }
  bool send(const liblock::protocol::EvsDeliveryView& delivery) {
    return send_message(delivery, unwritten_max_);
  }
  bool send(const liblock::protocol::GroupDeliveryView& delivery) {
    return send_message(delivery, unwritten_max_);
  }
  bool send(base::Bytes frame) { return send_message(frame, unwritten_max_); }
  bool send(const std::shared_ptr<const SharedFrame>& frame);

  // From now on the queue counts against these budgets, which must outlive the connection.
  void charge_to(UnreadBudgets& budgets);

  // Queues a response whatever waits: the last one.
  void send_last(const liblock::protocol::Response& response);

  // The bytes to write next. Of a long queue they are only the beginning.
  base::Bytes unwritten() const;
  std::size_t unwritten_bytes() const { return unwritten_bytes_; }
  void wrote(std::size_t bytes);
  std::uint64_t written() const { return written_ever_; }

  // Frees what a burst has left behind.
  void shed_memory();

 private:
  // A long queue is kept in chunks, because copying it as a whole would delay the token.
  static constexpr std::size_t kChunkBytes = std::size_t{8} * 1024 * 1024;

  struct Chunk {
    base::Buffer own;
    std::shared_ptr<const SharedFrame> shared;  // If this is set, `own` is empty.
  };

  void update_charges();
  template <typename Message>
  bool send_message(const Message& message, std::size_t limit);

  Peer peer_;
  std::optional<Peer> caller_;
  std::size_t unwritten_max_;
  liblock::protocol::FrameCutter cutter_;
  Chunk out_;
  std::size_t written_ = 0;  // Of `out_`.
  std::list<Chunk> later_chunks_;
  std::size_t unwritten_bytes_ = 0;
  std::uint64_t written_ever_ = 0;
  std::size_t shared_bytes_ = 0;  // They are part of `unwritten_bytes_`.
  std::size_t allowance_ = 0;
  MemoryBudget::Charge charge_;
  MemoryBudget::Charge excess_charge_;
};

}  // namespace lockd
