// Describes cluster events in one sentence each, for live views. Routine grants and releases are
// left out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "liblock/protocol/messages.h"

namespace liblock::reports {

enum class Weight { news, trouble };  // Trouble needs immediate attention.

struct Happening {
  std::uint64_t number = 0;  // Counts from 1, so that readers can ask for newer events.
  std::uint32_t second = 0;  // Unix time, or 0 if unknown.
  Weight weight = Weight::news;
  std::string text;
};

// Returns nothing if the event is not worth showing.
std::optional<Happening> happening_of(const liblock::protocol::Response& news);

// The event types that happening_of() needs, named as in `lockctl watch --type`.
const std::vector<std::string>& happening_types();

// The most recent events. This class is thread-safe.
class Happenings {
 public:
  static constexpr std::size_t kKept = 200;

  void add(Happening happening);

  // Returns the events with a higher number, oldest first.
  std::vector<Happening> after(std::uint64_t number) const;

 private:
  mutable std::mutex mutex_;
  std::deque<Happening> kept_;
  std::uint64_t last_ = 0;
};

}  // namespace liblock::reports
