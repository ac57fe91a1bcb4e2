// The metrics of the lock API. Labels come from the table of routes, never from a request, so their
// number is bounded. The class is thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string_view>
#include <tuple>

#include "lockd/web/locks/exchange.h"
#include "lockd/web/metrics.h"

namespace lockd::web {

class ApiMetrics {
 public:
  ApiMetrics(std::size_t connections_max, std::size_t open_calls_max)
      : connections_max_(connections_max), open_calls_max_(open_calls_max) {}

  void count_response(const RouteName& route, unsigned status);
  void set_load(std::size_t connections, std::size_t open_calls);
  void write(Exposition& out) const;

 private:
  const std::size_t connections_max_;
  const std::size_t open_calls_max_;
  std::atomic<std::size_t> connections_ = 0;
  std::atomic<std::size_t> open_calls_ = 0;
  mutable std::mutex mutex_;
  std::map<std::tuple<std::string_view, std::string_view, unsigned>, std::uint64_t> responses_;
};

}  // namespace lockd::web
