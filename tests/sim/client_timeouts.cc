// What a simulated client does as a thread in lock_acquire() with a time-out does
// (liblock/api/client_locks.cc): it takes back what it has waited for long enough, and asks again.
#include <chrono>
#include <utility>

#include "tests/sim/client.h"

namespace sim {

using std::chrono::milliseconds;

// Who can be answered waits for the end of his request, but not for long.
void Client::time_out(Duration now, base::RequestId id) {
  Request& own = requests_.at(id);
  counters.add("client.time_outs");
  if (!own.timed_out && wire_.primary()) {
    own.timed_out = true;
    own.act_at = now + random_.between(milliseconds(20), milliseconds(1000));
    (void)wire_.cancel(clock_now(now), id);
    return;
  }
  const Request given_up = own;
  wire_.forget(clock_now(now), id);
  if (session_) checker_.client_failed(now, name_of(id));
  end(id);
  ask_again(now, given_up);
}

// At once, with all that it holds, by the same owner.
void Client::ask_again(Duration now, Request request) {
  request.timed_out = false;
  const std::size_t before = requests_.size();
  if (!winding_down_) begin_one(now, request, false);
  if (requests_.size() == before && is_of_transaction(request)) end_transaction();
}

}  // namespace sim
