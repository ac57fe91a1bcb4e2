// One round: from the EXCHANGEs of a regular configuration to the ACTIVATE that makes it an active
// primary component. It owns who has spoken and who counts as having written; what follows from the
// EXCHANGEs is lockd/replica/choice.h, sending, disk and table belong to the replica. The safety
// rule is number 21.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "lockd/replica/choice.h"

namespace lockd {

class Round {
 public:
  // `config` must outlive the round.
  Round(const ReplicaConfig& config, evs::Configuration ring);

  // The first of each member counts. True if this was the last one missing: then the choice stands.
  // What was said with sets counts instead of the plain EXCHANGE that follows it.
  bool add(const base::Processor& origin, Exchange&& exchange);
  void add(const base::Processor& origin, ExchangeWithSets&& exchange);
  void add(const base::Processor& origin, const ClockClaim& clock) {
    clocks_.try_emplace(origin, clock);
  }
  void add(const base::Processor& sender, const OriginClaim& origin) {
    origins_.try_emplace(sender, origin);
  }

  // Counts a PERSISTED, if it is one of this choice.
  void add(const base::Processor& origin, const Persisted& persisted);

  const Exchanges& exchanges() const { return exchanges_; }
  const std::set<base::Processor>& persisted() const { return persisted_; }

  // Null until everybody has spoken, and if there is no choice to be made.
  const Choice* choice() const;
  std::optional<NoChoice> no_choice() const;
  bool is_declined() const { return no_choice() == NoChoice::declined; }

  // The ACTIVATE to send, once enough voters have written.
  std::optional<Activate> proposal() const;

  // Whether an ACTIVATE ordered now is one: it repeats the choice, and its voters have written and
  // are a majority.
  bool valid(const Activate& activate) const;

  // Whether these are a majority of the votes of the epoch that was chosen.
  bool is_majority(const std::set<base::Processor>& written) const;

  // Whether the other members of that epoch, present or not, cannot form a majority without these.
  bool meets_every_majority(const std::set<base::Processor>& members) const;

 private:
  const ReplicaConfig& config_;
  evs::Configuration ring_;
  std::map<base::Processor, Exchange> with_sets_;  // Whose plain EXCHANGE has not come yet.
  std::map<base::Processor, ClockClaim> clocks_;   // Likewise.
  std::map<base::Processor, OriginClaim> origins_;
  Exchanges exchanges_;
  std::optional<base::Result<Choice, NoChoice>> outcome_;
  std::set<base::Processor> persisted_;
};

}  // namespace lockd
