// A daemon takes another member for an outdated node, and declines the round, while the others go
// on. DECLINE: it has no part in their epoch [safety rule 143].
#include <chrono>

#include "lockd/replica/ring_message.h"
#include "tests/sim/world.h"

namespace sim {

Duration World::before_daemon(std::size_t node, evs::Event& event) {
  if (options_.outdated_one_in == 0 || healed_) return {};
  const base::Processor daemon = machines_[node]->processor();
  auto* delivery = std::get_if<evs::Delivery>(&event);
  if (delivery == nullptr || delivery->sender == daemon) return {};
  const base::Bytes payload = delivery->payload;
  const std::byte kind = payload.back();
  if (kind != static_cast<std::byte>(lockd::PayloadKind::replica)) return {};
  auto message = lockd::decode_ring_message(payload.first(payload.size() - 1));
  auto* told = message ? std::get_if<lockd::ExchangeWithSets>(&message->body) : nullptr;
  if (told == nullptr || message->ring != delivery->ring ||
      !random_.chance(1, options_.outdated_one_in))
    return {};

  told->exchange.sets->reads = lockd::kOldestFormat - 1;
  delivery->payload = lockd::encode(*message);
  delivery->payload.push_back(kind);
  decliners_[delivery->ring].insert(daemon);
  coverage_.add("declines.rounds");
  say(node, "takes " + base::to_string(delivery->sender) + " for an outdated node");
  // The daemon ends the ring when it declines, so the others can finish only if it is slow.
  return random_.chance(3, 4) ? random_.between(Duration(0), std::chrono::milliseconds(60))
                              : Duration(0);
}

void World::check_not_declined(const lockd::Epoch& epoch) {
  const auto decliners = decliners_.find(epoch.ring);
  if (decliners == decliners_.end()) return;
  if (decliners->second.contains(machines_[acting_]->processor()))
    violations_.push_back({"DECLINE", "a daemon begins an epoch with an outdated member"});
  coverage_.add("declines.others_activated");
  temptation_ = 3;
}

}  // namespace sim
