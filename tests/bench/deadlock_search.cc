// What the search for deadlocks costs a request that waits at the end of a chain of others: each
// owner has a lock, and waits for that of the next one. `us` is what one command costs all daemons,
// `whole_us` the rest of the search, which one daemon does in its own time.
//
//   deadlock_search [WAITS...]        10, 1000 and 100000
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <string>
#include <vector>

#include "dlm/table.h"
#include "lockd/state/state.h"

namespace {

constexpr std::uint64_t kRequests = 20;

class Chain {
 public:
  explicit Chain(std::uint64_t waits) {
    hold(1);
    for (std::uint64_t owner = 1; owner <= waits; ++owner) {
      hold(owner + 1);
      acquire(owner, owner + 1);
    }
  }

  // Who has a lock that nobody wants begins to wait for the first owner, and gives up. The search
  // looks at so many places.
  double microseconds_of_a_wait(std::size_t looks) {
    std::chrono::nanoseconds spent{0};
    for (std::uint64_t i = 0; i < kRequests; ++i) {
      const std::uint64_t owner = 1'000'000 + requests_;
      hold(owner);
      table_.allow_looks(looks);
      const auto begin = std::chrono::steady_clock::now();
      acquire(owner, 1);
      spent += std::chrono::steady_clock::now() - begin;
      table_.cancel(last_, dlm::Status::withdrawn, effects_);
    }
    return std::chrono::duration<double, std::micro>(spent).count() / kRequests;
  }

 private:
  void hold(std::uint64_t owner) { acquire(owner, owner); }

  void acquire(std::uint64_t owner, std::uint64_t number) {
    const std::string name = std::to_string(number);
    last_ = {base::SessionId{1}, base::RequestId{++requests_}};
    effects_.clear();
    table_.acquire(dlm::Acquire{last_,
                                {base::bytes_of("bench"), base::bytes_of(name)},
                                dlm::Mode::ex,
                                0,
                                dlm::Owner{owner},
                                0},
                   effects_);
    if (effects_.front().kind == dlm::Effect::Kind::refused) std::abort();
  }

  dlm::Table table_;
  dlm::Effects effects_;
  dlm::LockName last_{};
  std::uint64_t requests_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  std::vector<std::uint64_t> lengths;
  for (int i = 1; i < argc; ++i) lengths.push_back(std::strtoull(argv[i], nullptr, 10));
  if (lengths.empty()) lengths = {10, 1000, 100'000};
  double first = 0;
  for (const std::uint64_t waits : lengths) {
    Chain chain(waits);
    const double cost = chain.microseconds_of_a_wait(lockd::kLooksForCommand);
    const double whole = chain.microseconds_of_a_wait(std::numeric_limits<std::size_t>::max());
    if (first == 0) first = cost;
    std::printf("waits=%llu us=%.1f times_the_first=%.1f whole_us=%.1f\n",
                static_cast<unsigned long long>(waits), cost, cost / first, whole);
  }
}
