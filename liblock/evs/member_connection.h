// One connection to a daemon, which is one member of one group, as a pure state machine. It turns
// bytes into the stream of liblock/group/stream.h. A member that rejoins needs a new connection.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "liblock/evs/evs_machine.h"
#include "liblock/group/member.h"
#include "liblock/group/stream.h"

namespace liblock::group {

struct ConnectionConfig {
  protocol::Instance instance{};
  std::string command;
  base::GroupKey group;
  std::uint32_t pid = 0;
  std::string name;  // It is truncated to protocol::kProcessNameBytesMax.
  MemberRole role = MemberRole::stateless;
  base::Duration answer_timeout = std::chrono::seconds(5);
  base::CopyId copy{};  // Its number is 0 only for a member without a state.
};

struct ConnectionEnd {
  enum class Why : std::uint8_t {
    disconnected,
    silent,  // The daemon or agent hangs.
    refused,
    not_understood,
    too_old,     // The node has no cluster yet, or its format does not support members.
    too_many,    // The node or the group is full.
    pid_in_use,  // A libcpg program of this node is in the group with the same process id.
  };
  Why why = Why::disconnected;
  protocol::Refusal refusal{};  // It is set for `refused`.
  std::string advice;           // It is never empty.

  bool may_retry() const;
};

// In each turn, the driver reads the socket if Member::wants_stream(), calls pump(), and writes
// poll_transmit(). It discards the connection as soon as that or the member has an end().
class Connection {
 public:
  // The socket has just been connected.
  Connection(base::Instant now, ConnectionConfig config);

  void handle_bytes(base::Bytes bytes);
  void handle_disconnected();
  void attach(std::shared_ptr<protocol::Trays> trays) { machine_.attach(std::move(trays)); }
  base::Buffer poll_transmit() { return machine_.poll_transmit(); }

  // Passes the stream and the end of the connection to the member, and its messages and its exit to
  // the daemon. Call it after any input to either, and at next_timeout(). The member's own
  // time-outs and poll_connect() are left to the driver.
  void pump(base::Duration now, Member& member);
  std::optional<base::Duration> next_timeout() const { return machine_.next_timeout(); }

  // Returns true once the first view has been polled.
  bool has_entered() const { return view_ != nullptr; }
  const std::optional<ConnectionEnd>& end() const { return end_; }

  // ---- The steps of pump() ----

  // The events that arrived before the end can still be polled.
  std::optional<StreamEvent> poll_event();

  // Returns false before the first view, after exit() or the end, and while the window is full.
  // The message must be within the limits of stream.h.
  bool send(const Outgoing& message);
  void send(const DaemonRequest& request);
  void exit();

  // Tells the daemon that the member lives on, although the connection is about to be closed. The
  // driver must write poll_transmit() first. A connection does this itself if its daemon hangs.
  void abandon();

  // See EvsMachine::handle_timeout().
  void handle_timeout(base::Duration now, bool is_reading);

 private:
  void advance();
  void finish(ConnectionEnd::Why why, std::string advice);

  // These return nothing if the event does not fit the stream so far.
  std::optional<StreamEvent> convert(protocol::GroupView&& whole);
  std::optional<StreamEvent> convert(protocol::GroupChange&& change);
  std::optional<StreamEvent> convert(protocol::GroupDelivery&& delivery) const;
  std::optional<StreamEvent> convert(protocol::GroupReceipt&& receipt) const;
  std::optional<StreamEvent> convert(GrantVerdict&& verdict) const { return std::move(verdict); }

  ConnectionConfig config_;
  EvsMachine machine_;
  std::optional<std::uint32_t> enter_query_;
  bool exits_ = false;
  ViewPtr view_;
  std::optional<ConnectionEnd> end_;
  bool end_reported_ = false;
};

}  // namespace liblock::group
