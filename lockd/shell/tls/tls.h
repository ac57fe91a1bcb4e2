// TLS for links between nodes and agents, over buffers in memory: what the socket gives goes in,
// and what it is to send comes out. Both ends show a certificate of the same authority, and of the
// other role. The only file that knows mbedTLS's TLS is tls.cc.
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

// What this process shows on all its links, and by what it judges the others.
class TlsIdentity {
 public:
  // `end` is the one that this process is; whether the certificate is that of such an end, the
  // others judge. The error says which part of the identity is wrong. A node with a
  // `ticket_secret` lets agents resume the sessions of all nodes that have the same one.
  static base::Result<std::shared_ptr<const TlsIdentity>, std::string> create(
      const Identity& identity, Role end, std::string_view ticket_secret = {});

  ~TlsIdentity();
  TlsIdentity(const TlsIdentity&) = delete;
  TlsIdentity& operator=(const TlsIdentity&) = delete;

  // Its own.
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
  std::string certificate;  // The one that the node has shown.
};

// One connection. An agent begins it, a node answers.
class Tls {
 public:
  explicit Tls(std::shared_ptr<const TlsIdentity> identity, const TlsResumption& resumption = {});
  ~Tls();
  Tls(const Tls&) = delete;
  Tls& operator=(const Tls&) = delete;

  // Bytes from the socket; drain read() before more are given.
  void receive(base::Bytes bytes);

  // For a node, before anything else. It processes only the agent's first message, which is cheap.
  // Returns true once that is done; is_resumed() then says whether the rest is cheap too.
  bool read_hello();

  // Advances the handshake, as read() does too. Returns true once both ends have proved who they
  // are.
  bool handshake();

  bool is_resumed() const;
  Role end() const { return identity_->end(); }

  // For an agent, once the other end is known. It may be called only once.
  TlsResumption resumption() const;

  // What the other end has said, borrowed until the next call; empty if that is all for now, at the
  // end, and after a failure.
  base::Bytes read();

  // Once the other end is known.
  void write(base::Bytes bytes);

  // What the socket is to send; borrowed until the next call.
  base::Bytes unsent() const;
  void sent(std::size_t bytes);

  // Who is at the other end; none before that is proved.
  const std::optional<Subject>& peer() const { return peer_; }

  // The certificate of the other end in DER, once that end is known.
  const std::string& peer_certificate() const;

  // Why nothing more is said here.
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
