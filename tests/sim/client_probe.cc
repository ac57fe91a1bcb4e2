// A simulated client that shows whether its node works. It keeps one lock for the whole run, and
// asks for another one at a steady pace. No other client wants these locks.
#include <chrono>
#include <string>
#include <vector>

#include "tests/sim/client.h"

namespace sim {

void Client::probe(Duration now) {
  next_act_ = now + random_.between(probe_every * 9 / 10, probe_every * 11 / 10);
  std::vector<base::RequestId> done;
  bool keeps_one = false;
  bool is_waiting = false;
  for (const auto& [id, request] : requests_) {
    const bool kept = request.role == Role::kept && !winding_down_;
    keeps_one |= kept;
    is_waiting |= !kept && !request.granted;
    if (!kept && request.granted && !request.releasing) done.push_back(id);
  }
  for (const base::RequestId id : done) release(now, id);
  if (winding_down_ || is_waiting) return;
  Request request;
  request.resource = (keeps_one ? "probe " : "kept ") + std::to_string(number_);
  request.role = keeps_one ? Role::probe : Role::kept;
  request.mode = dlm::Mode::ex;
  // A daemon caches no lock that asks for notifications.
  request.flags = keeps_one ? base::lock_flag::notify : 0;
  begin_one(now, request, false);
  if (!traffic_.large_requests || now < large_request_at_) return;
  large_request_at_ = now + random_.between(Duration(0), std::chrono::seconds(2));
  std::vector<std::string> names;
  for (char part = 'a'; part < 'g'; ++part) {
    names.push_back(std::to_string(number_) + std::string(240, part));
  }
  begin_several(now, names);
}

}  // namespace sim
