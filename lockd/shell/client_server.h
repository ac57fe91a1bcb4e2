// The Unix socket on which local clients reach the daemon: accepts, reads, writes and notices who
// hung up. What the bytes mean is the clients' business (lockd/clients/clients.h); this file
// decides nothing but how much is read in a turn.
#pragma once

#include <uv.h>

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/bytes.h"
#include "base/result.h"
#include "liblock/api/descriptor.h"
#include "lockd/clients/connections/client_connection.h"

namespace lockd {

class ClientServer {
 public:
  // Called from the loop. None of these may close the connection it is about before it returns,
  // except through ClientServer::close(), which only marks it.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_connect(ConnectionId connection, const Peer& peer) = 0;
    virtual void on_bytes(ConnectionId connection, base::Bytes bytes) = 0;

    // The connection is gone. No call about it follows.
    virtual void on_hang_up(ConnectionId connection, HangUp how) = 0;

    // The socket takes bytes again after write() took less than it was given.
    virtual void on_writable(ConnectionId connection) = 0;
  };

  struct Options {
    std::string path;
    unsigned mode = 0660;
    int inherited = -1;  // A socket that listens already: whoever made it looks after its file.
  };

  // Binds and listens. A socket file on which nobody answers is replaced; one on which a daemon
  // answers is an error, as is anything that is not a socket. The error says what to do.
  static base::Result<std::unique_ptr<ClientServer>, std::string> open(uv_loop_t& loop,
                                                                       const Options& options,
                                                                       Listener& listener);

  // Each client takes a descriptor, and the soft limit is often 1024.
  static void raise_descriptor_limit();

  // Whether open() would succeed with this path; changes nothing.
  static base::Result<void, std::string> check(const std::string& path);

  // Closes everything and removes the socket file if it is still its own. The loop must run once
  // more before it is closed.
  ~ClientServer();
  ClientServer(const ClientServer&) = delete;
  ClientServer& operator=(const ClientServer&) = delete;

  // Gives the socket what it takes at once and answers how much that was; on_writable() follows if
  // it was less.
  std::size_t write(ConnectionId connection, base::Bytes bytes);

  // Whether a write has shown that the client will never read again.
  bool has_stopped_reading(ConnectionId connection) const;

  // Memory that the client is given too, with the next bytes that are written to it. Null if there
  // is none. If the kernel refuses to pass it on, the client gets the bytes alone.
  std::shared_ptr<void> share_memory(ConnectionId connection, std::size_t bytes);

  // The client gets this descriptor with the next bytes, unless the kernel refuses to pass it on.
  void pass_descriptor(ConnectionId connection, liblock::Descriptor descriptor);

  // Shared memory no longer counts as resident here, until it is used again. Its content stays.
  void shed_memory();

  // Reads of this one in large portions from now on.
  void read_much(ConnectionId connection);

  // Whether this one is read at all. While it is not, nobody hears that it hung up.
  void set_reading(ConnectionId connection, bool on);

  // Hangs up. No call about this connection follows.
  void close(ConnectionId connection);

  // Accepts nobody from now on; the connections stay.
  void stop_listening();

  // Connections turned away because the process had no file descriptor left.
  std::uint64_t turned_away() const { return turned_away_; }

  // Counts the clients to which the kernel refused to pass their shared memory.
  std::uint64_t served_without_memory() const { return served_without_memory_; }

 private:
  struct Connection;

  ClientServer(uv_loop_t& loop, Options options, Listener& listener);

  base::Result<void, std::string> listen();
  base::Result<void, std::string> inherit();
  void watch_listening();
  void accept_some();
  bool turn_one_away();
  void add(int fd);
  void read_some(Connection& connection);
  void hang_up(Connection& connection, HangUp how);
  void watch(Connection& connection, bool writable);

  uv_loop_t& loop_;
  Options options_;
  Listener& listener_;
  uv_poll_t* listening_ = nullptr;
  int listen_fd_ = -1;
  int spare_fd_ = -1;
  std::uint64_t device_ = 0;
  std::uint64_t inode_ = 0;
  std::uint64_t last_connection_ = 0;
  std::uint64_t turned_away_ = 0;
  std::uint64_t served_without_memory_ = 0;
  std::map<ConnectionId, Connection*> connections_;
  base::Buffer received_;
};

}  // namespace lockd
