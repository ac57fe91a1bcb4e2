// TLS for links between nodes and agents. It works on buffers in memory, and the caller does the
// socket I/O. The two ends present certificates from the same authority with opposite roles. The
// mbedTLS details are confined to tls.cc.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"
#include "lockd/shell/tls/authority.h"

struct mbedtls_ssl_context;

namespace lockd {

// The certificate that this process presents on all links, and the authority that it trusts.
class TlsIdentity {
 public:
  // `end` is the role of this process. Its peers check that the certificate matches that role. The
  // error says which part of the identity is wrong. A node with a `ticket_secret` lets agents
  // resume the sessions of all nodes that have the same secret.
  static base::Result<std::shared_ptr<const TlsIdentity>, std::string> create(
      const Identity& identity, Role end, std::string_view ticket_secret = {});

  ~TlsIdentity();
  TlsIdentity(const TlsIdentity&) = delete;
  TlsIdentity& operator=(const TlsIdentity&) = delete;

  // The subject of this process's own certificate.
  const Subject& subject() const { return subject_; }
  Role end() const { return end_; }

 private:
  friend class Tls;
  struct Parts;
  explicit TlsIdentity(Role end);

  std::unique_ptr<Parts> parts_;
  Subject subject_;
  Role end_;
};

// What an agent keeps of a connection, so that the next one needs no public-key operation.
struct TlsResumption {
  base::Buffer session;  // As mbedTLS has saved it. If this is empty, there is nothing to resume.
  std::string certificate;  // The certificate that the node presented.
};

// One connection. The agent is the TLS client, and the node is the server.
class Tls {
 public:
  explicit Tls(std::shared_ptr<const TlsIdentity> identity, const TlsResumption& resumption = {});
  ~Tls();
  Tls(const Tls&) = delete;
  Tls& operator=(const Tls&) = delete;

  // Accepts bytes from the socket. Drain read() before the next call.
  void receive(base::Bytes bytes);

  // A node calls this first. It processes only the agent's first message, which is cheap. Returns
  // true once that is done; is_resumed() then says whether the rest is cheap too.
  bool read_hello();

  // Advances the handshake, as read() also does. Returns true once both ends are authenticated.
  bool handshake();

  bool is_resumed() const;
  Role end() const { return identity_->end(); }

  // An agent may call this once, after the peer is authenticated.
  TlsResumption resumption() const;

  // Returns decrypted data, which is valid until the next call. The result is empty if no data is
  // available, at the end of the stream, and after a failure.
  base::Bytes read();

  // The peer must be authenticated.
  void write(base::Bytes bytes);

  // Returns the pending output for the socket, which is valid until the next call.
  base::Bytes unsent() const;
  void sent(std::size_t bytes);

  // The peer's identity, once it is authenticated.
  const std::optional<Subject>& peer() const { return peer_; }

  // The certificate of the other end in DER, once that end is known.
  const std::string& peer_certificate() const;

  // The reason why the connection has ended, if it has.
  const std::optional<std::string>& failure() const { return failure_; }

 private:
  struct Session;

  int call(int step(mbedtls_ssl_context*));
  void accept_resumed();
  void fail(int code);

  std::shared_ptr<const TlsIdentity> identity_;
  std::unique_ptr<Session> session_;
  std::optional<Subject> peer_;
  std::optional<std::string> failure_;
};

}  // namespace lockd
