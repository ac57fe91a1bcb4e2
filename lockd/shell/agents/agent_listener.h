// Accepts links from the agents of machines outside the cluster. It decides which agents are
// admitted, and presents each of their clients to the daemon as a connection, like a local client
// (lockd/shell/client_server.h).
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "liblock/protocol/messages.h"
#include "lockd/admin/agent_page.h"
#include "lockd/agent_link/bans.h"
#include "lockd/clients/connections/client_connection.h"
#include "lockd/members/address_book.h"
#include "lockd/shell/agents/certificate_renewals.h"
#include "lockd/shell/agents/handshake_thread.h"
#include "lockd/shell/client_server.h"
#include "lockd/shell/config.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/tls/carrier.h"

namespace lockd {

class AgentListener : private Carrier::Listener {
 public:
  // The maximum number of concurrent agents. Further agents are refused with an explanation.
  static constexpr std::size_t kAgentsMax = 1024;

  // Daily warnings begin this many seconds before a certificate expires.
  static constexpr std::int64_t kEndsSoon = std::int64_t{30} * 24 * 60 * 60;

  // Reads the authority, signs a certificate for this node, and listens. `clients` gets the same
  // callbacks as for local clients. The referenced objects must outlive the listener. The error
  // says what to do.
  static base::Result<std::unique_ptr<AgentListener>, std::string> open(
      uv_loop_t& loop, const Config& config, ClientServer::Listener& clients, Log& log,
      std::size_t links_max = kAgentsMax);

  // Closes all links, and listens again on the same port with this configuration's authority.
  base::Result<void, std::string> restart(const Config& config);

  // The certificate of the authority. It is empty while no new links are accepted.
  const std::string& authority() const { return authority_; }

  // Whether open() would succeed; changes nothing.
  static base::Result<void, std::string> check(const Config& config);

  // The loop must run once more before it is closed.
  ~AgentListener() override;
  AgentListener(const AgentListener&) = delete;
  AgentListener& operator=(const AgentListener&) = delete;

  // Whether the connection belongs to an agent's client. ClientServer numbers its own from 1.
  static bool owns(ConnectionId connection) { return base::value(connection) >= kFirstConnection; }

  // These behave like the methods of ClientServer. flush() sends what was written.
  std::size_t write(ConnectionId connection, base::Bytes bytes);
  void set_reading(ConnectionId connection, bool on);
  void close(ConnectionId connection);
  void flush();

  // Agents prefer a node that grants locks.
  void set_serves(bool serves);

  // Applies the bans, and sends the members' addresses to the agents. All members are assumed to
  // use the same port as this node.
  void set_members(const MemberSet& members, const AddressBook& book);

  // Replaces the list of refused agent names and certificate serial numbers.
  void refuse(const std::set<std::string>& refused);

  // Accepts no new links.
  void stop_listening();

  // Stops accepting agents and closes all links. The agents move to other nodes, and their clients
  // keep their locks.
  void stop();

  std::size_t agents() const { return agents_; }
  std::size_t clients() const { return clients_.size(); }
  void add_counters(std::vector<liblock::protocol::Counter>& counters) const;

  // Lists the agents in the order of their admission. The first cursor is 0.
  AgentPage list(std::uint64_t cursor) const;

  // Clients with bulk output take turns on a busy link, so that the replies about locks wait behind
  // little of it. If this returns false, the listener's on_writable() announces the client's turn.
  bool may_write_bulk(ConnectionId id);

 private:
  static constexpr std::uint64_t kFirstConnection = std::uint64_t{1} << 63;

  struct Guest {
    std::unique_ptr<Carrier> carrier;
    std::string address;
    std::string instance;
    bool let_in = false;
    std::uint64_t admission = 0;  // Admissions are numbered from 1.
    std::string version;
    std::map<ChannelId, ConnectionId> clients;
    std::deque<ConnectionId> bulk_queue;  // See may_write_bulk(). Each client is listed once.
  };
  struct Client {
    Guest* guest = nullptr;
    ChannelId channel{};
    bool reading = true;
    std::size_t withheld = 0;  // Received bytes for which the window has not reopened.
    enum class Bulk : std::uint8_t { idle, queued, due } bulk = Bulk::idle;
  };

  AgentListener(uv_loop_t& loop, const Config& config, ClientServer::Listener& clients, Log& log);

  void take(HandshakeThread::Report report);
  void on_event(Carrier& carrier, const LinkEvent& event) override;
  void on_over(Carrier& carrier, const std::string& why) override;
  void on(Guest& guest, const LinkHello& hello);
  void on(Guest& guest, const ChannelOpened& opened);
  void on(Guest& guest, const ChannelBytes& bytes);
  void on(Guest& guest, const ChannelWritable& writable);
  void on(Guest& guest, const ChannelEnded& ended);
  void on(Guest&, const MemberAddresses&) {}  // Only nodes send these.
  void on(Guest&, const RenewedCertificate&) {}
  std::string why_refused(const Subject& agent) const;
  std::string limit_reached(const Subject& agent) const;
  void grant_bulk_turns(Guest& guest);
  void dismiss_refused();
  void check_certificates();
  void check_certificate(Guest& guest);
  void hand_out(const std::string& serial, const std::string& certificate);
  void warn_of_end(const Subject& subject);

  uv_loop_t& loop_;
  ClientServer::Listener& listener_;
  Log& log_;
  std::shared_ptr<const TlsIdentity> identity_;
  LinkHello hello_;
  AgentBans bans_;
  std::string authority_;
  std::size_t links_max_ = kAgentsMax;
  std::uint16_t port_ = 0;
  MemberAddresses members_;
  std::optional<HandshakeThread> handshakes_;
  std::optional<CertificateRenewals> renewals_;
  uv_timer_t* hourly_ = nullptr;
  std::map<const Carrier*, std::unique_ptr<Guest>> guests_;
  std::set<Carrier*> unflushed_;
  std::size_t agents_ = 0;                            // The number of admitted guests.
  std::map<std::string, std::size_t> links_of_name_;  // The same, by the agent's name.
  std::map<ConnectionId, Client> clients_;
  std::uint64_t last_connection_ = kFirstConnection;
  std::map<std::string, std::int64_t> warned_;  // Time of the last warning, by certificate name.
  std::uint64_t admissions_ = 0;
  std::uint64_t refused_ = 0;
  std::uint64_t refused_banned_ = 0;  // A part of refused_.
  std::uint64_t malformed_ = 0;
  std::uint64_t resumed_ = 0;
};

}  // namespace lockd
