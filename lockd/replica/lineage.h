// Where a table comes from: the epoch that it belongs to, and the chain of configurations its node
// went through since. Nodes of one label have applied the same deliveries; who is missing from the
// chain has departed [safety rules 19, 24].
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <iterator>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "evs/event.h"
#include "lockd/record/epoch.h"
#include "lockd/replica/mix.h"
#include "lockd/state/state.h"

namespace lockd {

// Two tables of the same label are the same table. `chain` folds the ids of all configurations
// since the epoch's own regular one; 0 is none.
struct Label {
  Epoch epoch;
  std::uint64_t chain = 0;

  friend auto operator<=>(const Label&, const Label&) = default;
};

class Lineage {
 public:
  // Of an epoch just activated in the regular configuration `ring`.
  Lineage(const Epoch& epoch, const evs::Configuration& ring);

  // Of a saved table. Its daemon has ended, so all members of its epoch count as departed.
  Lineage(const Label& label, std::vector<base::Processor> members)
      : label_(label), members_(std::move(members)) {}

  // The node goes on to this configuration, transitional or regular.
  void pass(const evs::Configuration& configuration);

  const Label& label() const { return label_; }

  // Members of the epoch that were not in every transitional configuration since, with the epoch's
  // ring.
  std::vector<Departure> departures() const;

 private:
  Label label_;
  std::vector<base::Processor> members_;  // Sorted.
  std::vector<base::Processor> stayed_;   // Sorted.
};

inline Lineage::Lineage(const Epoch& epoch, const evs::Configuration& ring)
    : label_{epoch, 0}, members_(ring.members), stayed_(ring.members) {}

inline void Lineage::pass(const evs::Configuration& configuration) {
  label_.chain = mix(label_.chain, configuration.id);
  if (configuration.kind == evs::ConfigurationKind::regular) {
    return;
  }
  // A transitional configuration is named together with its members: two that left one ring for one
  // other ring must differ even if an id did not say so.
  for (const base::Processor& member : configuration.members) {
    label_.chain = mix(label_.chain, member);
  }
  std::vector<base::Processor> still;
  std::set_intersection(stayed_.begin(), stayed_.end(), configuration.members.begin(),
                        configuration.members.end(), std::back_inserter(still));
  stayed_ = std::move(still);
}

inline std::vector<Departure> Lineage::departures() const {
  std::vector<Departure> departures;
  for (const base::Processor& member : members_) {
    if (!std::binary_search(stayed_.begin(), stayed_.end(), member)) {
      departures.push_back({member, label_.epoch.ring});
    }
  }
  return departures;
}

}  // namespace lockd
