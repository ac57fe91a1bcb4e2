// The agent offers a lockd socket to local programs and forwards their traffic to a node of the
// cluster. It knows nothing about locks. When its link is lost it disconnects its clients. Each
// client reconnects immediately, waits for the next link, and resumes its session.
#pragma once

#include <uv.h>

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"
#include "base/time.h"
#include "lockd/agent/config.h"
#include "lockd/agent/response_tracker.h"
#include "lockd/agent/seeker.h"
#include "lockd/shell/client_server.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/tls/carrier.h"

namespace lockd {

class Agent : private ClientServer::Listener, private Carrier::Listener {
 public:
  // The maximum number of concurrent clients. Further clients are refused with an explanation.
  static constexpr std::size_t kClientsMax = Link::kChannelsMax;

  // How much a client may send before a link exists.
  static constexpr std::size_t kHeldBytesMax = std::size_t{64} * 1024;

  // While the link has this much unsent data, clients take turns to add more.
  static constexpr std::size_t kLinkBacklogMax = std::size_t{64} * 1024;

  // A client that has waited this long for a link, and longer than its lease, is refused with an
  // explanation before its own time-out expires.
  static constexpr base::Duration kPatience = std::chrono::seconds(3);

  // Listens, and looks for a node. The loop and the log must outlive this object. The error says
  // what to do.
  static base::Result<std::unique_ptr<Agent>, std::string> start(uv_loop_t& loop,
                                                                 const AgentConfig& config,
                                                                 Log& log);

  // The loop must run once more before it is closed.
  ~Agent() override;
  Agent(const Agent&) = delete;
  Agent& operator=(const Agent&) = delete;

  // Switches to these nodes and this certificate, using a new link. The socket is unchanged.
  void use(const AgentConfig& config);

  // Returns a human-readable status line.
  std::string status() const;

 private:
  struct Client {
    Claim claim;
    base::Duration since{};            // When it connected.
    std::optional<ChannelId> channel;  // None before there is a link.
    base::Buffer to_node;              // Pending input. Reading pauses until it is sent.
    base::Buffer to_client;            // Output that the socket has not accepted yet.
    bool closed = false;               // The node hung up. Close once the output is written.
    std::optional<HangUp> gone;        // The client hung up. Report it once the input is sent.
    ResponseTracker responses;
  };
  using Clients = std::map<ConnectionId, Client>;

  Agent(uv_loop_t& loop, Log& log);

  // The clients.
  void on_connect(ConnectionId id, const Peer& peer) override;
  void on_bytes(ConnectionId id, base::Bytes bytes) override;
  void on_hang_up(ConnectionId id, HangUp how) override;
  void on_writable(ConnectionId id) override;

  // The node.
  void on_event(Carrier& carrier, const LinkEvent& event) override;
  void on_over(Carrier& carrier, const std::string& why) override;
  void on(const LinkHello& hello);
  void on(const ChannelOpened& opened);
  void on(const ChannelBytes& bytes);
  void on(const ChannelWritable& writable);
  void on(const ChannelEnded& ended);
  void on(const MemberAddresses& members);
  void on(const RenewedCertificate& certificate);

  void use_nodes();
  void use_identity(std::shared_ptr<const TlsIdentity> identity);
  void remember(const AgentState& state);
  void adopt(NodeFound found);
  void let_go_of_link();
  void open_channel(ConnectionId id, Client& client);
  bool link_has_room() const;
  void await_turn(ConnectionId id);
  void flush_link();
  void send_on(ConnectionId id);
  void hang_up(ConnectionId id);
  void refuse(ConnectionId id, const std::string& why);
  void look();
  void watch_certificate(std::int64_t now);

  uv_loop_t& loop_;
  Log& log_;
  AgentConfig config_;
  std::shared_ptr<const TlsIdentity> identity_;
  AgentState state_;
  AgentStateWriter state_writer_;
  NodeSeeker seeker_;
  std::unique_ptr<ClientServer> server_;
  uv_prepare_t* prepare_;
  uv_timer_t* timer_;
  std::optional<NodeFound> link_;
  Clients clients_;
  std::map<ChannelId, ConnectionId> channels_;  // The channels of the current link.

  // Clients that wait for the link, in the order of fair queuing. A key is the size of the input
  // plus the virtual time of its arrival, so a keep-alive overtakes another client's flood.
  std::multimap<std::uint64_t, ConnectionId> turns_;
  std::uint64_t virtual_time_ = 0;  // It counts the bytes sent per waiting client.

  base::Duration lease_ = std::chrono::seconds(2);
  std::optional<base::Duration> idle_since_;  // The link's node grants no locks.
  bool renews_ = false;                       // Replace the link even if it is healthy.
  std::int64_t warned_at_ = 0;
};

}  // namespace lockd
