// Carries the bytes of lockctl through the ring to another node, and the replies back. A node is
// the far end of one tunnel at a time, so a command that has tunnels to all members excludes every
// other. This class is pure, and does not look into the bytes.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <variant>

#include "base/bytes.h"
#include "liblock/protocol/messages.h"

namespace lockd {

class Tunnels {
 public:
  // A tunnel that has been idle for this long yields to a new one, and cannot be used again.
  static constexpr base::Duration kIdleMax = std::chrono::seconds(10);

  // The limit on remembered calls from local clients, and on messages queued for the ring.
  static constexpr std::size_t kCallsMax = 256;

  // Bytes for this node. The caller must answer them with reply().
  struct Input {
    bool is_first = false;
    std::string by;
    std::string data;
  };
  struct Announcement {
    std::string by;
    std::string text;
  };
  using Event = std::variant<std::monostate, Input, Announcement>;

  explicit Tunnels(base::NodeId self) : self_(self) {}

  // `by` says who the client is, for the logs.
  liblock::protocol::AdminAnswer answer(const liblock::protocol::AdminCall& call,
                                        const std::string& by);

  Event handle_delivery(base::Duration now, base::NodeId sender, base::Bytes payload);
  void reply(base::Duration now, const std::string& data);
  std::optional<base::Buffer> poll_multicast(std::size_t room);

  std::uint64_t malformed() const { return malformed_; }

 private:
  struct Envelope;
  struct Exchange {
    base::NodeId other{};
    std::uint64_t tunnel = 0;
    std::uint32_t step = 0;

    friend bool operator==(const Exchange&, const Exchange&) = default;
  };
  struct Call {
    Exchange exchange;
    liblock::protocol::AdminAnswer answer;
  };
  struct OpenTunnel {
    Exchange last;
    std::string by;
    base::Duration idle_since{};
    bool awaits_reply = true;
    bool is_closed = false;
  };

  Event accept(base::Duration now, const Exchange& exchange, const Envelope& envelope);
  bool is_open(const Exchange& exchange) const;
  void respond(const Exchange& exchange, liblock::protocol::AdminOutcome outcome,
               const std::string& data);
  bool send(const Envelope& envelope);

  base::NodeId self_;
  std::deque<Call> calls_;  // The oldest comes first.
  std::optional<OpenTunnel> open_;
  std::deque<base::Buffer> unsent_;
  std::uint64_t malformed_ = 0;
};

}  // namespace lockd
