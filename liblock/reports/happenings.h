// Describes cluster events in one sentence each, for live views. Routine grants and releases are
// left out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "liblock/protocol/messages.h"
#include "liblock/reports/directory.h"

namespace liblock::reports {

enum class Weight { news, trouble };  // Trouble needs immediate attention.

struct Happening {
  std::uint64_t number = 0;  // Counts from 1, so that readers can ask for newer events.
  std::uint32_t second = 0;  // Unix time, or 0 if unknown.
  Weight weight = Weight::news;
  std::string text;
};

// Describes the events of one watch, in their order. A requested ring change is not trouble, and
// the short pause that each ring change causes is left out.
class Narrator {
 public:
  // It asks the daemon for protocol::kUnplannedChangesCounter. Without an answer, every node that
  // leaves the ring is trouble.
  using CountUnplanned = std::function<std::optional<std::uint64_t>()>;

  explicit Narrator(CountUnplanned count_unplanned);

  // Returns nothing if the event is not worth showing.
  std::optional<Happening> describe(const protocol::Response& news, const Directory& directory);

 private:
  std::optional<Happening> on_ring(const protocol::ConfigurationWatched& news,
                                   const protocol::Names& names);
  std::optional<Happening> on_quorum(const protocol::QuorumWatched& news);

  CountUnplanned count_unplanned_;
  std::optional<std::uint64_t> unplanned_;
  bool in_transition_ = false;
  std::string last_quorum_text_;
};

// The event types that a Narrator needs, named as in `lockctl watch --type`.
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
