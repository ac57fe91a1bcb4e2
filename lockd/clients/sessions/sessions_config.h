// What the clients of a daemon may have of it, and what it counts of them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "base/time.h"
#include "liblock/protocol/lent_places.h"
#include "liblock/protocol/trays.h"
#include "lockd/clients/cache/uses.h"
#include "lockd/clients/connections/client_connection.h"

namespace lockd {

struct RightsConfig {
  // Whether this node asks for rights, and in which lockspaces it does not all the same.
  bool wanted = true;
  std::set<std::string> never_in;

  std::size_t rights_max = 16'384;  // The one that was unused for longest goes.

  UsesConfig uses;

  base::Duration unused_max = std::chrono::seconds(5);

  // A client that has used a lock so often in a row under a right, and nobody else here, is about
  // to use it again: it is lent.
  unsigned lent_after = 2;

  // Memory that the client of this connection has too, with the next bytes that it gets; null if
  // there is none. Without this function nothing is lent.
  std::function<std::shared_ptr<liblock::protocol::LentPlaces>(ConnectionId)> new_places;
};

struct SessionsConfig {
  // Whom the daemon runs as: may let the node join and leave lockspaces, as root may.
  std::uint32_t uid = 0;

  // Of one user id at this daemon. The order has the same limit; here it is refused without a
  // message.
  std::size_t sessions_per_user_max = 256;

  // Users share the first number (lockd/clients/connections/fair_share.h); root has some more.
  std::size_t connections_max = 4096;
  std::size_t connections_per_user_max = 1200;

  // Agents share these, beside those of local users.
  std::size_t agent_connections_max = 32'768;

  // Who has not said Hello by then is not a client of ours.
  base::Duration hello_timeout = std::chrono::seconds(5);

  // Responses that may wait for a client that does not read.
  std::size_t unwritten_bytes_max = std::size_t{256} * 1024;

  // Of an EVS instance that has stopped reading: some of the longest messages.
  std::size_t instance_unwritten_bytes_max = std::size_t{4} * 1024 * 1024;

  // Of one that reads: what is on its way before the senders pause must fit.
  std::size_t reader_unwritten_bytes_max = std::size_t{32} * 1024 * 1024;

  // Of one that has entered a process group. Such programs were written for a daemon that keeps
  // everything, and Proxmox sends a database of up to 128 MiB at once.
  std::size_t member_unwritten_bytes_max = std::size_t{192} * 1024 * 1024;

  // This bounds what all instances have beyond instance_unwritten_bytes_max. Users share it.
  std::size_t all_unwritten_bytes_max = std::size_t{256} * 1024 * 1024;

  // Memory that the instance on this connection has too, with the next bytes that it gets; null if
  // there is none.
  std::function<std::shared_ptr<liblock::protocol::Trays>(ConnectionId)> new_trays;

  // A lease with less than this left is not worth telling: the outcome waits for the next renewal.
  base::Duration remaining_min = std::chrono::milliseconds(50);

  // A client may rely on its locks this long after an answer, at most; not heard of for as long, it
  // has lost them. That is the replica's lease less its margin.
  base::Duration lease = std::chrono::milliseconds(1800);

  // A lock stays blocked for so long after its client's deadline. This is the configured margin,
  // plus an allowance for the drift between the clocks of the client and the daemon.
  base::Duration margin = std::chrono::milliseconds(205);

  // How long the receipts of outcomes of barriers are collected, before they are ordered in one
  // command. That is earlier if they fill it.
  base::Duration receipts_collected = std::chrono::milliseconds(5);

  RightsConfig rights;

  // What corosync's programs learn about the configuration. `settings` are those at the start.
  liblock::protocol::CorosyncInfo corosync;

  // A witness serves only queries and lockd-restart.
  bool witness = false;
};

struct SessionsStatistics {
  std::uint64_t connections = 0;
  std::uint64_t connections_refused = 0;
  std::uint64_t hello_timeouts = 0;
  std::uint64_t malformed = 0;
  std::uint64_t slow_readers = 0;
  std::uint64_t sessions_opened = 0;
  std::uint64_t sessions_refused = 0;
  std::uint64_t sessions_resumed = 0;
  std::uint64_t sessions_closed = 0;
  std::uint64_t sessions_lost = 0;
  std::uint64_t sessions_silent = 0;     // Their clients were not heard of for a whole lease.
  std::uint64_t sessions_abandoned = 0;  // This daemon hung up, or the connection broke.
  std::uint64_t ghosts_detached = 0;
  std::uint64_t granted_told = 0;
  std::uint64_t told_from_table = 0;
  std::uint64_t tries_not_quorate = 0;
  std::uint64_t requests_held_back = 0;  // Since they would stand in a long queue.
  std::uint64_t requests_denied = 0;     // By a rule, or since only root may do that.
};

}  // namespace lockd
