// A libuv loop that is run until something has happened, and addresses for members of a ring.
#pragma once

#include <arpa/inet.h>
#include <doctest/doctest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>
#include <uv.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "evs/net/address.h"
#include "evs/net/close.h"

// Ends every wait of these tests that would not end.
inline constexpr std::uint64_t kDeadlineMs = 20000;

struct Loop {
  Loop() { REQUIRE(uv_loop_init(&loop) == 0); }
  ~Loop() {
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&loop) == 0);
  }

  // Runs until `done`; false at the deadline.
  bool run_until(const std::function<bool()>& done) {
    bool late = false;
    auto* deadline = new uv_timer_t;
    uv_timer_init(&loop, deadline);
    deadline->data = &late;
    uv_timer_start(
        deadline, [](uv_timer_t* t) { *static_cast<bool*>(t->data) = true; }, kDeadlineMs, 0);
    while (!late && !done()) uv_run(&loop, UV_RUN_ONCE);
    evs::net::close_and_delete(deadline);
    return done();
  }

  uv_loop_t loop;
};

// The error with which binding a UDP socket to this address fails, or 0.
inline int bind_error(const std::string& text) {
  const auto address = evs::net::Address::parse(text).value();
  const int fd = socket(address.get()->sa_family, SOCK_DGRAM, 0);
  const int error = bind(fd, address.get(), address.size()) == 0 ? 0 : errno;
  close(fd);
  return error;
}

// Keeps other tests from choosing this port until the process exits. The claim is the one that
// tools/local_cluster/addresses.py describes.
inline bool claim_port(int port) {
  const std::string name = "ringlock-port-" + std::to_string(port);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  name.copy(&address.sun_path[1], name.size());
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + 1 + name.size());
  const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (bind(fd, reinterpret_cast<sockaddr*>(&address), size) == 0) return true;
  close(fd);
  return false;
}

// Loopback addresses whose ports are reserved for this process. The result is empty if IPv6 is
// requested and the machine has none.
inline std::vector<std::string> free_addresses(std::size_t count, bool ipv6 = false) {
  std::vector<std::string> addresses;
  for (int port = 16384; port < 32768 && addresses.size() < count; ++port) {
    if (!claim_port(port)) continue;
    const std::string address = (ipv6 ? "[::1]:" : "127.0.0.1:") + std::to_string(port);
    const int error = bind_error(address);
    if (ipv6 && error != 0 && error != EADDRINUSE) return {};
    if (error == 0) addresses.push_back(address);
  }
  REQUIRE(addresses.size() == count);
  return addresses;
}
