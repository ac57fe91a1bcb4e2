// Accepts the connections of agents and does their TLS handshakes, in the thread that calls turn().
//
// A full handshake costs as much as fifty resumed ones, so resumed ones go first. Full ones start
// with the newest connection: when more arrive than can be served, the oldest would be given up by
// their agents before they were done.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>

#include "base/time.h"
#include "liblock/api/descriptor.h"
#include "lockd/shell/tls/tls.h"

namespace lockd {

// A connection whose other end has proved that it is an agent.
struct SecuredConnection {
  liblock::Descriptor socket;
  std::string address;
  std::unique_ptr<Tls> tls;
};

class Handshakes {
 public:
  // One more connection displaces the oldest.
  static constexpr std::size_t kPendingMax = 512;
  static constexpr base::Duration kTimeout = std::chrono::seconds(10);

  // Unauthenticated peers can start full handshakes, so unfinished and failed ones are limited to a
  // burst, and then to one per interval. Successful handshakes do not count.
  static constexpr int kBurst = 64;
  static constexpr base::Duration kInterval = std::chrono::milliseconds(50);

  struct Outcomes {
    std::function<void(SecuredConnection)> succeeded;
    std::function<void(const std::string& address, const std::string& cause)> failed;
  };

  // `listening` is a non-blocking listening socket.
  Handshakes(liblock::Descriptor listening, std::shared_ptr<const TlsIdentity> identity,
             Outcomes outcomes);

  // Waits for work, and does some of it. Returns false once the descriptor `stop` is readable.
  bool turn(int stop);

 private:
  enum class Stage : std::uint8_t {
    reading_hello,
    resuming,
    queued,   // A full handshake has not begun.
    waiting,  // It has begun, and the agent must answer.
    answered,
    over,
  };
  struct Pending {
    SecuredConnection connection;
    base::Duration deadline{};
    Stage stage = Stage::reading_hello;
  };

  int poll_timeout_ms(base::Duration now) const;
  void accept_some(base::Duration now);
  void receive(Pending& pending);
  void advance_one_full(base::Duration now);
  void advance(Pending& pending);
  void fail(Pending& pending, const std::string& cause);
  bool may_begin(base::Duration now) const { return paid_until_ - now < kBurst * kInterval; }

  liblock::Descriptor listening_;
  std::shared_ptr<const TlsIdentity> identity_;
  Outcomes outcomes_;
  std::list<Pending> pending_;  // The oldest comes first.
  base::Duration paid_until_{};
  base::Duration accept_from_{};
};

}  // namespace lockd
