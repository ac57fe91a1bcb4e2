// One EVS instance of a program as a pure state machine: the words with the daemon, the window, the
// groups joined, and the stream of events until somebody takes them. It owns no socket and no
// clock; the C library drives it. What the calls promise is liblock/include/liblock/evs.h.
//
// An instance is one connection: when that ends, so does the instance, and after the events that
// had come end() says why. After each input the driver writes poll_transmit(). A connection that
// only asks questions is one without groups and events.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "liblock/protocol/codec.h"
#include "liblock/protocol/messages.h"
#include "liblock/protocol/trays.h"

namespace liblock {

// A multicast() had been refused for want of room, and now there is some.
struct EvsWritable {};

// Memory for the bytes of deliveries. Small ones share a block, which ends with the last of them.
class DeliveryMemory {
 public:
  // Aligned as by malloc(): programs take a message for a struct.
  std::shared_ptr<std::byte> allocate(std::size_t bytes);

 private:
  std::shared_ptr<std::byte[]> block_;
  std::size_t left_ = 0;
};

// A delivery with bytes of its own.
class KeptDelivery {
 public:
  KeptDelivery(const protocol::EvsDeliveryView& delivery, DeliveryMemory& memory);
  KeptDelivery(KeptDelivery&&) = default;
  KeptDelivery& operator=(KeptDelivery&&) = default;

  const protocol::EvsDeliveryView& view() const { return delivery_; }

 private:
  std::shared_ptr<std::byte> bytes_;  // Stay where they are when this is moved.
  protocol::EvsDeliveryView delivery_;
};

using EvsEvent = std::variant<KeptDelivery, protocol::EvsConfiguration, EvsWritable,
                              protocol::EvsView, protocol::EvsSettled, protocol::EvsQuorum,
                              protocol::VoteState, protocol::KeyChanged>;

// Only an instance that has sent GroupEnter receives these (liblock/evs/member_connection.h).
using GroupEvent = std::variant<protocol::GroupView, protocol::GroupChange, protocol::GroupDelivery,
                                protocol::GroupReceipt, protocol::GrantVerdict>;

enum class EvsError : std::uint8_t {
  invalid,  // No group, too many, or a message that is too long.
  limit,    // More groups than an instance can join.
  not_joined,
  try_again,  // No room in the window. EvsWritable follows.
  ended,      // See end().
};

// The advice for protocol::EvsDenial::too_old.
inline constexpr const char* kNoGroupsYet =
    "this node has no groups yet, because it has not joined a cluster or the cluster format is too "
    "old; \"lockctl status\" shows what to do";

// Why an instance has ended.
struct EvsEnd {
  enum class Why : std::uint8_t {
    disconnected,
    refused,
    not_understood,  // What answers is no daemon of ours.
    not_dispatched,  // More events wait than may.
  };
  Why why = Why::disconnected;
  protocol::Refusal refusal{};  // Of `refused`.
  std::string advice;
  bool is_silent = false;  // The instance is `disconnected` because its daemon or agent hangs.
};

class EvsMachine {
 public:
  // `kind` is `evs`, or `query` for questions alone.
  EvsMachine(const protocol::Instance& instance, std::string command,
             protocol::HelloKind kind = protocol::HelloKind::evs);

  void handle_connected(base::Instant now);
  void handle_bytes(base::Bytes bytes);
  void handle_disconnected();

  // From now on, the instance sends an echo request after a second or two of silence, and ends if
  // nothing at all arrives within `answer_timeout` after that. Times are on the boot clock.
  void watch_daemon(base::Duration now, base::Duration answer_timeout);
  std::optional<base::Duration> next_timeout() const;

  // The driver reads the socket before this call, or else clears `is_reading`. Early calls are
  // harmless, and a late call counts as a punctual one, because the program may have been stopped.
  void handle_timeout(base::Duration now, bool is_reading = true);

  // The daemon has sent these with its welcome. Without them all messages go over the socket.
  void attach(std::shared_ptr<protocol::Trays> trays) { trays_ = std::move(trays); }

  // Welcome, and the first configuration has come.
  bool open() const {
    return self_.has_value() && (configured_ || kind_ == protocol::HelloKind::query);
  }

  base::Result<void, EvsError> multicast(protocol::Guarantee guarantee,
                                         std::span<const base::GroupKey> groups,
                                         base::Bytes payload);
  base::Result<void, EvsError> multicast_joined(protocol::Guarantee guarantee, base::Bytes payload);

  // Asks for the filter to be changed; answered() says when it is. Joining what is joined changes
  // nothing; of leave() each group must be joined, or nothing is left.
  base::Result<std::uint32_t, EvsError> join(std::span<const base::GroupKey> groups);
  base::Result<std::uint32_t, EvsError> leave(std::span<const base::GroupKey> groups);
  bool answered(std::uint32_t query) const { return query <= answered_; }

  // Process groups. The number of the query is set here; why it was denied, denial() says once it
  // is answered, if it was the last one.
  base::Result<std::uint32_t, EvsError> enter(protocol::EvsEnter wish);
  base::Result<std::uint32_t, EvsError> exit(const base::GroupKey& group);
  base::Result<std::uint32_t, EvsError> follow();
  std::optional<protocol::EvsDenial> denial(std::uint32_t query) const;

  // This is like enter(), but other instances may have the same process id, unless they use libcpg;
  // the denial is then `pid_in_use`. The processes in the views have `is_self` and a `number`.
  base::Result<std::uint32_t, EvsError> enter_as_instance(protocol::EvsEnter wish);

  // These are for an instance that has sent GroupEnter.
  base::Result<void, EvsError> send(protocol::GroupSend message);
  void tell(const protocol::Request& request) { say(request); }
  std::optional<GroupEvent> take_group_event();
  std::uint64_t window_used() const { return given_ - taken_; }

  // Changes nothing; answered behind all that is told before.
  base::Result<std::uint32_t, EvsError> echo();

  // One of the questions about locks, members and groups, whose number is set here. Its answer can
  // be taken once.
  template <typename Question>
  base::Result<std::uint32_t, EvsError> question(Question question) {
    if (end_) return base::error(EvsError::ended);
    question.query = ++asked_;
    say(std::move(question));
    return asked_;
  }
  std::optional<protocol::Response> take_answer(std::uint32_t query);

  // Has the daemon end the connection, behind all that was sent.
  void close();

  // True if the daemon has handed all messages to the ring.
  bool all_taken() const { return given_ == taken_; }

  // Empty if there is nothing to send.
  base::Buffer poll_transmit() { return std::exchange(out_, {}); }

  // Whether there is room for more events. Bytes may come all the same, up to a limit at which the
  // instance ends.
  bool wants_bytes() const { return kept_bytes_ < kKeptBytesSoft; }

  // EvsWritable has no place in the stream: it is there while it is true, and comes first.
  bool has_event() const { return writable() || taken_events_ < events_.size(); }
  std::size_t events() const { return events_.size() - taken_events_ + (writable() ? 1 : 0); }
  EvsEvent take_event();

  // The first of the stream that nobody has taken, of which there must be one.
  const EvsEvent& next_event() const { return events_[taken_events_]; }

  const std::optional<EvsEnd>& end() const { return end_; }
  bool knows(const base::Feature& feature) const { return version_ >= feature.version; }
  base::Processor self() const { return self_.value_or(base::Processor{}); }

 private:
  // Events that wait to be dispatched.
  static constexpr std::uint64_t kKeptBytesSoft = 1024 * 1024;
  static constexpr std::uint64_t kKeptBytesMax = 16 * 1024 * 1024;

  struct Watch {
    base::Duration timeout{};
    base::Duration period{};
    base::Duration check_at{};
    bool heard = false;  // Bytes have arrived since the last check.
    std::optional<base::Duration> unanswered_for{};
  };

  void on(protocol::EvsWelcome&& welcome);
  void on(protocol::EvsDone&& done);
  void on(protocol::EvsCredit&& credit);
  void on(const protocol::EvsDeliveryView& delivery);
  void on(protocol::EvsConfiguration&& configuration);
  void on(protocol::EvsDenied&& denied);
  void on(protocol::EvsView&& view);
  void on(protocol::EvsSettled&& settled);
  void on(protocol::EvsQuorum&& quorum);
  void on(protocol::VoteState&& votes);
  void on(protocol::KeyChanged&& change);
  void on(protocol::Refused&& refused);
  void on(protocol::Welcome&& welcome);
  template <typename Other>
  void on(Other&& other) {
    if constexpr (std::is_constructible_v<GroupEvent, Other>) {
      return keep_group_event(std::forward<Other>(other));
    } else if constexpr (requires { other.query; }) {
      if (other.query > answered_ && other.query <= asked_) {
        answered_ = other.query;
        answers_.emplace(answered_, std::move(other));
        return;
      }
    }
    finish({EvsEnd::Why::not_understood, {}, {}});
  }

  // Half a window is room for the longest message, so whatever was refused fits.
  bool writable() const { return wants_room_ && given_ - taken_ <= window_ / 2; }

  bool accepts_daemon(base::ProtocolVersion version);
  void say(const protocol::Request& request);
  bool post(base::Bytes frame);
  template <typename Event, typename... Parts>
  void keep(Parts&&... parts);
  void keep_group_event(GroupEvent&& event);
  void identify(protocol::EvsView& view);
  void finish(EvsEnd end);

  protocol::Instance instance_;
  std::string command_;
  protocol::HelloKind kind_;
  protocol::FrameCutter cutter_{protocol::kEvsFrameBytesMax};
  base::Buffer out_;
  base::Buffer frame_;  // Of the last message for a tray.
  std::shared_ptr<protocol::Trays> trays_;

  // The tray whose EvsPosted is the last thing said, and how much was put on it; 0: there is none.
  std::size_t tray_ = 0;
  std::size_t tray_filled_ = 0;

  DeliveryMemory memory_;
  std::vector<EvsEvent> events_;
  std::size_t taken_events_ = 0;  // The first of them.
  std::uint64_t kept_bytes_ = 0;
  std::optional<base::Processor> self_;
  bool configured_ = false;
  std::set<base::GroupKey> joined_;
  std::uint32_t asked_ = 0;
  std::uint32_t answered_ = 0;
  std::optional<protocol::EvsDenied> denied_;  // The last one.
  std::map<std::uint32_t, protocol::Response> answers_;
  base::ProtocolVersion version_ = 0;  // Of the daemon.
  std::uint64_t window_ = 0;
  std::uint64_t given_ = 0;
  std::uint64_t taken_ = 0;
  bool wants_room_ = false;
  std::deque<GroupEvent> group_events_;
  std::optional<Watch> watch_;

  // These serve enter_as_instance(). A request is pending until its denial or its first view.
  std::map<std::uint32_t, base::GroupKey> pending_entries_;
  std::map<base::GroupKey, std::uint64_t> own_numbers_;

  std::optional<EvsEnd> end_;
};

}  // namespace liblock
