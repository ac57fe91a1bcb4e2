// A simulated client's requests for byte ranges. Most are on one name, and the others meet the
// locks without a range on the usual names.
#include <algorithm>
#include <string>

#include "tests/sim/client.h"

namespace sim {

namespace {

constexpr const char* kRangedResource = "file";

}  // namespace

base::Range Client::draw_range() {
  if (random_.chance(1, 10)) return {};
  const std::uint64_t first = random_.below(Resources::kBlocks);
  const std::uint64_t length = 1 + random_.below(random_.chance(1, 4) ? Resources::kBlocks : 2);
  return Resources::blocks(first, std::min(first + length, Resources::kBlocks));
}

void Client::begin_ranged(Duration now) {
  if (random_.chance(1, 6)) return begin_several_ranges(now);
  const std::string others[] = {"a", "a", "t", "of " + std::to_string(machine_)};
  Request request;
  request.role = Role::ranged;
  request.resource =
      random_.chance(2, 3) ? kRangedResource : others[random_.below(std::size(others))];
  request.mode = random_.chance(1, 3) ? dlm::Mode::ex : static_cast<dlm::Mode>(random_.below(6));
  request.range = draw_range();
  if (random_.chance(1, 3)) request.flags |= base::lock_flag::notify;
  if (traffic_.jumps && random_.chance(1, 4)) request.flags |= base::lock_flag::no_order;
  begin_one(now, request, random_.chance(1, 5));
}

// Two parts are disjoint ranges of one name.
void Client::begin_several_ranges(Duration now) {
  const auto draw_mode = [&] { return random_.chance(1, 2) ? dlm::Mode::ex : dlm::Mode::pr; };
  const std::uint64_t first = random_.below(Resources::kBlocks - 1);
  const std::uint64_t second = first + 1 + random_.below(Resources::kBlocks - 1 - first);
  liblock::AllRequest asked;
  for (const std::uint64_t block : {second, first})
    asked.parts.push_back(
        {"default", kRangedResource, draw_mode(), Resources::blocks(block, block + 1)});
  if (random_.chance(1, 2)) asked.parts.push_back({"default", "a", draw_mode(), draw_range()});
  ask_for_all(now, asked);
}

void Client::draw_range_conversion(liblock::LockConversion& conversion) {
  if (random_.chance(2, 3)) conversion.range = draw_range();
  if (random_.chance(1, 6)) conversion.flags |= base::lock_flag::no_queue;
  if (traffic_.jumps && random_.chance(1, 4)) conversion.flags |= base::lock_flag::no_order;
}

}  // namespace sim
