// The metrics of a daemon and its cluster. To keep cardinality bounded, labels contain only nodes,
// states, versions, reasons and a few failure ids, and never the names of locks, programs or users.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "liblock/protocol/messages.h"
#include "liblock/reports/members.h"
#include "liblock/reports/retention.h"
#include "liblock/reports/status.h"
#include "lockd/web/age_scan.h"

namespace lockd::web {

struct Reading {
  std::optional<liblock::reports::FullStatus> status;  // Empty if the daemon does not respond.
  liblock::reports::MemberList members;
  std::optional<liblock::protocol::Meters> meters;  // Empty if the query has failed.
  std::optional<OldestLocks> oldest;  // Also empty during the first pass over a large table.
  std::uint32_t now = 0;              // The Unix time of the reading.
  liblock::reports::FailureList retention{};
};

std::string metrics_of(const Reading& reading);

// Writes metrics in the Prometheus text exposition format 0.0.4.

enum class MetricType { gauge, counter };

class Exposition {
 public:
  using Labels = std::initializer_list<std::pair<std::string_view, std::string>>;

  // Starts a metric. Add all of its samples before starting the next metric.
  void metric(std::string_view name, MetricType type, std::string_view help);
  void sample(double value, Labels labels = {});
  void sample(std::uint64_t value, Labels labels = {});

  // A metric with one sample.
  void gauge(std::string_view name, std::string_view help, double value);
  void counter(std::string_view name, std::string_view help, std::uint64_t value);

  // In seconds.
  void histogram(std::string_view name, std::string_view help,
                 const liblock::protocol::Meter& times);

  const std::string& text() const { return text_; }

 private:
  void line(std::string_view suffix, Labels labels, const std::string& value);

  std::string text_;
  std::string name_;
};

}  // namespace lockd::web
