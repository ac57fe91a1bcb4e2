#include "lockd/admin/tunnels.h"

#include <doctest/doctest.h>

#include <array>
#include <vector>

#include "lockd/admin/operations.h"
#include "lockd/shell/tls/psk_tls.h"

namespace lockd::tunnels_test {

using base::NodeId;
using liblock::protocol::AdminAnswer;
using liblock::protocol::AdminCall;
using liblock::protocol::AdminCallKind;
using liblock::protocol::AdminOutcome;

// Clients at the nodes 1 and 2 call node 3, which echoes what it gets.
struct ThreeNodes {
  void deliver() {
    for (std::uint32_t sender = 1; sender <= nodes.size(); ++sender) {
      while (const auto message = nodes[sender - 1].poll_multicast(65536)) {
        for (Tunnels& node : nodes) {
          const auto event = node.handle_delivery(now, NodeId{sender}, *message);
          const auto* input = std::get_if<Tunnels::Input>(&event);
          if (input == nullptr) continue;
          inputs.push_back(input->data);
          if (replies) node.reply(now, input->data);
        }
      }
    }
  }

  AdminAnswer call(std::size_t from, std::uint64_t tunnel, std::uint32_t step,
                   AdminCallKind kind = AdminCallKind::exchange) {
    const AdminCall request{0, kind, NodeId{3}, tunnel, step, "step " + std::to_string(step)};
    nodes[from - 1].answer(request, "root");
    deliver();
    return nodes[from - 1].answer(request, "root");
  }

  std::array<Tunnels, 3> nodes{Tunnels(NodeId{1}), Tunnels(NodeId{2}), Tunnels(NodeId{3})};
  base::Duration now{};
  bool replies = true;
  std::vector<std::string> inputs;
};

TEST_CASE_FIXTURE(ThreeNodes, "a tunnel carries each step once, and in order") {
  CHECK(call(1, 7, 0).data == "step 0");
  CHECK(call(1, 7, 0).data == "step 0");
  CHECK(call(1, 7, 2).outcome == AdminOutcome::refused);
  CHECK(call(2, 7, 1).outcome == AdminOutcome::refused);
  CHECK(call(1, 7, 1).outcome == AdminOutcome::done);
  CHECK(inputs == std::vector<std::string>{"step 0", "step 1"});
}

TEST_CASE_FIXTURE(ThreeNodes, "a node has one tunnel until its own client closes it") {
  call(1, 7, 0);
  call(2, 8, 0, AdminCallKind::close);
  CHECK(call(2, 8, 0).outcome == AdminOutcome::busy);
  call(1, 7, 1, AdminCallKind::close);
  CHECK(call(2, 9, 0).outcome == AdminOutcome::done);
}

TEST_CASE_FIXTURE(ThreeNodes, "an idle tunnel yields, and its client cannot go on") {
  call(1, 7, 0);
  now += Tunnels::kIdleMax;
  CHECK(call(2, 8, 0).outcome == AdminOutcome::done);
  CHECK(call(1, 7, 1).outcome == AdminOutcome::refused);
}

TEST_CASE_FIXTURE(ThreeNodes, "a tunnel does not yield while its operation runs") {
  replies = false;
  call(1, 7, 0);
  call(1, 7, 1, AdminCallKind::close);
  now += 2 * Tunnels::kIdleMax;
  CHECK(call(2, 8, 0).outcome == AdminOutcome::busy);
}

TEST_CASE_FIXTURE(ThreeNodes,
                  "tunnels count malformed messages, and bound what waits for the ring") {
  const AdminCall news{0, AdminCallKind::announce, {}, 0, 0, "news"};
  for (std::size_t i = 0; i < Tunnels::kCallsMax; ++i) nodes[0].answer(news, "root");
  CHECK(nodes[0].answer(news, "root").outcome == AdminOutcome::pending);
  CHECK_FALSE(nodes[0].poll_multicast(1));
  const base::Buffer whole = *nodes[0].poll_multicast(65536);
  for (std::size_t size = 0; size < whole.size(); ++size)
    CHECK(nodes[1].handle_delivery(now, NodeId{1}, base::Bytes(whole).first(size)).index() == 0);
  CHECK(nodes[1].malformed() == whole.size());
}

struct PskPair {
  explicit PskPair(std::string_view key) : client(kTunnelIdentity, key) {
    for (int flight = 0; flight < 2; ++flight) exchange();
  }
  void exchange() {
    const std::string request = client.take_output();
    server.receive(request);
    const std::string response = server.take_output();
    client.receive(response);
    from_client += request;
    from_server += response;
  }

  PskTls client;
  PskTls server{[](const std::string&) { return std::string(kTunnelKey); }};
  std::string from_client;
  std::string from_server;
};

TEST_CASE("a new key travels under an ephemeral key exchange") {
  PskPair pair(kTunnelKey);
  REQUIRE(pair.client.is_established());
  AdminOperation add{AdminOperation::Kind::add_key, 2};
  add.secret.fill(std::byte{'k'});
  pair.client.send(encode(add));
  pair.exchange();
  CHECK(decode_admin_operation(pair.server.take_message().value())->secret == add.secret);
  CHECK(pair.from_client.find("kkkkkkkk") == std::string::npos);

  base::ByteReader server_hello(base::bytes_of(pair.from_server));
  server_hello.bytes(5 + 4 + 2 + 32);  // Two headers, the version and the random bytes.
  server_hello.bytes(server_hello.u8());
  CHECK(base::text_of(server_hello.bytes(2)) == "\xCC\xAC");  // ECDHE-PSK with ChaCha20-Poly1305.
}

TEST_CASE("neither end accepts a peer with another pre-shared key") {
  const PskPair pair("another key of this length");
  CHECK(pair.client.has_failed());
  CHECK(pair.server.has_failed());
}

TEST_CASE("a message over TLS can span records, but has a limit") {
  PskPair pair(kTunnelKey);
  const std::string longest(PskTls::kMessageBytesMax, 'x');
  pair.client.send(longest);
  pair.exchange();
  CHECK((pair.server.take_message() == longest));
  pair.client.send(longest + "x");
  pair.exchange();
  CHECK(pair.server.has_failed());
}

}  // namespace lockd::tunnels_test
