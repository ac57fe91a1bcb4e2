#include "tools/lockctl/admin/join_connection.h"

#include <netdb.h>
#include <poll.h>

#include <array>
#include <ctime>

#include "base/address.h"
#include "tools/lockctl/admin/join_messages.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

namespace {

using AddressInfo = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

// Null if the host is not found.
AddressInfo look_up(const base::Address& address, int flags) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags;
  addrinfo* found = nullptr;
  const int code =
      getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found);
  return {code == 0 ? found : nullptr, freeaddrinfo};
}

liblock::Descriptor socket_for(const addrinfo& address) {
  return liblock::Descriptor(
      socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
}

bool becomes_ready(int socket, short events, std::chrono::milliseconds timeout) {
  pollfd polled{socket, events, 0};
  return poll(&polled, 1, static_cast<int>(timeout.count())) == 1;
}

// Fails with the errno of the last address that it has tried.
base::Result<liblock::Descriptor, int> connect_to_member(const base::Address& address) {
  int code = EHOSTUNREACH;
  const AddressInfo all = look_up(address, 0);
  for (const addrinfo* one = all.get(); one != nullptr; one = one->ai_next) {
    liblock::Descriptor socket = socket_for(*one);
    code = connect(socket.get(), one->ai_addr, one->ai_addrlen) == 0 ? 0 : errno;
    if (code == EINPROGRESS) {
      code = ETIMEDOUT;
      socklen_t size = sizeof code;
      if (becomes_ready(socket.get(), POLLOUT, JoinConnection::kHandshakeTimeout))
        getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &code, &size);
    }
    if (code == 0) return socket;
  }
  return base::error(code);
}

std::string host_at(int socket, int (*get_name)(int, sockaddr*, socklen_t*)) {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  return get_name(socket, address, &size) == 0 ? numeric_host(address) : "";
}

}  // namespace

base::Result<JoinConnection, Failure> JoinConnection::connect(const JoinToken& token) {
  const std::string remedy = "; run \"lockctl invite\" on a member for a new one";
  const auto rejected = [&](const std::string& why) {
    const bool has_expired = std::time(nullptr) >= token.expires;
    return refuse(kPermission, (has_expired ? "the token has expired" : why) + remedy);
  };
  constexpr int kAttempts = 20;  // Other connections can displace this one.
  const auto deadline = std::chrono::steady_clock::now() + 3 * kHandshakeTimeout;
  for (int i = 0; i < kAttempts && std::chrono::steady_clock::now() < deadline; ++i) {
    auto socket = connect_to_member(*base::parse_address(token.address));
    if (!socket && socket.error() == ECONNREFUSED) {
      return rejected(token.address +
                      " refuses TCP connections. Unless a firewall is the cause, the token has "
                      "been used or revoked");
    }
    if (!socket) {
      return refuse(kUnavailable, token.address +
                                      " cannot be reached: " + std::strerror(socket.error()) +
                                      "; allow TCP to that port, and try again");
    }
    JoinConnection connection(std::move(*socket),
                              std::make_unique<lockd::PskTls>(token.id, token.secret));
    connection.flush(kHandshakeTimeout);
    while (!connection.tls().is_established() && connection.advance(kHandshakeTimeout)) {
    }
    if (connection.tls().is_established()) return connection;
    if (connection.tls().has_failed()) {
      return rejected(token.address +
                      " does not know this token, which has been used or revoked, or is from "
                      "another cluster");
    }
  }
  return refuse(kUnavailable, token.address +
                                  " is flooded with connections, or does not answer; let only your "
                                  "own machines reach that port, and try again");
}

bool JoinConnection::advance(std::chrono::seconds timeout) {
  if (!becomes_ready(socket_.get(), POLLIN, timeout)) return false;
  std::array<char, 4096> bytes{};
  const ssize_t size = read(socket_.get(), bytes.data(), bytes.size());
  if (size <= 0) return false;
  tls_->receive({bytes.data(), static_cast<std::size_t>(size)});
  return flush(timeout) && !tls_->has_failed();
}

bool JoinConnection::flush(std::chrono::seconds timeout) {
  const std::string output = tls_->take_output();
  for (std::string_view left = output; !left.empty();) {
    if (!becomes_ready(socket_.get(), POLLOUT, timeout)) return false;
    const ssize_t size = ::send(socket_.get(), left.data(), left.size(), MSG_NOSIGNAL);
    if (size <= 0) return false;
    left.remove_prefix(static_cast<std::size_t>(size));
  }
  return true;
}

void JoinConnection::send(const Json& message) {
  tls_->send(line(message));
  flush(kMessageTimeout);
}

std::optional<Json> JoinConnection::receive() {
  do {
    if (const auto text = tls_->take_message()) return parse_join_message(*text);
  } while (advance(kMessageTimeout));
  return std::nullopt;
}

std::string JoinConnection::own_host() const {
  return host_at(socket_.get(), getsockname);
}

std::string JoinConnection::peer_host() const {
  return host_at(socket_.get(), getpeername);
}

base::Result<liblock::Descriptor, Failure> listen_for_joins(const std::string& address) {
  const base::Address wanted = base::parse_address(address).value_or(base::Address{});
  int code = 0;
  for (const char* host : {wanted.host.c_str(), "::", "0.0.0.0"}) {
    const AddressInfo found = look_up({host, wanted.port}, AI_NUMERICHOST);
    if (!found) continue;
    liblock::Descriptor socket = socket_for(*found);
    const int on = 1;
    if (socket && setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        bind(socket.get(), found->ai_addr, found->ai_addrlen) == 0 &&
        listen(socket.get(), SOMAXCONN) == 0)
      return socket;
    code = errno;
    if (code == EADDRINUSE) break;
  }
  return refuse(kUnavailable, "this node cannot listen at " + address +
                                  " with TCP: " + std::strerror(code) +
                                  "; free that port, or run the command on another member");
}

}  // namespace tools::lockctl
