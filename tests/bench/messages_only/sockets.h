// The socket calls that the messages-only node and its clients share. Failures throw.
#pragma once

#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <string>
#include <system_error>

#include "tests/bench/load/program.h"

namespace tests::messages_only {

// A request or a reply, which is about as large as Ringlock's.
using Frame = std::array<std::byte, 64>;

template <typename Result>
Result checked(Result result, const char* call) {
  if (result < 0) throw std::system_error(errno, std::generic_category(), call);
  return result;
}

inline sockaddr_un unix_address(const std::string& path) {
  sockaddr_un address{};
  if (path.size() >= sizeof address.sun_path) throw load::Usage(path + " is too long for a socket");
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, path.size());
  return address;
}

inline void send_frame(int fd) {
  const Frame frame{};
  checked(send(fd, frame.data(), frame.size(), MSG_NOSIGNAL), "send");
}

// Returns false if the other side has closed the connection.
inline bool receive_frame(int fd) {
  Frame frame;
  return checked(recv(fd, frame.data(), frame.size(), MSG_WAITALL), "recv") > 0;
}

}  // namespace tests::messages_only
