// Makes room for new connections by closing the longest-idle connection when a limit is exceeded.
// The class is thread-safe.
#pragma once

#include <sys/socket.h>

#include <cstddef>
#include <list>
#include <mutex>

namespace lockd::web {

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

}  // namespace lockd::web
