#include "lockd/web/gateway/daemon_link.h"

#include <utility>

#include "liblock/protocol/old_daemon.h"
#include "lockd/web/gateway/channel.h"

namespace lockd::web::gateway {
namespace {

constexpr Duration kSilenceBeforeKeepalive = kOutageMax / 4;

}  // namespace

DaemonLink::DaemonLink(Instant now, const std::string& caller)
    : next_check_(now.boot + kOutageMax) {
  protocol::Hello hello;
  hello.command = "lockd-web";
  send(protocol::ActFor{caller});
  send(hello);
}

void DaemonLink::send(const protocol::Request& request) {
  protocol::encode(request, unsent_);
}

std::optional<base::Buffer> DaemonLink::poll_transmit() {
  if (unsent_.empty()) return std::nullopt;
  return std::exchange(unsent_, {});
}

std::vector<protocol::HttpAnswer> DaemonLink::receive(Instant now, base::Bytes bytes) {
  std::vector<protocol::HttpAnswer> answers;
  awaits_bytes_ = false;
  next_check_ = now.boot + kSilenceBeforeKeepalive;
  frames_.append(bytes);
  while (!failure_) {
    const auto frame = frames_.next();
    if (frame && !frame->has_value()) break;
    auto response = protocol::decode_response(frame ? **frame : base::Bytes());
    if (!response) {
      fail(daemon_is_unreachable("its response is malformed"));
    } else if (auto* answer = std::get_if<protocol::HttpAnswer>(&*response)) {
      answers.push_back(std::move(*answer));
    } else if (const auto* welcome = std::get_if<protocol::Welcome>(&*response)) {
      version_ = welcome->version;
      if (const auto too_old = protocol::refusal_of_old_daemon(welcome->version))
        on_refusal(*too_old);
    } else if (const auto* refused = std::get_if<protocol::Refused>(&*response)) {
      on_refusal(*refused);
    }
  }
  return answers;
}

void DaemonLink::on_refusal(const protocol::Refused& refused) {
  const bool is_denied = refused.error == protocol::Refusal::not_permitted;
  fail({is_denied ? Error::denied : Error::unavailable, refused.advice});
}

void DaemonLink::fail(const Refusal& why) {
  if (!failure_) failure_ = why;
}

void DaemonLink::handle_timeout(Instant now) {
  if (now.boot < next_check_) return;
  if (std::exchange(awaits_bytes_, true)) return fail(daemon_is_unreachable("it does not respond"));
  send(protocol::Keepalive{});
  next_check_ = now.boot + kOutageMax;
}

}  // namespace lockd::web::gateway
