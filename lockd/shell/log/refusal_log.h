#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <utility>

#include "base/ids.h"
#include "base/time.h"
#include "evs/net/member.h"
#include "evs/net/record.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class RefusalLog {
 public:
  static constexpr base::Duration kPause = std::chrono::minutes(10);
  static constexpr std::size_t kToldMax = 32;  // The maximum number of messages in that time.

  // A node that has just started is admitted within this time. A node that is never admitted uses
  // another machine's id, or does not receive our datagrams.
  static constexpr base::Duration kUnprovedLong = std::chrono::seconds(10);

  explicit RefusalLog(const Log& log) : log_(log) {}

  void tell(base::Instant now, evs::net::Refusal why, const std::string& from);

 private:
  struct Span {
    base::Duration first;
    base::Duration last;
  };

  bool is_unproved_long(base::Duration now, const std::string& from);

  const Log& log_;
  std::map<std::string, Span> unproved_;                                      // By address.
  std::map<std::pair<evs::net::Refusal, std::string>, base::Duration> told_;  // When last logged.
};

}  // namespace lockd
