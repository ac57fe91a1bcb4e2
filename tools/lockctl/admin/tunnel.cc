#include "tools/lockctl/admin/tunnel.h"

#include <chrono>
#include <thread>

#include "liblock/reports/name.h"
#include "tools/lockctl/common/machine.h"
#include "tools/lockctl/setup/setup.h"

namespace tools::lockctl {

namespace {

constexpr std::chrono::seconds kInspectionWait{2};
constexpr std::chrono::milliseconds kTunnelPollInterval{5};
constexpr std::chrono::milliseconds kBusyPollInterval{200};

std::uint64_t new_tunnel_id() {
  return base::ByteReader(base::bytes_of(random_bytes(sizeof(std::uint64_t)))).u64();
}

}  // namespace

Tunnel::Tunnel(Query& query, protocol::NodeId node, std::chrono::seconds timeout)
    : query_(query), node_(node), timeout_(timeout), id_(new_tunnel_id()) {}

Tunnel::~Tunnel() {
  static_cast<void>(query_.call({0, protocol::AdminCallKind::close, node_, id_, step_, ""}));
}

base::Result<void, Failure> Tunnel::open(bool waits) {
  while (!tls_.is_established()) {
    if (auto exchanged = exchange(waits); !exchanged) return exchanged;
  }
  return execute({});
}

base::Result<void, Failure> Tunnel::execute(const lockd::AdminOperation& operation) {
  tls_.send(encode(operation));
  if (auto exchanged = exchange(false); !exchanged) return exchanged;
  const auto reply = lockd::decode_admin_reply(tls_.take_message().value_or(""));
  if (!reply) return refuse(kInternal, "the reply of " + name() + " is malformed; see its log");
  state_ = *reply;
  if (state_.error.empty()) return {};
  return refuse(kBusy, name() + " failed: " + printable(state_.error));
}

base::Result<void, Failure> Tunnel::exchange(bool waits) {
  using protocol::AdminOutcome;
  const std::string data = tls_.take_output();
  if (data.empty()) return refuse(kInternal, "TLS with " + name() + " has failed; see its log");
  const auto elapsed = [start = std::chrono::steady_clock::now()] {
    return std::chrono::steady_clock::now() - start;
  };
  while (true) {
    const auto answer =
        query_.call({0, protocol::AdminCallKind::exchange, node_, id_, step_, data});
    if (!answer) return base::error(answer.error());
    if (answer->outcome == AdminOutcome::done) {
      ++step_;
      tls_.receive(answer->data);
      return {};
    }
    if (answer->outcome == AdminOutcome::pending) {
      if (elapsed() >= timeout_) break;
      std::this_thread::sleep_for(kTunnelPollInterval);
    } else if (answer->outcome == AdminOutcome::busy &&
               elapsed() < (waits ? timeout_ : kInspectionWait)) {
      id_ = new_tunnel_id();
      std::this_thread::sleep_for(kBusyPollInterval);
    } else {
      return refuse(kBusy, "refused: " + printable(answer->data));
    }
  }
  return refuse(kBusy, name() + " did not reply in time; check it, and run the command again");
}

// Closing a tunnel that does not exist has no effect, but needs the same permission.
bool may_open_tunnels(Query& query) {
  const auto answer = query.call({0, protocol::AdminCallKind::close, {}, 0, 0, ""});
  return answer && answer->outcome != protocol::AdminOutcome::refused;
}

// All commands go through the members in the same order, so one of them gets all tunnels.
base::Result<std::list<Tunnel>, Failure> open_tunnels(Query& query, const MemberList& members,
                                                      bool waits) {
  std::list<Tunnel> tunnels;
  for (const protocol::Member& member : members.members) {
    const auto opened = tunnels.emplace_back(query, member.node).open(waits);
    if (!opened) return base::error(opened.error());
  }
  return tunnels;
}

void announce(Query& query, const std::string& action) {
  static_cast<void>(query.call({0, protocol::AdminCallKind::announce, {}, 0, 0, action}));
}

}  // namespace tools::lockctl
