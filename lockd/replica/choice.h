// What the members of a ring conclude, all alike, from their EXCHANGEs: whose table goes on, in
// which epoch, and whose disks have to write that first. The rules
// are safety rules 15 to 22 and 27 to 46 of docs/safety.md. While the cluster uses the
// first format, the members are the list of the files (choice_by_list.cc); from the second on it
// has member sets (choice_by_sets.cc).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "base/result.h"
#include "evs/event.h"
#include "lockd/replica/config.h"
#include "lockd/replica/ring_message.h"

namespace lockd {

// By processor, so that everybody reads them in the same order.
using Exchanges = std::map<base::Processor, Exchange>;

struct Choice {
  Epoch attempt;
  std::vector<base::Processor> voters;  // Who may count: those whose disks have a say. Sorted.

  std::optional<Label> donor;            // None: a cold start.
  std::vector<base::Processor> holders;  // Of the donor's table; of a cold one, everybody. Sorted.
  std::vector<Departure> departures;

  std::uint64_t token_base = 0;
  base::Duration lease_max{0};
  base::Duration cold_lease{0};

  // What a voter writes besides the attempt: the last epoch known active, and whatever may have
  // been active since.
  Epoch last_active;
  std::vector<Attempt> unrefuted;  // Sorted by epoch.

  std::size_t refuted = 0;

  // From the second format on: what the attempt rests on, null in the first; the sets of which a
  // majority each has to write [safety rule 30]; what is over [safety rule 32]; and who reads which
  // formats.
  BasisPtr basis;
  std::vector<MemberSetPtr> electorates;
  std::vector<Overruled> overruled;  // Sorted.
  std::vector<std::pair<base::NodeId, Format>> reads;
};

enum class NoChoice : std::uint8_t {
  no_quorum,
  different_configuration,  // Somebody has other nodes, votes or limits.
  record_full,              // So much is in doubt that a record can not carry one more attempt.
  not_all_here,             // There is no cluster yet, and not all are here who are to found it.
  two_clusters,             // Somebody is of another one.
};

base::Result<Choice, NoChoice> choose(const ReplicaConfig& config, const evs::Configuration& ring,
                                      const Exchanges& exchanges);

// None if the first format goes on: not all who are listed are here, or can do more.
std::optional<base::Result<Choice, NoChoice>> choose_by_sets(const ReplicaConfig& config,
                                                             const evs::Configuration& ring,
                                                             const Exchanges& exchanges);

// Whether these have written all that the attempt needs: nobody may be told anything before.
bool is_enough(const ReplicaConfig& config, const Choice& choice, const Exchanges& exchanges,
               const std::vector<base::Processor>& written);

// Whether they are a majority of the epoch's own members: so many know of a token's ceiling, or
// that the epoch was active.
bool is_majority_of_epoch(const ReplicaConfig& config, const Choice& choice,
                          const Exchanges& exchanges, const std::vector<base::Processor>& written);

// What both ways of choosing have in common: the table that goes on, and what follows from it.

// Of the tables of exactly `latest` the chain with the most votes donates; of equal ones that with
// the lowest node [safety rules 19, 17]. With it come its holders and departures, the first token
// and the leases. A cold start if nobody holds one.
using VotesOf = std::function<std::uint32_t(base::NodeId)>;
void choose_table(const Exchanges& exchanges, const std::optional<Epoch>& latest,
                  const VotesOf& votes_of, Choice& choice);

}  // namespace lockd
