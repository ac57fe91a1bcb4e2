#include "lockd/shell/tls/carrier.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <utility>

#include "base/check.h"
#include "base/os/clocks.h"
#include "evs/net/close.h"

namespace lockd {

namespace {

// Of one turn of the loop, so that a busy link delays the token by little.
constexpr std::size_t kLinkBytesPerTurn = std::size_t{64} * 1024;

// Encrypted ahead of the socket. The rest waits in the link, where it is counted.
constexpr std::size_t kSealedBytesMax = std::size_t{256} * 1024;

// What the kernel takes ahead of the network, so that a burst delays other clients by little.
constexpr int kUnsentInKernelMax = 128 * 1024;

std::string text_of_errno(int code) {
  return std::generic_category().message(code);
}

}  // namespace

Carrier::Carrier(uv_loop_t& loop, liblock::Descriptor socket, std::unique_ptr<Tls> tls,
                 const LinkHello& hello, Listener& listener)
    : listener_(&listener),
      socket_(std::move(socket)),
      poll_(new uv_poll_t),
      timer_(new uv_timer_t),
      tls_(std::move(tls)),
      link_(tls_->end() == Role::node ? Link::Side::node : Link::Side::agent, hello,
            base::read_clocks().boot) {
  const int on = 1;
  setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(socket_.get(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentInKernelMax,
             sizeof kUnsentInKernelMax);
  CHECK(uv_poll_init(&loop, poll_, socket_.get()) == 0);
  CHECK(uv_timer_init(&loop, timer_) == 0);
  poll_->data = timer_->data = this;
  writable_watched_ = true;
  watch(true);
  look();
}

Carrier::~Carrier() {
  uv_poll_stop(poll_);
  evs::net::close_and_delete(poll_);
  evs::net::close_and_delete(timer_);
}

void Carrier::watch(bool writable) {
  writable_watched_ = writable;
  uv_poll_start(poll_, writable ? UV_READABLE | UV_WRITABLE : UV_READABLE,
                [](uv_poll_t* handle, int status, int events) {
                  static_cast<Carrier*>(handle->data)->on_ready(status, events);
                });
}

void Carrier::on_ready(int status, int events) {
  if (!connected_) {
    int error = 0;
    socklen_t size = sizeof error;
    getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error, &size);
    if (error != 0) link_.end(text_of_errno(error));
    connected_ = error == 0;
    if (connected_) decrypt();  // Bytes may have come together with the end of the handshake.
  }
  // After an error the read says what happened, once all that had come is read.
  if (connected_ && (status < 0 || (events & UV_READABLE) != 0)) read_some();
  hear();
  send_some();
  if (link_.over()) finish();
}

void Carrier::read_some() {
  std::array<std::byte, kLinkBytesPerTurn> bytes;
  const ssize_t size = ::read(socket_.get(), bytes.data(), bytes.size());
  if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
  if (size < 0) return link_.end(text_of_errno(errno));
  if (size == 0) return link_.end("the peer closed the connection");
  tls_->receive(base::Bytes(bytes).first(static_cast<std::size_t>(size)));
  decrypt();
}

void Carrier::decrypt() {
  while (!link_.over()) {
    const base::Bytes said = tls_->read();
    if (said.empty()) break;
    link_.receive(said);
    hear();
  }
  if (tls_->failure()) link_.end(*tls_->failure());
}

void Carrier::hear() {
  while (const auto event = link_.poll_event()) listener_->on_event(*this, *event);
}

void Carrier::send_some() {
  for (;;) {
    while (tls_->peer() && tls_->unsent().size() < kSealedBytesMax && !link_.unsent().empty()) {
      const base::Bytes all = link_.unsent();
      const base::Bytes some = all.first(std::min(all.size(), kSealedBytesMax));
      tls_->write(some);
      link_.sent(some.size());
    }
    const base::Bytes sealed = tls_->unsent();
    if (sealed.empty() || !connected_) break;
    const ssize_t size =
        ::send(socket_.get(), sealed.data(), sealed.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (size < 0 && errno == EINTR) continue;
    if (size <= 0) break;  // The read says why, unless there is only no room.
    tls_->sent(static_cast<std::size_t>(size));
  }
  const bool waits = !connected_ || !tls_->unsent().empty();
  if (waits != writable_watched_) watch(waits);
}

void Carrier::flush() {
  send_some();
  if (link_.over()) look();
}

// When the link wants to look, or at once if it is over: not before whoever ended it is done.
void Carrier::look() {
  const base::Duration left =
      link_.over() ? base::Duration::zero() : link_.next_timeout() - base::read_clocks().boot;
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(left).count();
  uv_timer_start(
      timer_,
      [](uv_timer_t* timer) {
        auto& self = *static_cast<Carrier*>(timer->data);
        self.link_.handle_timeout(base::read_clocks().boot);
        self.hear();
        self.send_some();
        if (self.link_.over()) return self.finish();
        self.look();
      },
      static_cast<std::uint64_t>(std::max<std::int64_t>(ms, 0)), 0);
}

void Carrier::finish() {
  hear();
  listener_->on_over(*this, *link_.over());
}

}  // namespace lockd
