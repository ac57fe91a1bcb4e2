// Keeps room for new connections: beyond a limit, the one that has been idle longest is ended.
// Several threads may use it at once.
#pragma once

#include <sys/socket.h>

#include <cstddef>
#include <list>
#include <mutex>

namespace tools::web {

class OpenConnections {
 public:
  static constexpr std::size_t kMax = 256;

  void opened(int socket) {
    const std::lock_guard lock(mutex_);
    sockets_.push_back(socket);
    if (sockets_.size() <= kMax) return;
    shutdown(sockets_.front(), SHUT_RDWR);
    sockets_.pop_front();
  }

  void used(int socket) {
    const std::lock_guard lock(mutex_);
    if (sockets_.remove(socket) > 0) sockets_.push_back(socket);
  }

  // Call this before the descriptor is closed.
  void closing(int socket) {
    const std::lock_guard lock(mutex_);
    sockets_.remove(socket);
  }

 private:
  std::mutex mutex_;
  std::list<int> sockets_;  // The one that has been idle longest comes first.
};

}  // namespace tools::web
