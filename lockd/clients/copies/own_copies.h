// Keeps the table's entries of this node's copies up to date, and ends them on proof
// (docs/internals/group-grants.md).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "lockd/clients/connections/connections.h"
#include "lockd/clients/copies/copy_proofs.h"
#include "lockd/clients/groups/instances.h"
#include "lockd/replica/replica.h"

namespace lockd {

class OwnCopies {
 public:
  // All references must outlive this object.
  OwnCopies(const SessionsConfig& config, base::Processor self, Replica& replica,
            const Instances& instances, Connections& connections)
      : config_(config),
        self_(self),
        replica_(replica),
        instances_(instances),
        connections_(connections),
        proofs_(config, self.node) {}

  // A member with a state has been admitted.
  void on_entry(ConnectionId id, const liblock::protocol::GroupEnter& wish);

  // These ignore a connection that does not speak for a copy.
  void on_status(ConnectionId id, std::uint64_t complete_in);
  void on_leave(ConnectionId id);
  void on_close_by_client(ConnectionId id);
  void on_disconnection(Instant now, ConnectionId id);

  // Submits a limited number of commands, once the previous ones have been applied.
  void advance(Instant now, bool is_serving);
  std::optional<base::Duration> next_timeout() const;

 private:
  struct Own {
    ConnectionId connection{};
    UpdateCopies::Update entry;
  };

  // An entry needs at most one of these.
  struct Correction {
    std::optional<UpdateCopies::Update> update{};
    std::optional<UpdateCopies::Cause> end{};
  };

  void disconnect(ConnectionId id, bool has_ended);
  Correction correction_of(const base::GroupKey& group, const CopyEntry& entry) const;
  bool is_of_removed_node(const CopyEntry& entry) const;
  void sweep(const GroupCopies& table);
  void submit_corrections(Instant now, const GroupCopies& table);
  bool submit(Instant now, const UpdateCopies& command);

  const SessionsConfig& config_;
  base::Processor self_;
  Replica& replica_;
  const Instances& instances_;
  Connections& connections_;
  CopyProofs proofs_;

  // These know only the latest connection of each copy.
  std::map<CopyKey, Own> own_;
  std::map<ConnectionId, CopyKey> keys_;

  std::set<CopyKey> changed_;  // Their entries may be wrong.
  std::optional<std::uint64_t> last_command_;

  CopyKey next_swept_{};
  std::uint64_t swept_digest_ = 0;  // The table had it when the last sweep began.
  base::Duration last_step_{};
  std::optional<base::Duration> due_;
};

}  // namespace lockd
