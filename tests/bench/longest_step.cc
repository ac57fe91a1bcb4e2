// The longest single step of each operation on the replicated state, in the shapes of
// worst_shapes.cc. Times are processor time of the thread. Each step counts with its shortest time
// of several runs, which are identical, so that a busy machine does not add to it.
//
//   longest_step [SHAPE [LOCKS [RUNS]]]   all, 1000 and 1000000, 3
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <map>
#include <string>
#include <vector>

#include "tests/bench/worst_shapes.h"

namespace {

struct Operation {
  std::vector<double> milliseconds;  // Of each step.
  std::size_t steps = 0;             // In the current run.
  std::uint64_t work = 0;
};

double thread_milliseconds() {
  timespec now{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return static_cast<double>(now.tv_sec) * 1e3 + static_cast<double>(now.tv_nsec) / 1e6;
}

void measure(const bench::Shape& shape, std::size_t size, std::size_t runs) {
  std::map<std::string, Operation> operations;
  const auto observe = [&](std::string_view name, const std::function<bench::StepWork()>& step) {
    const double begin = thread_milliseconds();
    const std::uint64_t work = step().work;
    const double spent = thread_milliseconds() - begin;
    Operation& operation = operations[std::string(name)];
    if (operation.steps == operation.milliseconds.size()) operation.milliseconds.push_back(spent);
    double& shortest = operation.milliseconds[operation.steps++];
    shortest = std::min(shortest, spent);
    operation.work = std::max(operation.work, work);
  };
  for (std::size_t run = 0; run < runs; ++run) {
    for (auto& [name, operation] : operations) operation.steps = 0;
    bench::ShapedState state(observe);
    shape.run(state, size);
  }
  for (const auto& [name, operation] : operations) {
    std::printf("%-15s %8zu  %-13s %6zu %9.3f %8llu\n", std::string(shape.name).c_str(), size,
                name.c_str(), operation.steps, std::ranges::max(operation.milliseconds),
                static_cast<unsigned long long>(operation.work));
  }
  std::fflush(stdout);
}

}  // namespace

int main(int argc, char** argv) {
  const auto number = [&](int i, std::size_t usual) -> std::size_t {
    return i < argc ? std::strtoull(argv[i], nullptr, 10) : usual;
  };
  const std::string wanted = argc > 1 ? argv[1] : "all";
  std::vector<std::size_t> sizes = {1000, 1'000'000};
  if (argc > 2) sizes = {number(2, 0)};
  const std::size_t runs = number(3, 3);
  const auto is_wanted = [&](const bench::Shape& shape) {
    return wanted == "all" || wanted == shape.name;
  };
  if (std::ranges::none_of(bench::worst_shapes(), is_wanted) || sizes[0] < 100 ||
      sizes[0] > 1'000'000 || runs == 0 || argc > 4) {
    std::fprintf(stderr,
                 "Usage: longest_step [SHAPE [LOCKS [RUNS]]]\n"
                 "LOCKS is 100 to 1000000, and SHAPE is one of: all");
    for (const bench::Shape& shape : bench::worst_shapes()) {
      std::fprintf(stderr, " %s", std::string(shape.name).c_str());
    }
    std::fprintf(stderr, "\n");
    return 2;
  }
  std::printf("shape               size  operation      steps        ms     work\n");
  for (const bench::Shape& shape : bench::worst_shapes()) {
    if (!is_wanted(shape)) continue;
    for (const std::size_t size : sizes) measure(shape, size, runs);
  }
}
