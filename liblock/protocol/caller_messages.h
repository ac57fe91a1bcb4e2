// The messages with which lockctl and lockd-web read and change the cluster's callers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/lock_api.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

constexpr std::size_t kPublicKeyBytesMax = 512;
constexpr std::size_t kServerCertificateBytesMax = 8192;

// The name of a node, its two addresses, and the names of the lock API.
constexpr std::size_t kServerNamesMax = 3 + base::kApiHostNamesMax;

// What lockd-web reports about its lock API.
struct WebServer {
  std::uint32_t version = 0;     // It has acted on this version of the member set.
  bool has_own_options = false;  // Its options, not the cluster, decide its address and its TLS.
  std::string url{};             // It is empty if the port is closed.
  std::string problem{};

  static void fields(auto& io, auto& v) {
    io("version", v.version);
    io("has_own_options", v.has_own_options);
    io.text("url", v.url, kAdviceBytesMax);
    io.text("problem", v.problem, kAdviceBytesMax);
  }

  friend bool operator==(const WebServer&, const WebServer&) = default;
};

// The answer is CallerList.
struct CallersQuery {
  std::uint32_t query = 0;
  std::optional<WebServer> server{};
  std::string public_key{};  // A server asks for a certificate for this key, in PEM.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("server", v.server);
    io.text("public_key", v.public_key, kPublicKeyBytesMax);
  }

  friend bool operator==(const CallersQuery&, const CallersQuery&) = default;
};

struct CallerList {
  std::uint32_t query = 0;
  std::uint32_t version = 0;  // It is 0 if the node knows no member set.
  bool is_supported = false;  // The cluster format has callers.
  bool is_done = false;       // A majority has stored this version [safety rule 36].

  // The list includes every change that had succeeded this long ago. Without it, the node is in no
  // active epoch, and the list proves nothing.
  std::optional<Duration> age{};
  Duration lease{0};  // The node's.
  base::LockApi api{};

  // The rest is for a server. The first name is the one for its URL.
  bool is_witness = false;
  std::vector<base::HostName> host_names{};
  std::string certificate{};  // In PEM.
  std::string why_no_certificate{};

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("version", v.version);
    io("is_supported", v.is_supported);
    io("is_done", v.is_done);
    io("age", v.age);
    io("lease", v.lease);
    io("api", v.api);
    io("is_witness", v.is_witness);
    io.list("host_names", v.host_names, kServerNamesMax);
    io.text("certificate", v.certificate, kServerCertificateBytesMax);
    io.text("why_no_certificate", v.why_no_certificate, kAdviceBytesMax);
  }

  friend bool operator==(const CallerList&, const CallerList&) = default;
};

// It is answered and repeated like ChangeMember, but always names a version.
struct ChangeCallers {
  std::uint32_t query = 0;
  std::uint32_t from = 0;
  base::LockApiChange change{};

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("from", v.from);
    io("change", v.change);
  }

  friend bool operator==(const ChangeCallers&, const ChangeCallers&) = default;
};

}  // namespace liblock::protocol
