// The choice in format 1, where all configuration files list the same members. Its results must
// never change, because older versions in the same ring compute them too.
#include <algorithm>
#include <tuple>
#include <utility>

#include "base/mutant.h"
#include "lockd/replica/format1/format1.h"

namespace lockd {
namespace {

using base::Processor;

bool same_life(const Processor& a, const Processor& b) {
  return MUTANT("restarted_member_refutes") ? a.node == b.node : a == b;
}

bool same_epoch(const Epoch& a, const Epoch& b) {
  return MUTANT("epoch_by_number_only") ? a.number == b.number : a == b;
}

// All that the members of a ring have told, united.
class Testimony {
 public:
  explicit Testimony(const Exchanges& exchanges) : exchanges_(exchanges) {
    for (const auto& [processor, exchange] : exchanges) {
      if (exchange.record) {
        known_active(exchange.record->last_active);
        for (const Attempt& attempt : exchange.record->attempts) {
          add(attempt);
          if (MUTANT("attempt_taken_for_active")) known_active(attempt.epoch);
        }
      }
      for (const Delivered& delivered : exchange.delivered) {
        add(delivered.attempt);
        if (delivered.regular) {
          known_active(delivered.attempt.epoch);
        }
      }
      if (exchange.table) {
        labels_.insert(exchange.table->label.epoch);
        add({exchange.table->label.epoch, {}});
      }
    }
  }

  const Epoch& last_active() const { return last_active_; }

  std::uint64_t highest_number() const {
    std::uint64_t highest = last_active_.number;
    for (const auto& [epoch, attempt] : attempts_) {
      highest = std::max(highest, epoch.number);
    }
    return highest;
  }

  // Whether a member of this ring proves that nothing was ever told in the epoch: it was a member
  // of the epoch's ring, has not restarted since, and did not deliver the ACTIVATE, which was safe
  // [safety rule 15]. A complete table in the ring makes its own label stand [safety rule 18].
  bool refuted(const Epoch& epoch) const {
    const bool labelled = labels_.count(epoch) != 0 && !MUTANT("label_refuted");
    if (epoch == last_active_ || labelled) {
      return false;
    }
    return std::any_of(exchanges_.begin(), exchanges_.end(), [&](const auto& told) {
      return was_member(told.first, epoch) && !may_have_delivered(told.second, epoch);
    });
  }

  // Attempts above the last epoch known active: those that stand, sorted, and how many do not.
  std::pair<std::vector<Attempt>, std::size_t> unrefuted() const {
    std::vector<Attempt> standing;
    std::size_t refuted_count = 0;
    for (const auto& [epoch, attempt] : attempts_) {
      if (epoch.number <= last_active_.number) {
        continue;
      }
      if (refuted(epoch)) {
        ++refuted_count;
      } else {
        standing.push_back(attempt);
      }
    }
    return {std::move(standing), refuted_count};
  }

  // e*: the highest epoch that may have been active; a label, or an epoch known active, goes before
  // a mere attempt of the same number [safety rule 18]. None if nothing ever was.
  std::optional<Epoch> latest(const std::vector<Attempt>& unrefuted) const {
    std::optional<Epoch> best;
    const auto offer = [&](const Epoch& epoch) {
      const auto rank = [&](const Epoch& e) {
        return std::tuple(e.number, labels_.count(e) != 0 || e == last_active_, e.ring);
      };
      if (epoch.number != 0 && (!best || rank(epoch) > rank(*best))) {
        best = epoch;
      }
    };
    offer(last_active_);
    for (const Epoch& label : labels_) {
      if (!MUTANT("label_refuted")) offer(label);
    }
    for (const Attempt& attempt : unrefuted) {
      if (!MUTANT("unrefuted_attempt_ignored")) {
        offer(attempt.epoch);
      }
    }
    return best;
  }

 private:
  void add(const Attempt& attempt) {
    Attempt& known = attempts_.try_emplace(attempt.epoch, attempt).first->second;
    if (known.members.empty()) {
      known.members = attempt.members;
    }
  }

  void known_active(const Epoch& epoch) { last_active_ = std::max(last_active_, epoch); }

  bool was_member(const Processor& processor, const Epoch& epoch) const {
    return std::any_of(attempts_.begin(), attempts_.end(), [&](const auto& known) {
      const std::vector<Processor>& members = known.second.members;
      return same_epoch(known.first, epoch) &&
             std::any_of(members.begin(), members.end(),
                         [&](const Processor& member) { return same_life(member, processor); });
    });
  }

  static bool may_have_delivered(const Exchange& exchange, const Epoch& epoch) {
    return epoch.number <= exchange.forgotten ||
           std::any_of(exchange.delivered.begin(), exchange.delivered.end(),
                       [&](const Delivered& delivered) {
                         return same_epoch(delivered.attempt.epoch, epoch);
                       });
  }

  const Exchanges& exchanges_;
  Epoch last_active_;
  std::set<Epoch> labels_;
  std::map<Epoch, Attempt> attempts_;
};

std::vector<Processor> voters_of(const Exchanges& exchanges) {
  std::vector<Processor> voters;
  for (const auto& [processor, exchange] : exchanges) {
    if ((exchange.record && exchange.record->role == RecordRole::voter) ||
        MUTANT("amnesiac_votes")) {
      voters.push_back(processor);
    }
  }
  return voters;
}

std::optional<Epoch> highest_label(const Exchanges& exchanges) {
  std::optional<Epoch> highest;
  for (const auto& [processor, exchange] : exchanges) {
    if (exchange.table && (!highest || exchange.table->label.epoch > *highest)) {
      highest = exchange.table->label.epoch;
    }
  }
  return highest;
}

}  // namespace

base::Result<Choice, NoChoice> choose_by_list(const ReplicaConfig& config,
                                              const evs::Configuration& ring,
                                              const Exchanges& exchanges) {
  for (const auto& [processor, exchange] : exchanges) {
    if (exchange.fingerprint != config.fingerprint()) {
      return base::error(NoChoice::different_configuration);
    }
  }
  Choice choice;
  choice.voters = voters_of(exchanges);
  if (!is_enough(config, choice, exchanges, choice.voters)) {
    return base::error(NoChoice::no_quorum);
  }

  const Testimony testimony(exchanges);
  choice.attempt = {testimony.highest_number() + 1, ring.id};
  choice.last_active = testimony.last_active();
  std::tie(choice.unrefuted, choice.refuted) = testimony.unrefuted();
  if (choice.unrefuted.size() + 1 > kRecordAttemptsMax) {
    return base::error(NoChoice::record_full);
  }

  std::optional<Epoch> latest = testimony.latest(choice.unrefuted);
  if (MUTANT("any_old_table_donates")) {
    latest = highest_label(exchanges);
  }
  choose_table(
      exchanges, latest, [&](base::NodeId node) { return config.votes_of(node); }, choice);
  return choice;
}

}  // namespace lockd
