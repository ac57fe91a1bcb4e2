#include "lockd/web/locks/daemon_sockets.h"

#include <sys/socket.h>

#include <cerrno>
#include <system_error>

#include "base/os/clocks.h"

namespace lockd::web {

void DaemonSockets::receive() {
  for (const epoll_event& event : epoll_.ready()) {
    const Number number{event.data.u64};
    Socket& socket = sockets_.at(number);
    send(number, socket);
    const ssize_t count = recv(socket.descriptor.get(), received_.data(), received_.size(), 0);
    if (count > 0) {
      gateway_.handle_bytes(base::read_clocks(), number,
                            base::Bytes(received_).first(static_cast<std::size_t>(count)));
    } else if (count == 0 || (errno != EAGAIN && errno != EINTR)) {
      disconnect(number);
    }
  }
}

void DaemonSockets::flush() {
  while (const auto number = gateway_.poll_changed()) {
    const auto found = sockets_.find(*number);
    const bool wanted = gateway_.wants_connection(*number);
    if (found == sockets_.end()) {
      if (wanted) connect(*number);
    } else if (!wanted) {
      disconnect(*number);
    } else if (const auto bytes = gateway_.poll_transmit(*number)) {
      found->second.unsent.insert(found->second.unsent.end(), bytes->begin(), bytes->end());
      send(*number, found->second);
    }
  }
}

void DaemonSockets::connect(Number number) {
  int error = 0;
  for (const std::string& path : paths_) {
    auto socket = liblock::connected_to(path);
    if (socket && epoll_.add(socket->get(), EPOLLIN, base::value(number))) {
      sockets_.emplace(number, Socket{std::move(*socket)});
      return gateway_.handle_connected(base::read_clocks(), number);
    }
    error = socket ? errno : socket.error();
  }
  // A full backlog is no outage. The session tries again shortly.
  if (error == EAGAIN) return disconnect(number);
  gateway_.handle_unreachable(base::read_clocks(), number, std::generic_category().message(error));
}

void DaemonSockets::disconnect(Number number) {
  sockets_.erase(number);
  gateway_.handle_disconnected(base::read_clocks(), number);
}

// An error shows at the next read.
void DaemonSockets::send(Number number, Socket& socket) {
  base::Buffer& bytes = socket.unsent;
  if (bytes.empty()) return;
  const ssize_t count = ::send(socket.descriptor.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (count > 0) bytes.erase(bytes.begin(), bytes.begin() + count);
  if (std::exchange(socket.awaits_room, !bytes.empty()) == !bytes.empty()) return;
  epoll_.change(socket.descriptor.get(), bytes.empty() ? EPOLLIN : EPOLLIN | EPOLLOUT,
                base::value(number));
}

}  // namespace lockd::web
