// Carries a link over TLS on a TCP connection. It reads input, dispatches the link's events, sends
// its output, and detects disconnection. The owner decides which peers are admitted and what
// happens to the clients.
#pragma once

#include <uv.h>

#include <memory>
#include <string>

#include "base/bytes.h"
#include "liblock/api/descriptor.h"
#include "lockd/agent_link/link.h"
#include "lockd/shell/tls/tls.h"

namespace lockd {

class Carrier {
 public:
  // Called from the loop.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_event(Carrier& carrier, const LinkEvent& event) = 0;

    // The last callback, made after every channel has ended. It may delete the carrier.
    virtual void on_over(Carrier& carrier, const std::string& why) = 0;
  };

  // The socket does not block, and may still be connecting. The handshake of `tls` may be done
  // already. The loop and the listener outlive the carrier.
  Carrier(uv_loop_t& loop, liblock::Descriptor socket, std::unique_ptr<Tls> tls,
          const LinkHello& hello, Listener& listener);

  // Closes the connection. The loop must run once more before it is closed.
  ~Carrier();
  Carrier(const Carrier&) = delete;
  Carrier& operator=(const Carrier&) = delete;

  // Call flush() after writing to the link or ending it.
  Link& link() { return link_; }
  void flush();

  // Sends all further callbacks to this listener.
  void hand_over(Listener& listener) { listener_ = &listener; }

  // Available once the link has received the peer's LinkHello.
  const Subject& peer() const { return *tls_->peer(); }
  const Tls& tls() const { return *tls_; }

 private:
  void on_ready(int status, int events);
  void read_some();
  void decrypt();
  void hear();
  void send_some();
  void look();
  void watch(bool writable);
  void finish();

  Listener* listener_;
  liblock::Descriptor socket_;
  uv_poll_t* poll_;
  uv_timer_t* timer_;
  std::unique_ptr<Tls> tls_;
  Link link_;
  bool connected_ = false;
  bool writable_watched_ = false;
};

}  // namespace lockd
