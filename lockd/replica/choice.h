// The decision that all ring members derive from their EXCHANGEs: which table continues, in which
// epoch, and which disks must record that first [safety rules 15 to 22, 27 to 45].
// choice_by_sets.cc chooses the epoch, and choice.cc the table.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/result.h"
#include "evs/event.h"
#include "lockd/replica/config.h"
#include "lockd/replica/ring_message.h"

namespace lockd {

// Keyed by processor, so that all nodes iterate in the same order.
using Exchanges = std::map<base::Processor, Exchange>;

struct Choice {
  Epoch attempt;
  std::vector<base::Processor> voters;  // The members whose disks can vote. Sorted.

  std::optional<Label> donor;            // None: a cold start.
  std::vector<base::Processor> holders;  // Of the donor's table; all in a cold start. Sorted.
  std::vector<Departure> departures;

  std::uint64_t token_base = 0;
  base::Duration lease_max{0};
  base::Duration cold_lease{0};

  LeaseTerms leases;
  std::uint64_t clock_ceiling = 0;  // By the median of the members' wall clocks.
  std::uint32_t drift_ppm = 0;      // The largest one that a member knows.

  std::uint64_t origin = 0;  // Of the epoch's table.

  // What a voter writes besides the attempt: the last epoch known active, and whatever may have
  // been active since.
  Epoch last_active;
  std::vector<Attempt> unrefuted;  // Sorted by epoch.

  std::size_t refuted = 0;

  // The basis of the attempt, the sets that each need a majority to write it [safety rule 30], the
  // overruled attempts [safety rule 32], and the formats that each node supports.
  BasisPtr basis;
  std::vector<MemberSetPtr> electorates;
  std::vector<Overruled> overruled;  // Sorted.
  std::vector<std::pair<base::NodeId, Format>> reads;
};

enum class NoChoice : std::uint8_t {
  no_quorum,
  record_full,   // The voting record has no room for another attempt in doubt.
  not_all_here,  // There is no cluster yet, and a founding node is absent.
  two_clusters,  // A member belongs to another cluster.
  declined,      // This version cannot take part, but the others may go on [safety rule 143].
};

base::Result<Choice, NoChoice> choose(const ReplicaConfig& config, const evs::Configuration& ring,
                                      const Exchanges& exchanges);

// Whether the writes of these members are enough for the attempt. No outcome may be reported before
// they are.
bool is_enough(const ReplicaConfig& config, const Choice& choice, const Exchanges& exchanges,
               const std::vector<base::Processor>& written);

// Whether they are a majority of the epoch's own members, which is required for a token ceiling and
// for confirming that the epoch was active.
bool is_majority_of_epoch(const Choice& choice, const Exchanges& exchanges,
                          const std::vector<base::Processor>& written);

// Whether the other members of the epoch, present or not, cannot form a majority without these.
bool meets_every_majority_of_epoch(const Choice& choice, const Exchanges& exchanges,
                                   const std::vector<base::Processor>& members);

// Among the tables of epoch `latest`, the chain with the most votes becomes the donor, and the
// lowest node breaks ties [safety rules 19, 17]. It determines the holders, departures, first token
// and leases. If no member has such a table, the result is a cold start.
//
// A saved table is chosen only if no table has stayed in memory, and only if its origin is among
// `trusted_origins` [safety rule 113].
using VotesOf = std::function<std::uint32_t(base::NodeId)>;
void choose_table(const Exchanges& exchanges, const std::optional<Epoch>& latest,
                  const VotesOf& votes_of, Choice& choice,
                  const std::set<std::uint64_t>& trusted_origins);

}  // namespace lockd
