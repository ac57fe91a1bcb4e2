// Slows the senders of a group down to the speed of its readers. A daemon with a reader that is
// behind announces a pause on the ring, and all daemons hold back messages to that reader's groups
// until it has caught up. A reader that stops reading is not waited for, and is cut off when too
// much waits for it (docs/internals/protocol.md, "Slow readers").
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "lockd/clients/connections/client_connection.h"

namespace lockd {

using base::Instant;

class GroupFlow {
 public:
  // What may wait for a reader before it counts as behind, and when it has caught up again. What is
  // on its way when the senders hear of it comes on top, which can be megabytes.
  static constexpr std::size_t kBehindBytes = 512 * 1024;
  static constexpr std::size_t kCaughtUpBytes = 256 * 1024;

  // A reader that is behind is waited for as long as it takes so much in this time.
  static constexpr base::Duration kPatience = std::chrono::seconds(1);
  static constexpr std::uint64_t kProgressBytes = 256 * 1024;

  // A word to pause holds for this long, and is repeated at half of it: who said it may be gone.
  static constexpr base::Duration kPause = std::chrono::milliseconds(100);

  // A reader that asks for a pause counts as behind for this long.
  static constexpr base::Duration kRequestedPause = std::chrono::seconds(1);

  // The word on the ring. It replaces the sender's previous word, and an empty one ends its pause.
  struct Word {
    std::vector<base::GroupKey> groups{};  // In ascending order.

    friend bool operator==(const Word&, const Word&) = default;
  };
  static constexpr std::size_t kWordGroupsMax = 2048;
  static constexpr std::size_t kWordBytesMax = 3 + kWordGroupsMax * sizeof(base::GroupKey);
  static base::Buffer encode(const Word& word);
  static std::optional<Word> decode(base::Bytes bytes);

  struct Reading {
    std::size_t unread = 0;   // Bytes that wait for the reader now.
    std::uint64_t taken = 0;  // All that it ever took.
  };
  void watch(Instant now, ConnectionId reader, const Reading& reading);
  void forget(ConnectionId reader);

  // A member that must keep reading, although its program cannot take messages yet, says so itself.
  void request_pause(Instant now, ConnectionId reader, bool is_needed);

  // Whether there is such a reader.
  bool waits(Instant now) const;

  // Whether this one is behind, and nobody waits for it any more.
  bool is_left_behind(Instant now, ConnectionId reader) const;

  // If a word is due, returns the readers that it must cover. With none it ends the pause.
  std::optional<std::vector<ConnectionId>> poll_word(Instant now);

  // What a member of the ring said. Words of the configuration before mean nothing any more.
  void hear(Instant now, const base::Processor& who, Word word);
  void forget_words();

  // Whether any member has announced a pause that may still last.
  bool has_pauses() const { return !paused_.empty(); }

  // A message to these groups must wait until this time on the boot clock, unless another word
  // arrives. The time is in the past if no pause concerns them.
  base::Duration paused_until(std::span<const base::GroupKey> groups) const;

  // To be called when next_timeout() is reached, on the boot clock; then poll_word() may have
  // something to say.
  void handle_timeout(Instant now);
  std::optional<base::Duration> next_timeout() const;

 private:
  struct Behind {
    Instant since;            // It has taken less than kProgressBytes from then on,
    std::uint64_t taken = 0;  // when it had taken so much.

    bool is_waited_for(Instant now) const;
  };

  struct Pause {
    Word word;
    base::Duration until{};  // On the boot clock.
  };

  std::map<ConnectionId, Behind> behind_;
  std::map<ConnectionId, base::Duration> requested_until_;
  std::vector<ConnectionId> said_for_;  // The readers that the last word covered.
  std::optional<base::Duration> repeat_at_;
  std::map<base::Processor, Pause> paused_;
};

}  // namespace lockd
