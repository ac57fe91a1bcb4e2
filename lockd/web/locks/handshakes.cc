#include "lockd/web/locks/handshakes.h"

#include <gnutls/gnutls.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <chrono>

#include "base/os/clocks.h"

namespace lockd::web {
namespace {

constexpr std::size_t kStepsPerPass = 8;

// GnuTLS describes a session only after its handshake.
bool is_established(gnutls_session_t session) {
  char* description = gnutls_session_get_desc(session);
  const bool exists = description != nullptr;
  gnutls_free(description);
  return exists;
}

bool has_hung_up(int socket) {
  pollfd source{socket, POLLRDHUP, 0};
  return poll(&source, 1, 0) > 0;
}

}  // namespace

Handshakes::Id Handshakes::add(MHD_Connection* connection) {
  const Id id{++last_id_};
  const int socket = socket_of(connection);
  if (!epoll_.add(socket, EPOLLONESHOT, last_id_)) {
    shutdown(socket, SHUT_RDWR);
    return id;
  }
  handshakes_[id] = {connection,
                     base::read_clocks().boot + std::chrono::seconds(kHandshakeSeconds)};
  running_.push_back(id);
  return id;
}

void Handshakes::remove(Id id) {
  if (const auto removed = handshakes_.extract(id)) ready_.erase({removed.mapped().has_begun, id});
}

void Handshakes::resume_ready() {
  if (handshakes_.empty()) return;
  for (const epoll_event& event : epoll_.ready()) {
    const auto found = handshakes_.find(Id{event.data.u64});
    if (found != handshakes_.end()) ready_.emplace(found->second.has_begun, found->first);
  }
  const base::Duration now = base::read_clocks().boot;
  while (!handshakes_.empty() && handshakes_.begin()->second.deadline <= now)
    cancel(handshakes_.begin()->first);
  while (!ready_.empty() && running_.size() < kStepsPerPass)
    resume(ready_.extract(*ready_.rbegin()).value().second);
}

void Handshakes::suspend_unfinished() {
  for (const Id id : std::exchange(running_, {})) {
    const auto found = handshakes_.find(id);
    if (found == handshakes_.end()) continue;
    MHD_Connection* connection = found->second.connection;
    gnutls_session_t session = tls_session_of(connection);
    if (is_established(session)) {
      epoll_.remove(socket_of(connection));
      remove(id);
      continue;
    }
    const bool writes = gnutls_record_get_direction(session) == 1;
    MHD_suspend_connection(connection);
    epoll_.change(socket_of(connection), (writes ? EPOLLOUT : EPOLLIN) | EPOLLONESHOT,
                  static_cast<std::uint64_t>(id));
  }
}

void Handshakes::resume(Id id) {
  Handshake& handshake = handshakes_.at(id);
  if (!handshake.has_begun && has_hung_up(socket_of(handshake.connection))) return cancel(id);
  handshake.has_begun = true;
  running_.push_back(id);
  MHD_resume_connection(handshake.connection);
}

// The client's hello is discarded, so that libmicrohttpd closes the connection without signing a
// reply first.
void Handshakes::cancel(Id id) {
  MHD_Connection* connection = handshakes_.at(id).connection;
  const int socket = socket_of(connection);
  std::array<char, 4096> discarded{};
  shutdown(socket, SHUT_RDWR);
  recv(socket, discarded.data(), discarded.size(), MSG_DONTWAIT);
  epoll_.remove(socket);
  remove(id);
  MHD_resume_connection(connection);
}

}  // namespace lockd::web
