#include "lockd/shell/tls/tls.h"

#include <mbedtls/error.h>
#include <mbedtls/pk.h>
#include <mbedtls/ssl.h>
#include <mbedtls/version.h>
#include <mbedtls/x509_crt.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <utility>

#include "base/check.h"
#include "evs/net/psa_lock.h"
#include "lockd/shell/tls/pem_key.h"
#include "lockd/shell/tls/session_tickets.h"
#include "lockd/shell/tls/tls_defaults.h"

namespace lockd {

namespace {

constexpr std::size_t kReadBytes = std::size_t{16} * 1024;  // The longest record.
constexpr std::size_t kKeptSendBytes = std::size_t{256} * 1024;

// Only those that encrypt and authenticate in one, with a key that is forgotten afterwards.
constexpr int kCiphers[] = {MBEDTLS_TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
                            MBEDTLS_TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
                            MBEDTLS_TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, 0};

std::string text_of_code(int code) {
  std::array<char, 160> text{};
  mbedtls_strerror(code, text.data(), text.size());
  return text.data();
}

std::string der_of(const mbedtls_x509_crt& certificate) {
  return {reinterpret_cast<const char*>(certificate.raw.p), certificate.raw.len};
}

// The result is empty if mbedTLS cannot save the session.
base::Buffer save_session(const mbedtls_ssl_session& session) {
  std::size_t size = 0;
  mbedtls_ssl_session_save(&session, nullptr, 0, &size);
  base::Buffer saved(size);
  auto* into = reinterpret_cast<unsigned char*>(saved.data());
  if (mbedtls_ssl_session_save(&session, into, saved.size(), &size) != 0) return {};
  return saved;
}

// This fails for the sessions of other versions of mbedTLS. A full handshake follows then.
int load_session(mbedtls_ssl_session& session, base::Bytes saved) {
  return mbedtls_ssl_session_load(&session, reinterpret_cast<const unsigned char*>(saved.data()),
                                  saved.size());
}

}  // namespace

// ---- What a process shows ----

struct TlsIdentity::Parts {
  Parts() {
    mbedtls_x509_crt_init(&certificate);
    mbedtls_x509_crt_init(&authority);
    mbedtls_pk_init(&key);
    mbedtls_ssl_config_init(&config);
  }
  ~Parts() {
    mbedtls_ssl_config_free(&config);
    mbedtls_pk_free(&key);
    mbedtls_x509_crt_free(&authority);
    mbedtls_x509_crt_free(&certificate);
  }
  Parts(const Parts&) = delete;
  Parts& operator=(const Parts&) = delete;

  // A ticket of length 0 tells the agent that there is none.
  static int write_ticket(void* parts, const mbedtls_ssl_session* session, unsigned char* begin,
                          const unsigned char* end, std::size_t* size, std::uint32_t* lifetime) {
    base::Buffer saved = save_session(*session);
    const base::Buffer ticket = static_cast<Parts*>(parts)->tickets->seal(saved);
    base::wipe(saved);
    *size = saved.empty() || std::ssize(ticket) > end - begin ? 0 : ticket.size();
    *lifetime = 0;  // It ends with the certificate in it.
    std::copy_n(ticket.begin(), *size, reinterpret_cast<std::byte*>(begin));
    return 0;
  }

  static int read_ticket(void* parts, mbedtls_ssl_session* session, unsigned char* ticket,
                         std::size_t size) {
    auto& self = *static_cast<Parts*>(parts);
    auto saved = self.tickets->open({reinterpret_cast<const std::byte*>(ticket), size});
    if (!saved) return MBEDTLS_ERR_SSL_INVALID_MAC;
    const int code = load_session(*session, *saved);
    base::wipe(*saved);
    if (code == 0) ++self.tickets_accepted;
    return code;
  }

  std::optional<SessionTickets> tickets;
  std::uint64_t tickets_accepted = 0;  // Only the thread of the handshakes uses this.
  mbedtls_x509_crt certificate{};
  mbedtls_x509_crt authority{};
  mbedtls_pk_context key{};
  mbedtls_ssl_config config{};
};

TlsIdentity::TlsIdentity(Role end) : parts_(std::make_unique<Parts>()), end_(end) {}
TlsIdentity::~TlsIdentity() = default;

base::Result<std::shared_ptr<const TlsIdentity>, std::string> TlsIdentity::create(
    const Identity& identity, Role end, std::string_view ticket_secret) {
  if (start_mbedtls() != 0) return base::error(std::string("cannot initialise mbedTLS"));
  std::shared_ptr<TlsIdentity> made(new TlsIdentity(end));
  Parts& parts = *made->parts_;
  const auto wrong = [](const char* part, int code) {
    return base::error(std::string(part) + " cannot be read: " + text_of_code(code));
  };
  if (const int code = mbedtls_x509_crt_parse(&parts.certificate, as_pem(identity.certificate),
                                              identity.certificate.size() + 1);
      code != 0)
    return wrong("the certificate", code);
  if (const int code = parse_key(parts.key, identity.key); code != 0) return wrong("the key", code);
  if (const int code = mbedtls_x509_crt_parse(&parts.authority, as_pem(identity.authority),
                                              identity.authority.size() + 1);
      code != 0)
    return wrong("the certificate of the authority", code);
  if (!is_pair(parts.certificate, parts.key))
    return base::error(std::string("the key does not belong to the certificate"));
  auto subject = subject_of(identity.certificate);
  if (!subject) return base::error(subject.error());
  made->subject_ = std::move(*subject);

  mbedtls_ssl_config& config = parts.config;
  if (const int code = use_tls_defaults(config, end == Role::node, kCiphers); code != 0)
    return base::error(text_of_code(code));
  mbedtls_ssl_conf_authmode(&config, MBEDTLS_SSL_VERIFY_REQUIRED);
  mbedtls_ssl_conf_ca_chain(&config, &parts.authority, nullptr);
  if (const int code = mbedtls_ssl_conf_own_cert(&config, &parts.certificate, &parts.key);
      code != 0)
    return base::error(text_of_code(code));
#if defined(MBEDTLS_SSL_SESSION_TICKETS) && defined(MBEDTLS_SSL_KEEP_PEER_CERTIFICATE)
  if (!ticket_secret.empty()) {
    parts.tickets.emplace(ticket_secret);
    mbedtls_ssl_conf_session_tickets_cb(&config, Parts::write_ticket, Parts::read_ticket, &parts);
  }
#endif
  return std::shared_ptr<const TlsIdentity>(std::move(made));
}

// ---- One connection ----

struct Tls::Session {
  Session() { mbedtls_ssl_init(&ssl); }
  ~Session() {
    const auto lock = evs::net::lock_psa();
    mbedtls_ssl_free(&ssl);
  }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  static int send(void* session, const unsigned char* bytes, std::size_t size) {
    auto& out = static_cast<Session*>(session)->out;
    const auto* from = reinterpret_cast<const std::byte*>(bytes);
    out.insert(out.end(), from, from + size);
    return static_cast<int>(size);
  }

  static int receive(void* session, unsigned char* bytes, std::size_t size) {
    auto& self = *static_cast<Session*>(session);
    const std::size_t some = std::min(size, self.in.size() - self.taken);
    if (some == 0) return MBEDTLS_ERR_SSL_WANT_READ;
    std::copy_n(self.in.begin() + static_cast<std::ptrdiff_t>(self.taken), some,
                reinterpret_cast<std::byte*>(bytes));
    self.taken += some;
    return static_cast<int>(some);
  }

  // Of each certificate that the other end shows, up to its own, which is the one of depth 0.
  static int judge(void* session, mbedtls_x509_crt* certificate, int depth, std::uint32_t* flags) {
    auto& self = *static_cast<Session*>(session);
    if (depth == 0 && !self.accept(*certificate)) *flags |= MBEDTLS_X509_BADCERT_OTHER;
    return 0;
  }

  bool accept(const mbedtls_x509_crt& shown) {
    certificate = der_of(shown);
    auto subject = subject_of(certificate);
    if (!subject) {
      why = subject.error();
    } else if (subject->role == own) {
      why = own == Role::node ? "the peer presented the certificate of a node, not of an agent"
                              : "the peer presented the certificate of an agent, not of a node";
    }
    if (why.empty()) accepted = std::move(*subject);
    return why.empty();
  }

  void offer(const TlsResumption& resumption) {
    mbedtls_ssl_session session;
    mbedtls_ssl_session_init(&session);
    if (load_session(session, resumption.session) == 0 &&
        mbedtls_ssl_set_session(&ssl, &session) == 0)
      offered = resumption.certificate;
    mbedtls_ssl_session_free(&session);
  }

  mbedtls_ssl_context ssl{};
  Role own = Role::agent;
  std::optional<Subject> accepted;
  std::string certificate;  // Of the other end.
  std::string offered;  // An agent offers to resume a session of the node with this certificate.
  bool resumed = false;
  int hello_steps = 0;
  std::string why;  // The other end is not to be let in, beside what mbedTLS finds.
  base::Buffer in;
  std::size_t taken = 0;  // Of `in`.
  base::Buffer out;
  std::size_t sent = 0;  // Of `out`.
  std::array<std::byte, kReadBytes> plain{};
};

Tls::Tls(std::shared_ptr<const TlsIdentity> identity, const TlsResumption& resumption)
    : identity_(std::move(identity)), session_(std::make_unique<Session>()) {
  const auto lock = evs::net::lock_psa();
  session_->own = identity_->end();
  mbedtls_ssl_context& ssl = session_->ssl;
  if (const int code = mbedtls_ssl_setup(&ssl, &identity_->parts_->config); code != 0) {
    fail(code);
    return;
  }
  // Who is at the other end stands in its certificate: nodes have no host names there.
  mbedtls_ssl_set_hostname(&ssl, nullptr);
  mbedtls_ssl_set_verify(&ssl, Session::judge, session_.get());
  mbedtls_ssl_set_bio(&ssl, session_.get(), Session::send, Session::receive, nullptr);
  if (end() == Role::node) return;
  // Only a full handshake tells the agent why an expired certificate is refused.
  if (!resumption.session.empty() && identity_->subject().expires > std::time(nullptr))
    session_->offer(resumption);
  handshake();
}

Tls::~Tls() = default;

void Tls::receive(base::Bytes bytes) {
  base::Buffer& in = session_->in;
  in.erase(in.begin(), in.begin() + static_cast<std::ptrdiff_t>(session_->taken));
  session_->taken = 0;
  in.insert(in.end(), bytes.begin(), bytes.end());
}

int Tls::call(int step(mbedtls_ssl_context*)) {
  const auto lock = evs::net::lock_psa();
  const std::uint64_t& tickets_accepted = identity_->parts_->tickets_accepted;
  const std::uint64_t before = tickets_accepted;
  const int code = step(&session_->ssl);
  if (tickets_accepted != before) session_->resumed = true;
  return code;
}

// The first step of mbedTLS does nothing, and the second one reads the ClientHello.
bool Tls::read_hello() {
  for (; session_->hello_steps < 2 && !failure_; ++session_->hello_steps) {
    const int code = call(mbedtls_ssl_handshake_step);
    if (code == MBEDTLS_ERR_SSL_WANT_READ) return false;
    if (code != 0) fail(code);
  }
  return !failure_;
}

bool Tls::is_resumed() const {
  return session_->resumed;
}

const std::string& Tls::peer_certificate() const {
  return session_->certificate;
}

TlsResumption Tls::resumption() const {
  CHECK(peer_.has_value());
  mbedtls_ssl_session session;
  mbedtls_ssl_session_init(&session);
  TlsResumption kept{{}, session_->certificate};
  if (mbedtls_ssl_get_session(&session_->ssl, &session) == 0) kept.session = save_session(session);
  mbedtls_ssl_session_free(&session);
  return kept;
}

// mbedTLS verified the certificate when the session began, and does not look at it again.
void Tls::accept_resumed() {
  const auto lock = evs::net::lock_psa();
  const mbedtls_x509_crt* certificate = mbedtls_ssl_get_peer_cert(&session_->ssl);
  if (certificate == nullptr) return;
  if (der_of(*certificate) == session_->offered) session_->resumed = true;
  if (!session_->resumed) return;
  if (!session_->accept(*certificate)) {
    failure_ = session_->why;
  } else if (session_->accepted->expires < std::time(nullptr)) {
    failure_ = "the peer's certificate was rejected: The certificate validity has expired";
  }
}

bool Tls::handshake() {
  if (peer_ || failure_) return peer_.has_value() && !failure_;
  const int code = call(mbedtls_ssl_handshake);
  if (code == MBEDTLS_ERR_SSL_WANT_READ) return false;
  if (code != 0) {
    fail(code);
    return false;
  }
  if (!session_->accepted) accept_resumed();
  if (failure_) return false;
  // Some versions of mbedTLS, such as 3.6.0, can complete a handshake without calling judge().
  if (!session_->accepted) {
    failure_ = "mbedTLS skipped the check of the peer's role; install a newer mbedTLS";
    return false;
  }
  peer_ = session_->accepted;
  return true;
}

base::Bytes Tls::read() {
  if (!handshake()) return {};
  const auto lock = evs::net::lock_psa();
  auto* into = reinterpret_cast<unsigned char*>(session_->plain.data());
  const int size = mbedtls_ssl_read(&session_->ssl, into, session_->plain.size());
  if (size > 0) return base::Bytes(session_->plain).first(static_cast<std::size_t>(size));
  if (size != MBEDTLS_ERR_SSL_WANT_READ) fail(size);
  return {};
}

void Tls::write(base::Bytes bytes) {
  CHECK(peer_.has_value());
  const auto lock = evs::net::lock_psa();
  while (!bytes.empty() && !failure_) {
    const int size = mbedtls_ssl_write(
        &session_->ssl, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
    if (size < 0) return fail(size);
    bytes = bytes.subspan(static_cast<std::size_t>(size));
  }
}

base::Bytes Tls::unsent() const {
  return base::Bytes(session_->out).subspan(session_->sent);
}

void Tls::sent(std::size_t bytes) {
  base::Buffer& out = session_->out;
  session_->sent += bytes;
  CHECK(session_->sent <= out.size());
  if (session_->sent < out.size()) return;
  if (out.capacity() > kKeptSendBytes) base::Buffer().swap(out);
  out.clear();
  session_->sent = 0;
}

void Tls::fail(int code) {
  if (failure_) return;
  const std::uint32_t flags = mbedtls_ssl_get_verify_result(&session_->ssl);
  if (!session_->why.empty()) {
    failure_ = session_->why;
  } else if (code == MBEDTLS_ERR_X509_CERT_VERIFY_FAILED && flags != 0) {
    std::array<char, 256> text{};
    mbedtls_x509_crt_verify_info(text.data(), text.size(), "", flags);
    failure_ = "the peer's certificate was rejected: " + std::string(text.data());
    while (!failure_->empty() && failure_->back() == '\n') failure_->pop_back();
    std::ranges::replace(*failure_, '\n', ' ');
  } else if (code == MBEDTLS_ERR_SSL_FATAL_ALERT_MESSAGE) {
    failure_ = "the peer rejected this machine's certificate";
  } else if (code == MBEDTLS_ERR_SSL_PEER_CLOSE_NOTIFY || code == 0) {
    failure_ = "the peer closed the TLS session";
  } else {
    failure_ = text_of_code(code);
  }
}

}  // namespace lockd
