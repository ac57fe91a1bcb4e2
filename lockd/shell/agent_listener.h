// Where the agents of machines outside the ring reach this node. It says who is let in, and makes
// each client behind an agent a connection of this daemon, like those of local clients
// (lockd/shell/client_server.h).
#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "base/time.h"
#include "lockd/agent/carrier.h"
#include "lockd/clients/client_connection.h"
#include "lockd/shell/client_server.h"
#include "lockd/shell/config.h"
#include "lockd/shell/log/log.h"

namespace lockd {

class AgentListener : private Carrier::Listener {
 public:
  // Agents at the same time. One more is told so.
  static constexpr std::size_t kAgentsMax = 1024;

  // Warnings of a certificate that ends begin so early, and come once a day.
  static constexpr std::int64_t kEndsSoon = std::int64_t{30} * 24 * 60 * 60;

  // Reads the authority, signs a certificate for this node, and listens. `clients` hears of each
  // client as it does of local ones. The others outlive it. The error says what to do.
  static base::Result<std::unique_ptr<AgentListener>, std::string> open(
      uv_loop_t& loop, const Config& config, ClientServer::Listener& clients, Log& log,
      std::size_t links_max = kAgentsMax);

  // Whether open() would succeed; changes nothing.
  static base::Result<void, std::string> check(const Config& config);

  // The loop must run once more before it is closed.
  ~AgentListener() override;
  AgentListener(const AgentListener&) = delete;
  AgentListener& operator=(const AgentListener&) = delete;

  // Whose connection this is; a ClientServer counts its own from 1.
  static bool owns(ConnectionId connection) { return base::value(connection) >= kFirstConnection; }

  // As those of ClientServer. flush() sends what was written.
  std::size_t write(ConnectionId connection, base::Bytes bytes);
  void close(ConnectionId connection);
  void flush();

  // Agents prefer a node that grants locks.
  void set_serves(bool serves);

  // Who is in this list from now on: names and serial numbers of certificates.
  void refuse(const std::set<std::string>& refused);

  // Accepts no new links.
  void stop_listening();

  // Lets nobody in any more, and ends all links: the agents go to other nodes, where their clients
  // go on with what they hold.
  void stop();

  std::size_t agents() const;
  std::size_t clients() const { return clients_.size(); }
  std::uint64_t refused() const { return refused_; }
  std::uint64_t malformed() const { return malformed_; }

 private:
  static constexpr std::uint64_t kFirstConnection = std::uint64_t{1} << 63;

  struct Guest {
    std::unique_ptr<Carrier> carrier;
    std::string address;
    bool let_in = false;
    std::map<ChannelId, ConnectionId> clients;
  };
  struct Client {
    Guest* guest = nullptr;
    ChannelId channel{};
  };

  AgentListener(uv_loop_t& loop, const Config& config, ClientServer::Listener& clients, Log& log);

  base::Result<void, std::string> listen(const std::string& address);
  void accept_when_ready();
  void accept_one();
  void on_event(Carrier& carrier, const LinkEvent& event) override;
  void on_over(Carrier& carrier, const std::string& why) override;
  void on(Guest& guest, const LinkHello& hello);
  void on(Guest& guest, const ChannelOpened& opened);
  void on(Guest& guest, const ChannelBytes& bytes);
  void on(Guest& guest, const ChannelWritable& writable);
  void on(Guest& guest, const ChannelEnded& ended);
  std::string why_refused(const Subject& agent) const;
  std::string limit_reached(const Subject& agent) const;
  void warn_of_ends();
  void warn_of_end(const Subject& subject);

  uv_loop_t& loop_;
  ClientServer::Listener& listener_;
  Log& log_;
  std::shared_ptr<const TlsIdentity> identity_;
  LinkHello hello_;
  std::set<std::string> refused_names_;
  std::size_t links_max_ = kAgentsMax;
  int fd_ = -1;
  uv_poll_t* listening_ = nullptr;
  uv_timer_t* pause_ = nullptr;
  uv_timer_t* hourly_ = nullptr;
  base::Duration taken_until_{0};  // By agents that have come, if each had its share of the time.
  std::map<const Carrier*, std::unique_ptr<Guest>> guests_;
  std::map<ConnectionId, Client> clients_;
  std::uint64_t last_connection_ = kFirstConnection;
  std::map<std::string, std::int64_t> warned_;  // When, by the name in the certificate.
  std::uint64_t refused_ = 0;
  std::uint64_t malformed_ = 0;
};

}  // namespace lockd
