// The TCP connection between a machine that joins and a member. It carries JSON objects over TLS.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "liblock/api/descriptor.h"
#include "liblock/reports/columns.h"
#include "liblock/reports/failure.h"
#include "lockd/shell/tls/psk_tls.h"
#include "tools/lockctl/admin/join_token.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

class JoinConnection {
 public:
  static constexpr std::chrono::seconds kHandshakeTimeout{10};

  // The other end may have to stop and start a daemon before it answers.
  static constexpr std::chrono::seconds kMessageTimeout{180};

  // Returns when the member has proved that it knows the token.
  static base::Result<JoinConnection, Failure> connect(const JoinToken& token);

  // The socket does not block.
  JoinConnection(liblock::Descriptor socket, std::unique_ptr<lockd::PskTls> tls)
      : socket_(std::move(socket)), tls_(std::move(tls)) {}

  // Processes the bytes that arrive within this time. Returns false if none came, or if the
  // connection has failed.
  bool advance(std::chrono::seconds timeout);

  void send(const Json& message);
  std::optional<Json> receive();

  int descriptor() const { return socket_.get(); }
  const lockd::PskTls& tls() const { return *tls_; }
  std::string own_host() const;
  std::string peer_host() const;

 private:
  bool flush(std::chrono::seconds timeout);

  liblock::Descriptor socket_;
  std::unique_ptr<lockd::PskTls> tls_;
};

// A host name, or an address that this machine does not have, stands for all of its addresses.
base::Result<liblock::Descriptor, Failure> listen_for_joins(const std::string& address);

}  // namespace tools::lockctl
