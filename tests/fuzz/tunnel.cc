// Parses the envelopes of administrative tunnels, and the operations and replies in them.
#include "lockd/admin/operations.h"
#include "lockd/admin/tunnels.h"
#include "tests/fuzz/fuzz.h"

namespace fuzz::tunnel {

namespace {

// A decoder skips the fields that a later version has appended, and leaves those empty that an
// earlier version has omitted.
void check_round_trip(auto decode, std::string_view bytes) {
  const auto message = decode(bytes);
  if (!message) return;
  const std::string encoded = lockd::encode(*message);
  std::string padded(bytes);
  padded.resize(encoded.size());
  require(padded == encoded, "a message has one encoding");
}

}  // namespace

void run(const std::uint8_t* data, std::size_t size) {
  constexpr base::NodeId kPeer{2};
  lockd::Tunnels tunnels(base::NodeId{1});
  tunnels.answer({0, liblock::protocol::AdminCallKind::exchange, kPeer, 1, 0, "hello"}, "root");
  lockd::Tunnels peer(kPeer);
  base::Duration now{};
  for (Input input(data, size); !input.empty(); now += lockd::Tunnels::kIdleMax / 3) {
    const base::Bytes message = input.piece();
    check_round_trip(lockd::decode_admin_operation, view_of(message));
    check_round_trip(lockd::decode_admin_reply, view_of(message));
    const auto event = tunnels.handle_delivery(now, kPeer, message);
    if (const auto* call = std::get_if<lockd::Tunnels::Input>(&event))
      tunnels.reply(now, call->data);
    while (const auto sent = tunnels.poll_multicast(SIZE_MAX))
      peer.handle_delivery(now, base::NodeId{1}, *sent);
    require(peer.malformed() == 0, "a node sends only valid envelopes");
  }
}

}  // namespace fuzz::tunnel
