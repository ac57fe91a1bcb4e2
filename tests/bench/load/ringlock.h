// A client of liblock in a loop: a session at the daemon with this socket. Callbacks must not
// throw, so they note an error, which the loop throws afterwards.
#pragma once

#include <liblock/lock.h>

#include <stdexcept>
#include <string>

#include "liblock/reports/client.h"
#include "tests/bench/load/program.h"

namespace tests::load {

inline void require(int error, const char* what) {
  if (error != 0) throw std::runtime_error(std::string(what) + ": " + lock_strerror(error));
}

inline liblock::reports::Client connect_ringlock(const std::string& socket) {
  lock_options options{};
  options.size = sizeof options;
  options.socket_path = socket.c_str();
  options.no_thread = 1;  // One loop turns all clients.
  lock_client* client = nullptr;
  require(lock_connect(&options, &client), socket.c_str());
  return liblock::reports::Client(client);
}

inline void dispatch_in(Loop& loop, lock_client* client, const int& noted_error) {
  const auto dispatch = [client, &noted_error] {
    require(lock_dispatch(client), "dispatch");
    require(noted_error, "a request");
  };
  loop.watch(lock_fd(client), dispatch);
  loop.ask_timeout([client, dispatch] {
    if (const int left = lock_timeout_ms(client); left != 0) return left;
    dispatch();
    return lock_timeout_ms(client);
  });
}

}  // namespace tests::load
