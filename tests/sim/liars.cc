// A client that writes lies into the page that it shares with its daemon. It reports to a checker
// of its own, whose verdict is ignored. All other clients, and all daemons, are judged as usual.
#include <chrono>

#include "tests/sim/world.h"

namespace sim {

namespace {

// The liar claims locks under a few ids that its library never uses, and repeats them.
constexpr std::uint64_t kFirstClaimedId = liblock::protocol::kFirstLent + (std::uint64_t{1} << 32);
constexpr std::uint64_t kClaimedIds = 8;

}  // namespace

void World::lie() {
  if (healed_) return;
  schedule(Happening::lie, std::chrono::milliseconds(4));
  Client& liar = *clients_[kLiar];
  if (liar.paused) return;
  // It never releases what it claims, so others get those locks only when it ends.
  if (random_.chance(1, 150)) return kill_client(kLiar);
  if (!liar.page) return;
  for (liblock::protocol::LentPlace& place : *liar.page) {
    const liblock::protocol::LentWord word = place.look();
    if (word.loan == 0 || !random_.chance(1, 2)) continue;
    liblock::protocol::LentWord lie = word;
    if (random_.chance(1, 8)) lie.loan = random_.below(2 * word.loan + 2);
    if (random_.chance(1, 2))
      lie.used = static_cast<std::uint16_t>(random_.u64() >> random_.below(64));
    lie.held = random_.chance(3, 4);
    lie.mode = static_cast<base::LockMode>(random_.below(8));  // Only six of these exist.
    const std::uint64_t first_id = random_.chance(1, 8) ? 0 : kFirstClaimedId;
    place.name_holder(base::RequestId{first_id + random_.below(kClaimedIds)},
                      base::Owner{random_.below(3)});
    static_cast<void>(place.change(word, lie));
    coverage_.add("fault.lie");
    say(liar.machine(), "client " + std::to_string(kLiar) + " lies");
  }
}

}  // namespace sim
