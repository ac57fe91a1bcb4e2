// request_flood SOCKET TYPE CONNECTIONS UID sends one type of request as fast as the daemon takes
// it, until its standard input ends. Without arguments it lists the types, and fails if the client
// protocol has one that is missing here.
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "liblock/api/descriptor.h"
#include "liblock/protocol/codec.h"
#include "tests/bench/flood/floods.h"

namespace bench {
namespace {

namespace protocol = liblock::protocol;

// It keeps the protocol's limits on outstanding requests, because a refusal would end the flood.
class FloodConnection {
 public:
  FloodConnection(const Flood& flood, const std::string& path)
      : request_(flood.request),
        welcomed_(!flood.hello),
        as_gateway_(flood.as_gateway),
        opens_session_(flood.hello == protocol::HelloKind::open) {
    if (auto connected = liblock::connected_to(path)) socket_ = std::move(*connected);
    if (!flood.hello) return;
    if (as_gateway_) protocol::encode(protocol::ActFor{"flood"}, unsent_);
    protocol::Hello hello;
    hello.kind = *flood.hello;
    protocol::encode(hello, unsent_);
  }

  bool is_open() const { return static_cast<bool>(socket_); }
  pollfd events() const {
    const bool writes = !unsent_.empty() || may_send();
    return {socket_.get(), static_cast<short>(writes ? POLLIN | POLLOUT : POLLIN), 0};
  }

  // Returns the number of new requests.
  std::size_t write() {
    std::size_t requests = 0;
    for (; unsent_.size() < kBurstBytes && may_send(); ++requests) {
      std::visit([this](auto& one) { number(one); }, request_);
      protocol::encode(request_, unsent_);
    }
    const ssize_t size = ::send(socket_.get(), unsent_.data(), unsent_.size(), MSG_NOSIGNAL);
    if (size > 0) unsent_.erase(unsent_.begin(), unsent_.begin() + size);
    return requests;
  }

  void read(base::Buffer& buffer) {
    const ssize_t size = ::read(socket_.get(), buffer.data(), buffer.size());
    if (size <= 0) return socket_.close();
    if (welcomed_ && last_ == 0 && !as_gateway_) return;
    frames_.append(base::Bytes(buffer).first(static_cast<std::size_t>(size)));
    for (auto frame = frames_.next(); frame && *frame; frame = frames_.next()) {
      const protocol::Response response = protocol::decode_response(**frame).value();
      if (as_gateway_) follow_session(response);
      if (opens_session_ && std::holds_alternative<protocol::Welcome>(response))
        protocol::encode(protocol::Capabilities{.knows_leases = true}, unsent_);
      welcomed_ = welcomed_ || !std::holds_alternative<protocol::State>(response);
      if (const auto* reply = std::get_if<protocol::Reply>(&response))
        answered_ = std::max(answered_, base::value(reply->request));
    }
  }

 private:
  static constexpr std::size_t kBurstBytes = 8192;
  static constexpr std::uint64_t kPollsInFlight = 1024;

  bool may_send() const {
    return welcomed_ && (!as_gateway_ || session_) && last_ - answered_ < window_;
  }

  // A call on a session that has ended costs the daemon little, so the flood opens another one.
  void follow_session(const protocol::Response& response) {
    const auto* answer = std::get_if<protocol::HttpAnswer>(&response);
    bool opens = !welcomed_ && !std::holds_alternative<protocol::State>(response);
    if (answer != nullptr && answer->call == 0) {
      opens = answer->error != protocol::HttpError::none;
      if (!opens) session_ = answer->key;
    } else if (answer != nullptr) {
      ++answered_;
      opens = session_ && answer->error == protocol::HttpError::gone;
    }
    if (!opens) return;
    session_.reset();
    http_locks_ = 0;
    protocol::encode(flood_session(), unsent_);
  }

  template <typename Request>
  void number([[maybe_unused]] Request& request) {
    if constexpr (std::is_base_of_v<protocol::AskedHeader, Request>) {
      request.request = base::RequestId{++last_};
      request.acknowledged = base::RequestId{answered_};
    }
    if constexpr (std::is_same_v<Request, protocol::AcquireAll>) {
      last_ += request.parts.size() - 1;
      window_ = protocol::kRequestWindow - request.parts.size();
    }
    if constexpr (std::is_same_v<Request, protocol::HttpOpen>) request.call = ++last_;
    if constexpr (std::is_base_of_v<protocol::HttpSessionCall, Request>) {
      request.call = ++last_;
      request.key = *session_;
    }
    // Polls are answered only beyond the daemon's limit, so the flood has to exceed it.
    if constexpr (std::is_same_v<Request, protocol::HttpPoll>) window_ = kPollsInFlight;
    if constexpr (std::is_same_v<Request, protocol::HttpOperate>) {
      request.acknowledged = base::RequestId{http_locks_};
      for (protocol::HttpOperation& operation : request.operations) {
        if (operation.kind == protocol::HttpOperation::Kind::lock) ++http_locks_;
        operation.lock = base::RequestId{http_locks_};
      }
      window_ = protocol::kHttpCommandsMax / request.operations.size();
    }
  }

  protocol::Request request_;
  bool welcomed_;
  bool as_gateway_;
  bool opens_session_;
  std::optional<protocol::HttpSessionKey> session_;
  std::uint64_t http_locks_ = 0;
  liblock::Descriptor socket_;
  protocol::FrameCutter frames_{protocol::kEvsFrameBytesMax};
  base::Buffer unsent_;
  std::uint64_t window_ = protocol::kInFlightMax;
  std::uint64_t last_ = 0;
  std::uint64_t answered_ = 0;
};

int list_types(const std::vector<Flood>& floods) {
  for (std::size_t type = 0; type < std::variant_size_v<protocol::RequestVariant>; ++type) {
    const auto found =
        std::ranges::find(floods, type, [](const Flood& one) { return one.request.index(); });
    if (found == floods.end()) {
      std::fprintf(stderr,
                   "Alternative %zu of protocol::Request has no flood; add one to floods.cc.\n",
                   type);
      return 1;
    }
    base::Buffer frame;
    protocol::encode(found->request, frame);  // This aborts if the request is invalid.
    std::puts(std::string(found->name).c_str());
  }
  return 0;
}

void run_flood(const Flood& flood, const std::string& path, std::size_t count) {
  std::vector<FloodConnection> connections;
  base::Buffer buffer(std::size_t{256} * 1024);
  std::size_t requests = 0;
  std::size_t connects = 0;
  for (;;) {
    std::erase_if(connections, [](const FloodConnection& one) { return !one.is_open(); });
    for (; connections.size() < count; ++connects) connections.emplace_back(flood, path);
    std::vector<pollfd> events(count + 1, pollfd{STDIN_FILENO, POLLIN, 0});
    std::ranges::transform(connections, events.begin(), &FloodConnection::events);
    ::poll(events.data(), events.size(), 10);
    if (events.back().revents != 0) break;
    for (std::size_t i = 0; i < count; ++i) {
      if ((events[i].revents & POLLOUT) != 0) requests += connections[i].write();
      if ((events[i].revents & ~POLLOUT) != 0) connections[i].read(buffer);
    }
  }
  std::printf("%zu %zu\n", requests, connects);
}

}  // namespace
}  // namespace bench

int main(int argc, char** argv) {
  const std::vector<bench::Flood> floods = bench::all_floods();
  if (argc == 1) return bench::list_types(floods);
  const auto flood =
      argc == 5 ? std::ranges::find(floods, argv[2], &bench::Flood::name) : floods.end();
  if (flood == floods.end()) {
    std::fputs("usage: request_flood [SOCKET TYPE CONNECTIONS UID]\n", stderr);
    return 2;
  }
  if (::setuid(static_cast<uid_t>(std::strtoul(argv[4], nullptr, 10))) != 0) {
    std::perror("request_flood: setuid");
    return 1;
  }
  bench::run_flood(*flood, argv[1], std::strtoul(argv[3], nullptr, 10));
}
