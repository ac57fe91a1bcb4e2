#include "tests/bench/peers/stream.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <stdexcept>

namespace tests::peers {
namespace {

int connected(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  sockaddr_in to{};
  to.sin_family = AF_INET;
  if (colon == std::string::npos ||
      inet_pton(AF_INET, address.substr(0, colon).c_str(), &to.sin_addr) != 1)
    throw std::runtime_error("no address: " + address);
  to.sin_port = htons(static_cast<std::uint16_t>(std::stoul(address.substr(colon + 1))));
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) throw std::runtime_error("no socket");
  if (connect(fd, reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0) {
    close(fd);
    throw std::runtime_error("can not connect to " + address);
  }
  const int on = 1;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return fd;
}

using Context = std::unique_ptr<SSL_CTX, void (*)(SSL_CTX*)>;

// All clients of this program are one machine with one certificate.
SSL_CTX* context_of(const std::string& folder) {
  static const Context context = [&] {
    Context made(SSL_CTX_new(TLS_client_method()), SSL_CTX_free);
    if (!made ||
        SSL_CTX_load_verify_locations(made.get(), (folder + "/authority.pem").c_str(), nullptr) !=
            1 ||
        SSL_CTX_use_certificate_chain_file(made.get(), (folder + "/client.pem").c_str()) != 1 ||
        SSL_CTX_use_PrivateKey_file(made.get(), (folder + "/client.key").c_str(),
                                    SSL_FILETYPE_PEM) != 1)
      throw std::runtime_error("no certificates in " + folder);
    SSL_CTX_set_verify(made.get(), SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_read_ahead(made.get(), 1);  // A record with one call of the system instead of two.
    return made;
  }();
  return context.get();
}

}  // namespace

Stream::Stream(const std::string& address, const std::string& protocol)
    : address_(address.substr(0, address.find(','))),
      fd_(connected(address_)),
      tls_(nullptr, SSL_free) {
  if (address_ != address) {
    tls_.reset(SSL_new(context_of(address.substr(address_.size() + 1))));
    const std::string offer = static_cast<char>(protocol.size()) + protocol;
    if (!protocol.empty())
      SSL_set_alpn_protos(tls_.get(), reinterpret_cast<const unsigned char*>(offer.data()),
                          static_cast<unsigned>(offer.size()));
    if (SSL_set_fd(tls_.get(), fd_) != 1 || SSL_connect(tls_.get()) != 1) {
      close(fd_);
      throw std::runtime_error("no TLS with " + address_);
    }
  }
  fcntl(fd_, F_SETFL, O_NONBLOCK);
}

Stream::~Stream() {
  close(fd_);
}

std::string Stream::read() {
  std::string all;
  std::array<char, 16384> buffer;
  do {
    if (tls_) {
      const int got = SSL_read(tls_.get(), buffer.data(), static_cast<int>(buffer.size()));
      if (got <= 0 && SSL_get_error(tls_.get(), got) == SSL_ERROR_WANT_READ) return all;
      if (got <= 0) throw std::runtime_error(address_ + " hung up");
      all.append(buffer.data(), static_cast<std::size_t>(got));
    } else {
      const ssize_t got = recv(fd_, buffer.data(), buffer.size(), 0);
      if (got < 0 && (errno == EAGAIN || errno == EINTR)) return all;
      if (got <= 0) throw std::runtime_error(address_ + " hung up");
      all.append(buffer.data(), static_cast<std::size_t>(got));
    }
  } while (tls_ && SSL_has_pending(tls_.get()) == 1);
  return all;
}

void Stream::write(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = tls_ ? SSL_write(tls_.get(), bytes.data(), static_cast<int>(bytes.size()))
                              : send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (!tls_ && sent < 0 && errno == EINTR) continue;
    if (sent <= 0) throw std::runtime_error(address_ + " takes nothing more");
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  }
}

}  // namespace tests::peers
