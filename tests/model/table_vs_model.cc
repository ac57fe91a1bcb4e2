// Runs random histories on the lock table and on the model, and compares them after every command.
//
// usage: table_vs_model [--seeds A-B] [--steps N]
//
// Each seed runs one history without ranges, and one with ranges and retention. A seed that shows a
// difference is printed with its history, and ends the run with exit code 1.
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include "tests/model/range_history.h"
#include "tests/model/table_history.h"

namespace {

volatile std::sig_atomic_t seed_of_now = 0;

// A failed CHECK of the table ends the program: it says in which history.
extern "C" void on_abort(int) {
  std::printf("RESULT crashed in seed %ld\n", static_cast<long>(seed_of_now));
  std::fflush(stdout);
}

}  // namespace

int main(int argc, char** argv) {
  std::uint64_t first = 1;
  std::uint64_t last = 1000;
  std::uint64_t steps = 300;
  for (int i = 1; i + 1 < argc; i += 2) {
    if (std::strcmp(argv[i], "--steps") == 0) {
      steps = std::strtoull(argv[i + 1], nullptr, 10);
    } else if (std::strcmp(argv[i], "--seeds") == 0) {
      char* end = nullptr;
      first = last = std::strtoull(argv[i + 1], &end, 10);
      if (*end == '-') last = std::strtoull(end + 1, nullptr, 10);
    } else {
      std::fprintf(stderr, "usage: table_vs_model [--seeds A-B] [--steps N]\n");
      return 2;
    }
  }
  std::signal(SIGABRT, on_abort);
  std::map<std::string, std::uint64_t> seen;
  std::uint64_t operations = 0;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    seed_of_now = static_cast<std::sig_atomic_t>(seed);
    const auto found = model::run_history(seed, steps, seen);
    const std::string history = found ? text(*found) : model::run_range_history(seed, steps, seen);
    if (!history.empty()) {
      std::printf("%s", history.c_str());
      std::printf("repeat with: table_vs_model --seeds %llu --steps %llu\n",
                  static_cast<unsigned long long>(seed), static_cast<unsigned long long>(steps));
      std::printf("RESULT operations=%llu divergences=1\n",
                  static_cast<unsigned long long>(operations));
      return 1;
    }
    operations += 2 * steps;
  }
  for (const auto& [what, times] : seen) {
    std::printf("%s: %llu\n", what.c_str(), static_cast<unsigned long long>(times));
  }
  std::printf("RESULT operations=%llu divergences=0\n",
              static_cast<unsigned long long>(operations));
  return 0;
}
