// The protocol of a link, which is the connection between a node and an agent. An agent serves the
// programs of a machine outside the cluster. A link multiplexes the byte streams of many clients,
// one per channel, without interpreting them. The format is in internals/wire.md, "Agent links".
// Sockets and TLS are in lockd/shell/tls/carrier.h.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/agents.h"
#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/codec.h"
#include "lockd/clients/connections/client_connection.h"

namespace lockd {

// Identifies a client within one link. The agent numbers channels consecutively from 1.
enum class ChannelId : std::uint64_t {};

// A client's credentials as reported by the agent's kernel. The node cannot verify them.
struct Claim {
  std::uint32_t uid = 0;
  std::uint32_t gid = 0;
  std::uint32_t pid = 0;

  friend bool operator==(const Claim&, const Claim&) = default;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io("uid", v.uid);
    io("gid", v.gid);
    io("pid", v.pid);
  }
};

constexpr std::uint16_t kLinkVersion = 4;

// Each end refuses a peer with a lower version than that of 0.11.0 [safety rule 144].
constexpr std::uint16_t kOldestLinkVersion = 4;

// The first message of each end.
struct LinkHello {
  std::uint16_t version = kLinkVersion;
  std::string program;           // The program's version, for display.
  base::NodeId node{};           // 0 for an agent.
  base::Duration lease{};        // How long the node's clients may rely on their locks.
  bool serves = false;           // The node grants locks.
  std::uint32_t generation = 0;  // How often the node's cluster has been recovered.
  std::string instance{};        // Distinguishes agents that share a certificate. It can be empty.

  friend bool operator==(const LinkHello&, const LinkHello&) = default;

  static constexpr std::size_t kProgramBytesMax = 64;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io("version", v.version);
    io.text("program", v.program, kProgramBytesMax);
    if (v.version < kOldestLinkVersion) return io.skip();  // This is enough for the refusal.
    io("node", v.node);
    io("lease", v.lease);
    io("serves", v.serves);
    io("generation", v.generation);
    io.text("instance", v.instance, base::kAgentNameBytesMax);
    io.skip();  // Later versions may append fields.
  }
};

// The events that a link produces.
struct ChannelOpened {
  ChannelId channel{};
  Claim by;
};

struct ChannelBytes {
  ChannelId channel{};
  base::Bytes bytes;  // Valid until the next call. Call Link::make_room() once they are consumed.
};

// The channel accepts data again after a partial write().
struct ChannelWritable {
  ChannelId channel{};
};

// No event about this channel follows.
struct ChannelEnded {
  ChannelId channel{};
  HangUp how{};
};

// Where the members of the cluster admit agents.
struct MemberAddresses {
  static constexpr std::size_t kMax = 64;
  std::vector<std::string> addresses;
};

// The agent's own certificate with a later expiry date.
struct RenewedCertificate {
  std::string pem;
};

using LinkEvent = std::variant<LinkHello, ChannelOpened, ChannelBytes, ChannelWritable,
                               ChannelEnded, MemberAddresses, RenewedCertificate>;

class Link {
 public:
  enum class Side : std::uint8_t { agent, node };

  // The flow-control window of a channel. It keeps a client that does not read from blocking
  // others.
  static constexpr std::size_t kWindow = std::size_t{64} * 1024;

  // The link is closed if the peer leaves more than this many bytes unread.
  static constexpr std::size_t kUnsentMax = std::size_t{32} * 1024 * 1024;

  // The maximum number of concurrent clients of one agent.
  static constexpr std::size_t kChannelsMax = 65'536;

  // Each end checks its peer and sends a heartbeat this many times per lease. After
  // kQuietLooksOfNode checks without input an agent switches nodes, while its clients still hold
  // their locks. A node waits for a whole lease, and so does an agent that has not been admitted
  // yet.
  static constexpr int kLooksInLease = 16;
  static constexpr int kQuietLooksOfNode = 5;

  // An agent sends its hello immediately. A node sends it when it admits the agent.
  Link(Side side, const LinkHello& hello, base::Duration now);

  // Accepts bytes from the peer. Drain poll_event() before the next call.
  void receive(base::Bytes bytes);
  std::optional<LinkEvent> poll_event();

  // Opens a channel. Only an agent calls this, after it has received the node's LinkHello.
  ChannelId open(const Claim& by);

  // Returns the number of bytes accepted. ChannelWritable follows a partial write.
  std::size_t write(ChannelId channel, base::Bytes bytes);

  // Reports that this many received bytes have been consumed, which reopens the window.
  void make_room(ChannelId channel, std::size_t bytes);

  // Closes this end of the channel. An agent also reports how its client disconnected.
  void hang_up(ChannelId channel, HangUp how);

  // Whether the node of this link is currently granting locks.
  void set_serves(bool serves) { serves_ = serves; }
  bool serves() const { return serves_; }

  // Returns the pending output, which is valid until the next call.
  base::Bytes unsent() const { return base::Bytes(out_).subspan(sent_); }
  void sent(std::size_t bytes);

  void handle_timeout(base::Duration now);
  base::Duration next_timeout() const { return look_at_; }

  // A node answers an agent's LinkHello with one of these. A refusal gives the reason and closes
  // the link.
  void let_in();
  void refuse(const std::string& why);

  // A node calls these after admitting the agent.
  void tell(const MemberAddresses& members);
  void tell(const RenewedCertificate& certificate);

  // Closes the link. poll_event() then reports the end of each remaining channel.
  void end(std::string why);
  const std::optional<std::string>& over() const { return over_; }
  bool malformed() const { return malformed_; }
  bool silent() const { return silent_; }

  std::size_t channels() const { return channels_.size(); }

 private:
  struct Channel {
    std::size_t room = kWindow;     // Bytes that we may still send.
    std::size_t allowed = kWindow;  // Bytes that the peer may still send.
    std::size_t gone_on = 0;        // Bytes consumed but not yet added to `allowed`.
    bool waits = false;             // A writer is waiting for the window to open.
  };

  template <typename Message>
  void say(const Message& message);
  void introduce();
  std::optional<LinkEvent> take(base::Bytes content);
  template <typename Message>
  std::optional<LinkEvent> read(base::Bytes content);
  template <typename Message>
  std::optional<LinkEvent> on(const Message& message);
  Channel* find(ChannelId channel);
  std::optional<LinkEvent> refuse_old_peer(const std::string& program);
  std::optional<LinkEvent> refuse_bytes(const char* why);

  Side side_;
  LinkHello own_;
  bool serves_;
  bool introduced_ = false;  // The other end has our LinkHello.
  bool greeted_ = false;     // We have the peer's LinkHello.
  base::Duration period_;
  base::Duration look_at_;
  bool heard_ = false;
  int quiet_looks_ = 0;
  liblock::protocol::FrameCutter cutter_;
  std::map<ChannelId, Channel> channels_;
  ChannelId last_channel_{};
  base::Buffer out_;
  std::size_t sent_ = 0;  // An offset into `out_`.
  std::optional<std::string> over_;
  bool malformed_ = false;
  bool silent_ = false;
};

}  // namespace lockd
