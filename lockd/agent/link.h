// The two ends of a link: the connection between a node and an agent, which serves the programs of
// a machine outside the ring. A link carries the bytes of many clients, each in a channel of its
// own, and knows nothing of what they mean. The grammar is docs/wire.md, "Links of agents"; sockets
// and TLS are lockd/shell/tls/carrier.h.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/time.h"
#include "liblock/protocol/codec.h"
#include "lockd/clients/connections/client_connection.h"

namespace lockd {

// A client of an agent, within one link: 1, 2, 3, ... in the order in which the agent opens them.
enum class ChannelId : std::uint64_t {};

// What the agent's kernel says of a process that connected. Nobody else can check it.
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

// From this version on, an agent understands MemberAddresses and RenewedCertificate.
constexpr std::uint16_t kLinkVersionOfRenewals = 2;
constexpr std::uint16_t kLinkVersionOfGenerations = 3;
constexpr std::uint16_t kLinkVersion = 3;

// The first message of each end.
struct LinkHello {
  std::uint16_t version = 1;
  std::string program;           // Its version, for people.
  base::NodeId node{};           // 0 for an agent.
  base::Duration lease{};        // Of the node: how long its clients may rely on their locks.
  bool serves = false;           // The node grants locks.
  std::uint32_t generation = 0;  // How often the node's cluster has been recovered.

  friend bool operator==(const LinkHello&, const LinkHello&) = default;

  static constexpr std::size_t kProgramBytesMax = 64;

  template <typename Io, typename V>
  static void fields(Io& io, V& v) {
    io("version", v.version);
    io.text("program", v.program, kProgramBytesMax);
    io("node", v.node);
    io("lease", v.lease);
    io("serves", v.serves);
    if (v.version >= kLinkVersionOfGenerations) io("generation", v.generation);
    io.skip();  // Later versions may say more.
  }
};

// What came over a link.
struct ChannelOpened {
  ChannelId channel{};
  Claim by;
};

struct ChannelBytes {
  ChannelId channel{};
  base::Bytes bytes;  // Borrowed until the next call. Link::make_room() when they have gone on.
};

// It takes bytes again after write() took less than it was given.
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

// The agent's own certificate with a later end.
struct RenewedCertificate {
  std::string pem;
};

using LinkEvent = std::variant<LinkHello, ChannelOpened, ChannelBytes, ChannelWritable,
                               ChannelEnded, MemberAddresses, RenewedCertificate>;

class Link {
 public:
  enum class Side : std::uint8_t { agent, node };

  // Bytes of a channel that one end sends before the other one has made room again: so a client
  // that does not read holds up no other.
  static constexpr std::size_t kWindow = std::size_t{64} * 1024;

  // A link whose other end leaves more than this unread is over.
  static constexpr std::size_t kUnsentMax = std::size_t{32} * 1024 * 1024;

  // Clients of one agent at the same time.
  static constexpr std::size_t kChannelsMax = 65'536;

  // Ends look at each other this often in a lease, and say that they are there. An agent that heard
  // nothing between so many looks needs another node, while its clients still hold their locks. A
  // node waits for as long as a lease, and so does an agent that is not let in yet.
  static constexpr int kLooksInLease = 16;
  static constexpr int kQuietLooksOfNode = 5;

  // An agent greets at once; a node when it lets the agent in.
  Link(Side side, const LinkHello& hello, base::Duration now);

  // Bytes from the other end; drain poll_event() before more are given.
  void receive(base::Bytes bytes);
  std::optional<LinkEvent> poll_event();

  // For an agent, once it has heard the node's LinkHello.
  ChannelId open(const Claim& by);

  // How much of it the channel takes; ChannelWritable follows if that is less.
  std::size_t write(ChannelId channel, base::Bytes bytes);

  // So many bytes that came over the channel have gone on to where they belong.
  void make_room(ChannelId channel, std::size_t bytes);

  // This end has no more use for the channel. An agent says how its client went.
  void hang_up(ChannelId channel, HangUp how);

  // Of a node: whether it grants locks at the moment. Of an agent: whether its node does.
  void set_serves(bool serves) { serves_ = serves; }
  bool serves() const { return serves_; }

  // What is to be sent; borrowed until the next call.
  base::Bytes unsent() const { return base::Bytes(out_).subspan(sent_); }
  void sent(std::size_t bytes);

  void handle_timeout(base::Duration now);
  base::Duration next_timeout() const { return look_at_; }

  // A node's answer to the LinkHello of an agent. The second says why not, and ends the link.
  void let_in();
  void refuse(const std::string& why);

  // For a node that has let the agent in. An agent that is too old for them is sent nothing.
  bool is_up_to_date() const { return other_version_ >= kLinkVersionOfRenewals; }
  void tell(const MemberAddresses& members);
  void tell(const RenewedCertificate& certificate);

  // The link is over: poll_event() has the end of each channel, as far as it was not told.
  void end(std::string why);
  const std::optional<std::string>& over() const { return over_; }
  bool malformed() const { return malformed_; }
  bool silent() const { return silent_; }

  std::size_t channels() const { return channels_.size(); }

 private:
  struct Channel {
    std::size_t room = kWindow;     // That the other end has for us.
    std::size_t allowed = kWindow;  // That the other end may still send.
    std::size_t gone_on = 0;        // Of what it has sent; not yet allowed again.
    bool waits = false;             // For room.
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
  std::optional<LinkEvent> refuse_bytes(const char* why);

  Side side_;
  LinkHello own_;
  bool serves_;
  bool introduced_ = false;  // The other end has our LinkHello.
  bool greeted_ = false;     // We have its.
  std::uint16_t other_version_ = 0;
  base::Duration period_;
  base::Duration look_at_;
  bool heard_ = false;
  int quiet_looks_ = 0;
  liblock::protocol::FrameCutter cutter_;
  std::map<ChannelId, Channel> channels_;
  ChannelId last_channel_{};
  base::Buffer out_;
  std::size_t sent_ = 0;  // Of `out_`.
  std::optional<std::string> over_;
  bool malformed_ = false;
  bool silent_ = false;
};

}  // namespace lockd
