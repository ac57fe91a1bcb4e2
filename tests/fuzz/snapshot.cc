// The image of a table: what is read back is the same table, and commands can be applied to it.
#include <chrono>

#include "base/ids.h"
#include "lockd/state/command.h"
#include "lockd/state/state.h"
#include "tests/fuzz/fuzz.h"

namespace fuzz::snapshot {

constexpr base::RingId kRing{7, base::NodeId{1}, 3};

// Commands meet this table if the input has no valid image.
lockd::State empty_table() {
  lockd::MemberSet set;
  set.format = base::kOldestFormat;
  for (std::uint32_t node = 1; node <= 3; ++node)
    set.members.emplace_back().id = base::NodeId{node};
  set.settings.retaining = {{"disk"}};
  lockd::State table;
  table.begin_membership(set, {});
  table.set_lease_terms({std::chrono::seconds(15), {{base::NodeId{1}, std::chrono::seconds(2)}}});
  return table;
}

void run(const std::uint8_t* data, std::size_t size) {
  fuzz::Input input(data, size);
  const base::Bytes image = input.piece();
  auto state = lockd::State::deserialize(image);
  if (!state) {
    state = empty_table();
  } else {
    base::Buffer again;
    state->serialize(again);
    fuzz::require(fuzz::equal(again, image), "a table has one image");
  }
  lockd::Effects effects;
  while (!input.empty()) {
    const base::Processor origin{base::NodeId{input.u8() % 4u + 1}, base::Incarnation{1}};
    if (const auto command = lockd::decode_command(kRing, input.piece())) {
      state->apply(origin, *command, effects);
    } else {
      const lockd::Departure departure{origin, {}};
      base::finish(state->apply_departures(kRing, std::span(&departure, 1), effects));
    }
  }
  base::Buffer end;
  state->serialize(end);
  const auto copy = lockd::State::deserialize(end);
  fuzz::require(copy.has_value(), "every table has an image that can be read");
  fuzz::require(copy->digest() == state->digest(), "and stands for the same");
}

}  // namespace fuzz::snapshot
