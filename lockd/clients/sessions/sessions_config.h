// A daemon's limits and statistics for its clients.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "base/lock_api.h"
#include "base/time.h"
#include "liblock/protocol/lent_places.h"
#include "liblock/protocol/trays.h"
#include "lockd/clients/cache/uses.h"
#include "lockd/clients/connections/client_connection.h"
#include "lockd/clients/recovery/note_store.h"
#include "lockd/state/session_table.h"

namespace lockd {

struct RightsConfig {
  // Whether this node caches locks, and the lockspaces that are exempt.
  bool wanted = true;
  std::set<std::string> never_in;

  std::size_t rights_max = 16'384;  // The least recently used one is evicted.

  UsesConfig uses;

  base::Duration unused_max = std::chrono::seconds(5);

  // A lock is cached in a client after this many consecutive cached grants to that client.
  unsigned lent_after = 2;

  // Returns memory to share with the connection's client, which receives it with the next bytes, or
  // null. Without this function no lock is cached in a client.
  std::function<std::shared_ptr<liblock::protocol::LentPlaces>(ConnectionId)> new_places;
};

// What the daemon needs to serve this node's lockd-web.
struct WebServerConfig {
  // Returns the id of web_user, if that user exists.
  std::function<std::optional<std::uint32_t>()> user;

  // Returns this node's addresses without their ports, and then its name.
  std::function<std::vector<base::HostName>()> own_names;

  // Signs a public key for these names. The key and the certificate are in PEM.
  std::function<base::Result<std::string, std::string>(
      const base::ApiAuthority&, const std::vector<base::HostName>&, const std::string&)>
      certify;
};

struct SessionsConfig {
  // The daemon's user. Like root, it may make the node join and leave lockspaces.
  std::uint32_t uid = 0;

  WebServerConfig web;

  // The limit per user id at this daemon. The table enforces it too; the local check saves a
  // message.
  std::size_t sessions_per_user_max = 256;

  // The work that each user may have in the ring at a time. A command counts once for each lock.
  std::size_t work_in_flight_max = 512;

  // Work that concerns all sessions, connections or time-outs visits this many in one turn. It is
  // at most kCheckedSessionsMax.
  std::size_t sessions_per_step = 512;

  // Users share the first number (lockd/clients/connections/fair_share.h); root has some more.
  std::size_t connections_max = 4096;
  std::size_t connections_per_user_max = 1200;

  // Agents share these, beside those of local users.
  std::size_t agent_connections_max = 32'768;

  // A connection that has not sent Hello within this time is closed.
  base::Duration hello_timeout = std::chrono::seconds(5);

  // The output limit for a client that is not reading.
  std::size_t unwritten_bytes_max = std::size_t{256} * 1024;

  // The limit for an EVS instance that has stopped reading: a few messages of maximum size.
  std::size_t instance_unwritten_bytes_max = std::size_t{4} * 1024 * 1024;

  // The limit for an instance that is reading. It must hold all data in flight before the senders
  // pause.
  std::size_t reader_unwritten_bytes_max = std::size_t{32} * 1024 * 1024;

  // The limit for an instance in a process group. Such programs were written for a daemon that
  // buffers everything, and Proxmox sends a database of up to 128 MiB in one burst.
  std::size_t member_unwritten_bytes_max = std::size_t{192} * 1024 * 1024;

  // This bounds what all instances have beyond instance_unwritten_bytes_max. Users share it.
  std::size_t all_unwritten_bytes_max = std::size_t{256} * 1024 * 1024;

  // This bounds the memory of all unread messages. Users share it too.
  std::size_t unwritten_memory_max = std::size_t{1280} * 1024 * 1024;

  // Returns memory to share with the connection's instance, which receives it with the next bytes,
  // or null.
  std::function<std::shared_ptr<liblock::protocol::Trays>(ConnectionId)> new_trays;

  // If the lease has less time left than this, outcomes wait for the next renewal.
  base::Duration remaining_min = std::chrono::milliseconds(50);

  // L in docs/internals/safety.md.
  base::Duration node_lease = std::chrono::seconds(2);

  // The longest time for which a client with that lease may rely on its locks after a reply. If it
  // is silent for this long, it loses them. It equals the node's lease minus its margin.
  base::Duration lease = std::chrono::milliseconds(1800);

  // A lock stays blocked for so long after its client's deadline. This is the configured margin,
  // plus an allowance for the drift between the clocks of the client and the daemon.
  base::Duration margin = std::chrono::milliseconds(205);

  // How long confirmations of barrier outcomes are batched into one command, unless it fills up
  // earlier.
  base::Duration receipts_collected = std::chrono::milliseconds(5);

  RightsConfig rights;

  // Daemon sets the first two from the replica's configuration. The store may be null.
  Host host;
  bool has_machine_id = false;
  std::shared_ptr<NoteStore> notes;

  // This keeps a note for each local copy of a group's state. It may be null too.
  std::shared_ptr<NoteStore> copy_notes;

  // A table without any record of a group creates none while copies may still return. That lasts
  // as long as the table is cold, within these bounds.
  base::Duration copy_window_min = std::chrono::seconds(3);
  base::Duration copy_window_max = std::chrono::seconds(15);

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
  std::uint64_t old_libraries = 0;  // Connections that were refused [safety rule 144].
  std::uint64_t slow_readers = 0;
  std::uint64_t sessions_opened = 0;
  std::uint64_t sessions_refused = 0;
  std::uint64_t sessions_resumed = 0;
  std::uint64_t sessions_closed = 0;
  std::uint64_t sessions_lost = 0;  // They have ended involuntarily, or have lost locks.
  std::uint64_t locks_lost = 0;
  std::uint64_t sessions_silent = 0;     // Their clients were silent for a whole lease.
  std::uint64_t sessions_abandoned = 0;  // This daemon hung up, or the connection broke.
  std::uint64_t ghosts_detached = 0;
  std::uint64_t http_renewals = 0;
  std::uint64_t renewals_during_load = 0;
  std::uint64_t granted_told = 0;
  std::uint64_t told_from_table = 0;
  std::uint64_t waits_visited = 0;  // After a resume, or in a table that was loaded.
  std::uint64_t tries_not_quorate = 0;
  std::uint64_t requests_held_back = 0;  // Delayed because the lock's queue was long.
  std::uint64_t requests_denied = 0;     // By a rule, or since only root may do that.
};

}  // namespace lockd
