// Carries a link over a TCP connection, inside TLS: reads what comes, hands on what it means, sends
// what the link has to say, and notices when it is over. Who may come in, and what becomes of the
// clients, is decided by the one who owns it.
#pragma once

#include <uv.h>

#include <memory>
#include <string>

#include "base/bytes.h"
#include "liblock/api/descriptor.h"
#include "lockd/agent/link.h"
#include "lockd/shell/tls/tls.h"

namespace lockd {

class Carrier {
 public:
  // Called from the loop.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_event(Carrier& carrier, const LinkEvent& event) = 0;

    // The last call: the carrier may be deleted in it. Before it comes the end of each channel.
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

  // To be followed by flush() when something was said, or the link was ended.
  Link& link() { return link_; }
  void flush();

  // Somebody else hears of it from now on.
  void hand_over(Listener& listener) { listener_ = &listener; }

  // Once the link has a LinkHello of the other end.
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
