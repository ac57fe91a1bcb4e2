#include "lockd/shell/turn_watch.h"

#include <algorithm>
#include <utility>

namespace lockd {
namespace {

// In the order of TurnWatch::Activity.
constexpr std::array kActivityNames{"receiving datagrams, or housekeeping",
                                    "serving client requests",
                                    "applying commands and messages",
                                    "changing the ring",
                                    "reporting results",
                                    "handling time-outs",
                                    "writing to clients"};

}  // namespace

void TurnWatch::sample(base::Duration processor_time) {
  const base::Duration turn = processor_time - std::exchange(sampled_, processor_time);
  auto spent = std::exchange(spent_, {});
  longest_ = std::max(longest_, turn);
  if (turn < kLongTurn) return;

  spent.front() = turn;
  for (std::size_t i = 1; i < spent.size(); ++i) spent.front() -= spent.at(i);
  const auto most = static_cast<std::size_t>(std::ranges::max_element(spent) - spent.begin());
  const auto milliseconds = std::chrono::floor<std::chrono::milliseconds>(turn).count();
  log_.repeated(LogLevel::warning, "lockd was too busy to serve the ring",
                {{"processor_ms", static_cast<std::uint64_t>(milliseconds)},
                 {"activity", kActivityNames.at(most)},
                 {"advice", "report this as a bug, with the output of \"lockctl status\""}});
}

}  // namespace lockd
