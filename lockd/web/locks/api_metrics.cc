#include "lockd/web/locks/api_metrics.h"

#include <string>

namespace lockd::web {

void ApiMetrics::count_response(const RouteName& route, unsigned status) {
  const std::lock_guard lock(mutex_);
  ++responses_[{route.path, route.method, status}];
}

void ApiMetrics::set_load(std::size_t connections, std::size_t open_calls) {
  connections_ = connections;
  open_calls_ = open_calls;
}

void ApiMetrics::write(Exposition& out) const {
  out.gauge("http_connections", "Open connections to the lock API.",
            static_cast<double>(connections_));
  out.gauge("http_connections_max", "Limit on the connections to the lock API.",
            static_cast<double>(connections_max_));
  out.gauge("http_open_calls", "Requests to the lock API that hold, wait or watch.",
            static_cast<double>(open_calls_));
  out.gauge("http_open_calls_max", "Limit on the requests that hold, wait or watch.",
            static_cast<double>(open_calls_max_));
  out.metric("http_requests_total", MetricType::counter,
             "Requests that the lock API has answered. A stream counts when it begins.");
  const std::lock_guard lock(mutex_);
  for (const auto& [labels, count] : responses_) {
    const auto& [path, method, status] = labels;
    out.sample(count, {{"method", std::string(method)},
                       {"route", std::string(path)},
                       {"status", std::to_string(status)}});
  }
}

}  // namespace lockd::web
