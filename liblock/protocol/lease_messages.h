// The messages about a session's lease, its revocation and its lost locks (leases.md).
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "liblock/protocol/terms.h"

namespace liblock::protocol {

constexpr Duration kLeaseMax = std::chrono::minutes(10);
constexpr std::size_t kLostLocksNamedMax = 16;

// ---- Client to daemon ----

// A part of Capabilities. The daemon answers with LeaseGranted, or refuses the connection.
struct WantedLease {
  Duration length{0};    // Zero selects the node's lease, and is not answered.
  bool or_less = false;  // The client accepts the cluster's limit if that is lower.

  static void fields(auto& io, auto& v) {
    io("length", v.length);
    io("or_less", v.or_less);
  }

  friend bool operator==(const WantedLease&, const WantedLease&) = default;
};

// The client has lost locks, or has stopped its work because it was about to. The daemon
// counts and logs them, and suspects a loss if the client then exits [safety rule 102].
struct LocksLost {
  std::uint32_t count = 0;
  std::vector<RequestId> locks;  // The first of them.

  static void fields(auto& io, auto& v) {
    io("count", v.count);
    io.list("locks", v.locks, kLostLocksNamedMax);
  }

  friend bool operator==(const LocksLost&, const LocksLost&) = default;
};

// The daemon answers with Leases.
struct LeasesQuery {
  std::uint32_t query = 0;
  std::vector<SessionId> sessions;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("sessions", v.sessions, kShowLocksMax);
  }

  friend bool operator==(const LeasesQuery&, const LeasesQuery&) = default;
};

// The daemon answers with Ages. The cursor is 0 at first, and then that of the last answer.
struct AgesQuery {
  std::uint32_t query = 0;
  std::uint64_t cursor = 0;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("cursor", v.cursor);
  }

  friend bool operator==(const AgesQuery&, const AgesQuery&) = default;
};

// ---- Daemon to client ----

struct LeaseGranted {
  Duration lease{0};
  Duration extension{0};  // By how much it exceeds the node's lease.
  LeaseNote note;

  static void fields(auto& io, auto& v) {
    io("lease", v.lease);
    io("extension", v.extension);
    io("note", v.note);
  }

  friend bool operator==(const LeaseGranted&, const LeaseGranted&) = default;
};

// The session is not renewed any more. Its locks remain valid until the current deadline.
struct Revoked {
  std::string cause;

  static void fields(auto& io, auto& v) { io.text("cause", v.cause, kAdviceBytesMax); }

  friend bool operator==(const Revoked&, const Revoked&) = default;
};

// The client of an HTTP session. Its caller and its label are in the session's text.
struct HttpClient {
  std::string address;
  std::uint32_t renewed = 0;  // Seconds since 1970.

  static void fields(auto& io, auto& v) {
    io.text("address", v.address, kTextBytesMax);
    io("renewed", v.renewed);
  }

  friend bool operator==(const HttpClient&, const HttpClient&) = default;
};

// The lease is zero if the table has no such session, as for a minimum hold.
struct SessionLease {
  Duration lease{0};
  bool revoked = false;
  std::uint32_t locks = 0;  // Granted and waiting.
  std::optional<HttpClient> http{};
  std::optional<Duration> hold_left{};  // Only a minimum hold has it, and only with a quorum.

  static void fields(auto& io, auto& v) {
    io("lease", v.lease);
    io("revoked", v.revoked);
    io("locks", v.locks);
    io("http", v.http);
    io("hold_left", v.hold_left);
  }

  friend bool operator==(const SessionLease&, const SessionLease&) = default;
};

struct Leases {
  std::uint32_t query = 0;
  bool per_session = false;      // The node has a table, which holds the limit.
  Duration node_lease{0};        // This node's lease_ms.
  Duration configured_limit{0};  // This node's lease_max_ms.
  Duration limit{0};             // The longest lease that a session can get now.

  // How long the others wait before they free a lock of this node that has the default lease.
  Duration failover_wait{0};

  // How long a cold start would grant nothing, according to this node's voting record.
  Duration cold_start_wait{0};

  std::vector<SessionLease> sessions;  // In the order of the query.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("per_session", v.per_session);
    io("node_lease", v.node_lease);
    io("configured_limit", v.configured_limit);
    io("limit", v.limit);
    io("failover_wait", v.failover_wait);
    io("cold_start_wait", v.cold_start_wait);
    io.list("sessions", v.sessions, kShowLocksMax);
  }

  friend bool operator==(const Leases&, const Leases&) = default;
};

// The oldest grant and the oldest waiting request in one part of the cluster's table. The times are
// seconds since 1970, or 0 if there is none. Null locks and minimum holds do not count.
struct Ages {
  std::uint32_t query = 0;
  bool more = false;
  std::uint64_t cursor = 0;
  std::uint32_t held_since = 0;
  std::uint32_t waiting_since = 0;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("more", v.more);
    io("cursor", v.cursor);
    io("held_since", v.held_since);
    io("waiting_since", v.waiting_since);
  }

  friend bool operator==(const Ages&, const Ages&) = default;
};

}  // namespace liblock::protocol
