// A simulated client that hoards shared locks on one name: either up to the limit of its session,
// or so many that the work of freeing them matters. Other clients write to that name now and then.
#include <algorithm>

#include "tests/sim/client.h"

namespace sim {

namespace {

constexpr const char* kHoardedResource = "hoard";
constexpr std::size_t kHoardedAtOnce = 32;

}  // namespace

std::size_t Client::hoarded() const {
  const auto is_hoarded = [](const auto& one) { return one.second.role == Role::hoard; };
  return static_cast<std::size_t>(std::ranges::count_if(requests_, is_hoarded));
}

void Client::fill_hoard(Duration now) {
  if (hoard == 0 || !wire_.primary()) return;
  Request request;
  request.resource = kHoardedResource;
  request.role = Role::hoard;
  request.mode = dlm::Mode::pr;
  request.flags = traffic_.writers ? base::lock_flag::notify : 0;
  for (std::size_t i = std::min(hoard - hoarded(), kHoardedAtOnce); i > 0; --i) {
    begin_one(now, request, false);
  }
}

bool Client::blocks_with_hoard() const {
  const auto in_the_way = [](const auto& one) {
    return one.second.role == Role::hoard && one.second.blocked;
  };
  return hoard > 0 &&
         static_cast<std::size_t>(std::ranges::count_if(requests_, in_the_way)) > hoard / 2;
}

void Client::write_to_hoard(Duration now) {
  Request request;
  request.resource = kHoardedResource;
  request.mode = dlm::Mode::ex;
  begin_one(now, request, false);
}

}  // namespace sim
