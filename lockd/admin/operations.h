// What lockctl asks of a node through a tunnel, and what the node replies. Secrets only travel to
// the node: no operation reads one. docs/internals/wire.md has the bytes.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/features.h"
#include "base/key_set.h"
#include "liblock/protocol/caller_messages.h"

namespace lockd {

// The ring authenticates both ends of a tunnel. TLS adds only the exchange of ephemeral keys, so
// its pre-shared key is no secret.
constexpr std::string_view kTunnelIdentity = "tunnel";
constexpr std::string_view kTunnelKey = "ringlock admin tunnel";

constexpr std::size_t kInspectionBytesMax = 12288;

struct AdminOperation {
  static constexpr std::size_t kAuthorityBytesMax = 8192;
  static constexpr std::size_t kListenBytesMax = 255;

  enum class Kind : std::uint8_t {
    describe,
    add_key,
    use_key,
    remove_key,
    admit_agents,
    hold_format,
    confirm_format,
    inspect,
    list_agents,
  };

  Kind kind = Kind::describe;
  std::uint16_t key = 0;
  std::array<std::byte, base::kSecretBytes> secret{};  // For add_key.
  std::string authority{};                             // For admit_agents, as PEM.
  std::string listen{};                                // The node's own configuration goes first.
  std::string inspection{};                            // For inspect, the encoded request.
  std::uint64_t cursor = 0;                            // For list_agents.

  static void fields(auto& io, auto& v) {
    io.word("kind", v.kind, Kind::describe, Kind::list_agents);
    io("key", v.key);
    io("secret", v.secret);
    io.text("authority", v.authority, kAuthorityBytesMax);
    io.text("listen", v.listen, kListenBytesMax);
    if (v.kind == Kind::inspect) io.text("inspection", v.inspection, kInspectionBytesMax);
    if (v.kind == Kind::list_agents) io("cursor", v.cursor);
    io.skip();
  }
};

// The state of the node after an operation.
struct AdminReply {
  static constexpr std::size_t kErrorBytesMax = 1024;
  static constexpr std::size_t kVersionBytesMax = 64;

  std::string error;  // It is empty if the operation has succeeded.
  std::vector<std::uint16_t> keys;
  std::uint16_t key_in_use = 0;
  bool can_write_keys = false;
  bool refuses_agents = false;  // It is a witness, or is configured so.
  std::string authority;        // The public certificate, if the node admits agents.
  std::string version{};
  base::Format newest_format = 0;
  bool holds_format = false;
  std::string inspection{};  // The encoded result of inspect or list_agents.

  // It is empty if no lockd-web is running there.
  std::optional<liblock::protocol::WebServer> web_server{};

  static void fields(auto& io, auto& v) {
    io.text("error", v.error, kErrorBytesMax);
    io.list("keys", v.keys, base::kKeysMax);
    io("key_in_use", v.key_in_use);
    io("can_write_keys", v.can_write_keys);
    io("refuses_agents", v.refuses_agents);
    io.text("authority", v.authority, AdminOperation::kAuthorityBytesMax);
    io.text("version", v.version, kVersionBytesMax);
    io("newest_format", v.newest_format);
    io("holds_format", v.holds_format);
    io.text("inspection", v.inspection, kInspectionBytesMax);
    io("web_server", v.web_server);
    io.skip();
  }
};

std::string encode(const AdminOperation& operation);
std::string encode(const AdminReply& reply);
std::optional<AdminOperation> decode_admin_operation(std::string_view bytes);
std::optional<AdminReply> decode_admin_reply(std::string_view bytes);

}  // namespace lockd
