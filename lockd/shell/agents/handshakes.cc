#include "lockd/shell/agents/handshakes.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <utility>
#include <vector>

#include "base/os/clocks.h"
#include "evs/net/address.h"
#include "lockd/shell/log/log.h"

namespace lockd {

namespace {

constexpr int kAgentsAcceptedPerTurn = 32;
constexpr std::size_t kHandshakeReadBytes = 4096;

// A new socket has room for a whole handshake, so this never has to wait.
void send_handshake(SecuredConnection& connection) {
  const base::Bytes bytes = connection.tls->unsent();
  if (bytes.empty()) return;
  const ssize_t sent = send(connection.socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent > 0) connection.tls->sent(static_cast<std::size_t>(sent));
}

}  // namespace

Handshakes::Handshakes(liblock::Descriptor listening, std::shared_ptr<const TlsIdentity> identity,
                       Outcomes outcomes)
    : listening_(std::move(listening)),
      identity_(std::move(identity)),
      outcomes_(std::move(outcomes)) {}

bool Handshakes::turn(int stop) {
  base::Duration now = base::read_clocks().boot;
  std::vector<pollfd> sockets = {{stop, POLLIN, 0},
                                 {now < accept_from_ ? -1 : listening_.get(), POLLIN, 0}};
  for (const Pending& one : pending_) {
    const bool reads = one.stage != Stage::queued && one.stage != Stage::answered;
    const short events = reads ? POLLIN : POLLRDHUP;
    sockets.push_back({one.connection.socket.get(), events, 0});
  }
  if (poll(sockets.data(), sockets.size(), poll_timeout_ms(now)) < 0) return true;
  if (sockets[0].revents != 0) return false;

  now = base::read_clocks().boot;
  auto socket = sockets.begin() + 2;
  for (Pending& one : pending_) {
    const pollfd& polled = *socket++;
    if (now >= one.deadline) {
      fail(one, "the TLS handshake timed out");
    } else if (polled.revents != 0 && polled.events == POLLIN) {
      receive(one);
    } else if (polled.revents != 0 && one.stage == Stage::queued) {
      fail(one, "the peer disconnected while waiting for its TLS handshake");
    }
  }
  advance_one_full(now);
  std::erase_if(pending_, [](const Pending& one) { return one.stage == Stage::over; });
  if (sockets[1].revents != 0) accept_some(now);
  return true;
}

int Handshakes::poll_timeout_ms(base::Duration now) const {
  const auto has_work = [&](const Pending& one) {
    return one.stage == Stage::answered || (one.stage == Stage::queued && may_begin(now));
  };
  if (std::ranges::any_of(pending_, has_work)) return 0;
  if (pending_.empty() && now >= accept_from_) return -1;
  return static_cast<int>(kInterval / std::chrono::milliseconds(1));
}

void Handshakes::accept_some(base::Duration now) {
  for (int i = 0; i < kAgentsAcceptedPerTurn; ++i) {
    sockaddr_in6 from{};
    socklen_t size = sizeof from;
    liblock::Descriptor socket(accept4(listening_.get(), reinterpret_cast<sockaddr*>(&from), &size,
                                       SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!socket) {
      if (errno != EMFILE && errno != ENFILE) return;
      outcomes_.failed("", "out of file descriptors; raise the limit on open files");
      accept_from_ = now + kInterval;
      return;
    }
    const int on = 1;
    setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (pending_.size() == kPendingMax) {
      fail(pending_.front(),
           "too many connections are waiting for a TLS handshake; allow only agent machines to "
           "reach this port");
      pending_.pop_front();
    }
    pending_.push_back(
        {{std::move(socket), evs::net::Address(from).to_string(), nullptr}, now + kTimeout});
  }
}

void Handshakes::receive(Pending& pending) {
  std::array<std::byte, kHandshakeReadBytes> bytes{};
  const ssize_t size = read(pending.connection.socket.get(), bytes.data(), bytes.size());
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (size < 0) return fail(pending, reason(errno));
  if (size == 0) return fail(pending, "the peer closed the connection");
  std::unique_ptr<Tls>& tls = pending.connection.tls;
  if (!tls) tls = std::make_unique<Tls>(identity_);
  tls->receive(base::Bytes(bytes).first(static_cast<std::size_t>(size)));
  if (pending.stage == Stage::waiting) pending.stage = Stage::answered;
  if (pending.stage == Stage::reading_hello && tls->read_hello())
    pending.stage = tls->is_resumed() ? Stage::resuming : Stage::queued;
  if (pending.stage == Stage::resuming || tls->failure()) advance(pending);
}

// Only one in a turn, so that a resumed handshake waits for one at most.
void Handshakes::advance_one_full(base::Duration now) {
  const auto answered = std::ranges::find(pending_, Stage::answered, &Pending::stage);
  if (answered != pending_.end()) {
    answered->stage = Stage::waiting;
    return advance(*answered);
  }
  const auto queued =
      std::ranges::find(pending_.rbegin(), pending_.rend(), Stage::queued, &Pending::stage);
  if (queued == pending_.rend() || !may_begin(now)) return;
  paid_until_ = std::max(paid_until_, now) + kInterval;
  queued->stage = Stage::waiting;
  advance(*queued);
}

void Handshakes::advance(Pending& pending) {
  Tls& tls = *pending.connection.tls;
  const bool done = tls.handshake();
  send_handshake(pending.connection);
  if (tls.failure()) return fail(pending, *tls.failure());
  if (!done) return;
  if (!tls.is_resumed()) paid_until_ -= kInterval;
  pending.stage = Stage::over;
  outcomes_.succeeded(std::move(pending.connection));
}

void Handshakes::fail(Pending& pending, const std::string& cause) {
  pending.stage = Stage::over;
  outcomes_.failed(pending.connection.address, cause);
}

}  // namespace lockd
