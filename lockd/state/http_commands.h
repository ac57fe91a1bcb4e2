// The ordered commands of HTTP sessions [safety rules 95 to 99]. Any daemon may send them, any
// number of times and in any order.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/callers.h"
#include "liblock/protocol/http_messages.h"

namespace lockd {

using liblock::protocol::HttpOperation;
using liblock::protocol::HttpSessionKey;

// Lets the sender match the effect HttpApplied to its command. The table ignores it.
enum class HttpTicket : std::uint64_t {};

// The table checks these itself, because the sender may not have applied the open yet.
struct HttpCredentials {
  HttpSessionKey key;
  std::string caller;  // It has no prefix.

  static void fields(auto& io, auto& v) {
    io("key", v.key);
    io.name("caller", v.caller, base::kCallerNameBytesMax);
  }

  friend bool operator==(const HttpCredentials&, const HttpCredentials&) = default;
};

// A repeat opens a second session, which nobody uses and which expires.
struct OpenHttp {
  HttpTicket ticket{};
  std::array<std::byte, 16> secret{};
  std::string caller;
  std::uint32_t uid = 0;
  std::uint32_t lease_ms = 0;
  bool or_less = false;
  std::string label;
  std::string address;

  static void fields(auto& io, auto& v) {
    io("ticket", v.ticket);
    io("secret", v.secret);
    io.name("caller", v.caller, base::kCallerNameBytesMax);
    io("uid", v.uid);
    io("lease_ms", v.lease_ms);
    io("or_less", v.or_less);
    io.short_text("label", v.label, liblock::protocol::kHttpLabelBytesMax);
    io.short_text("address", v.address, liblock::protocol::kHttpAddressBytesMax);
  }

  friend bool operator==(const OpenHttp&, const OpenHttp&) = default;
};

struct RenewHttp {
  static constexpr std::size_t kRenewalsMax = 128;

  struct Renewal {
    HttpTicket ticket{};
    HttpCredentials credentials;

    static void fields(auto& io, auto& v) {
      io("ticket", v.ticket);
      io("credentials", v.credentials);
    }

    friend bool operator==(const Renewal&, const Renewal&) = default;
  };

  std::vector<Renewal> renewals;

  static void fields(auto& io, auto& v) { io.list("renewals", v.renewals, kRenewalsMax); }

  friend bool operator==(const RenewHttp&, const RenewHttp&) = default;
};

struct CloseHttp {
  HttpTicket ticket{};
  HttpCredentials credentials;
  bool lost = false;  // The client may have lost its locks [safety rule 102].

  static void fields(auto& io, auto& v) {
    io("ticket", v.ticket);
    io("credentials", v.credentials);
    io("lost", v.lost);
  }

  friend bool operator==(const CloseHttp&, const CloseHttp&) = default;
};

// One operation of a batch.
struct OperateHttp {
  HttpTicket ticket{};
  HttpCredentials credentials;
  base::RequestId acknowledged{};
  HttpOperation operation;

  // The sender's access rules deny the lock. This refusal is ordered too, so that a copy of the
  // request cannot take the lock through a daemon with other rules.
  bool denied = false;

  bool lost = false;  // The client may have lost the lock that it releases [safety rule 102].

  static void fields(auto& io, auto& v) {
    io("ticket", v.ticket);
    io("credentials", v.credentials);
    io("acknowledged", v.acknowledged);
    io("operation", v.operation);
    io("denied", v.denied);
    io("lost", v.lost);
  }

  friend bool operator==(const OperateHttp&, const OperateHttp&) = default;
};

}  // namespace lockd
