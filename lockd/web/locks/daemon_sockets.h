// Carries the bytes of a gateway's sessions to and from the daemon's socket. Nothing here blocks.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "liblock/api/descriptor.h"
#include "lockd/web/gateway/gateway.h"
#include "lockd/web/locks/epoll.h"

namespace lockd::web {

class DaemonSockets {
 public:
  DaemonSockets(gateway::Gateway& gateway, std::vector<std::string> paths)
      : gateway_(gateway), paths_(std::move(paths)) {}

  // The descriptor is readable when receive() has work.
  int descriptor() const { return epoll_.descriptor(); }
  void receive();

  // Opens and closes connections and sends bytes, as the gateway wants.
  void flush();

 private:
  using Number = gateway::SessionNumber;

  struct Socket {
    liblock::Descriptor descriptor;
    base::Buffer unsent{};  // A session waits for answers, so this stays near 100 KiB at most.
    bool awaits_room = false;
  };

  void connect(Number number);
  void disconnect(Number number);
  void send(Number number, Socket& socket);

  gateway::Gateway& gateway_;
  std::vector<std::string> paths_;
  Epoll epoll_;
  std::map<Number, Socket> sockets_;
  base::Buffer received_ = base::Buffer(std::size_t{256} * 1024);
};

}  // namespace lockd::web
