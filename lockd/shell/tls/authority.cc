#include "lockd/shell/tls/authority.h"

#include <arpa/inet.h>
#include <mbedtls/base64.h>
#include <mbedtls/error.h>
#include <mbedtls/md.h>
#include <mbedtls/oid.h>
#include <mbedtls/pk.h>
#include <mbedtls/platform_util.h>
#include <mbedtls/version.h>
#include <mbedtls/x509_crt.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/agents.h"
#include "base/check.h"
#include "lockd/shell/tls/pem_key.h"

namespace lockd {
namespace {

using std::chrono::days;
using std::chrono::seconds;
using std::chrono::sys_seconds;

constexpr std::size_t kSerialBytes = 16;
constexpr std::size_t kPemBytesMax = 8192;  // Of what this file writes: a key, or a certificate.
constexpr days kAuthorityLife{20 * 365 + 5};
constexpr const char* kAuthorityUnit = "authority";
constexpr const char* kBeginCertificate = "-----BEGIN CERTIFICATE-----";

using Problem = std::unexpected<std::string>;

Problem problem(std::string text) {
  return base::error(std::move(text));
}

// `code` is what mbedTLS has answered.
Problem problem(const std::string& text, int code) {
  std::array<char, 128> reason{};
  mbedtls_strerror(code, reason.data(), reason.size());
  return problem(text + " (" + reason.data() + ")");
}

// One of mbedTLS's structures. Its end wipes what it knows of a key.
template <typename T, void (*start)(T*), void (*end)(T*)>
class Owned {
 public:
  Owned() { start(&it_); }
  ~Owned() { end(&it_); }
  Owned(const Owned&) = delete;
  Owned& operator=(const Owned&) = delete;

  T* get() { return &it_; }
  T* operator->() { return &it_; }

 private:
  T it_;
};
using Key = Owned<mbedtls_pk_context, mbedtls_pk_init, mbedtls_pk_free>;
using Certificate = Owned<mbedtls_x509_crt, mbedtls_x509_crt_init, mbedtls_x509_crt_free>;
using Draft = Owned<mbedtls_x509write_cert, mbedtls_x509write_crt_init, mbedtls_x509write_crt_free>;

// Text of PEM on its way out of mbedTLS.
class PemBuffer {
 public:
  PemBuffer() = default;
  ~PemBuffer() { mbedtls_platform_zeroize(bytes_.data(), bytes_.size()); }
  PemBuffer(const PemBuffer&) = delete;
  PemBuffer& operator=(const PemBuffer&) = delete;

  unsigned char* data() { return bytes_.data(); }
  std::size_t size() const { return bytes_.size(); }
  std::string text() const { return reinterpret_cast<const char*>(bytes_.data()); }

 private:
  std::array<unsigned char, kPemBytesMax> bytes_{};
};

// ---- Names ----

// Also of what stands in a certificate. No such byte has a meaning in a distinguished name.
bool is_plain(std::string_view name) {
  return base::is_agent_name(name);
}

constexpr const char* kPlainNames =
    "must consist of 1 to 64 ASCII letters, digits, '.', '-' and '_'";

const char* unit_of(Role role) {
  return role == Role::node ? "node" : "agent";
}

// As mbedTLS reads it.
std::string distinguished(const std::string& unit, const std::string& name) {
  return "OU=" + unit + ",CN=" + name;
}

std::string_view view(const mbedtls_asn1_buf& bytes) {
  return {reinterpret_cast<const char*>(bytes.p), bytes.len};
}

struct Parts {
  std::string unit;
  std::string name;
};

// None: it is not of this file's making.
std::optional<Parts> parts_of(const mbedtls_x509_name& subject) {
  Parts parts;
  for (const mbedtls_x509_name* part = &subject; part != nullptr; part = part->next) {
    const bool unit = MBEDTLS_OID_CMP(MBEDTLS_OID_AT_ORG_UNIT, &part->oid) == 0;
    const bool name = MBEDTLS_OID_CMP(MBEDTLS_OID_AT_CN, &part->oid) == 0;
    std::string& text = unit ? parts.unit : parts.name;
    if ((!unit && !name) || !text.empty() || !is_plain(view(part->val))) return std::nullopt;
    text = view(part->val);
  }
  if (parts.unit.empty() || parts.name.empty()) return std::nullopt;
  return parts;
}

// ---- Times ----

sys_seconds time_of(const mbedtls_x509_time& time) {
  const std::chrono::year_month_day day(std::chrono::year(time.year),
                                        std::chrono::month(static_cast<unsigned>(time.mon)),
                                        std::chrono::day(static_cast<unsigned>(time.day)));
  return std::chrono::sys_days(day) + std::chrono::hours(time.hour) +
         std::chrono::minutes(time.min) + seconds(time.sec);
}

// As mbedTLS wants it for a certificate: YYYYMMDDhhmmss.
std::string stamp_of(sys_seconds time) {
  const auto midnight = std::chrono::floor<days>(time);
  const std::chrono::year_month_day day(midnight);
  const std::chrono::hh_mm_ss clock(time - midnight);
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%04d%02u%02u%02d%02d%02d", static_cast<int>(day.year()),
                static_cast<unsigned>(day.month()), static_cast<unsigned>(day.day()),
                static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
                static_cast<int>(clock.seconds().count()));
  return text.data();
}

// ---- Keys and certificates ----

struct Terms {
  std::string subject;
  std::string issuer;
  sys_seconds from;
  sys_seconds until;
  bool authority = false;
  std::string_view serial{};                       // If this is empty, a new one is drawn.
  std::span<const base::HostName> server_names{};  // These make it a server's certificate.
};

int set_serial(Draft& draft, std::string_view given) {
  std::vector<unsigned char> bytes(given.begin(), given.end());
  if (bytes.empty()) {
    bytes.resize(kSerialBytes);
    if (const int failed = draw_bytes(nullptr, bytes.data(), bytes.size()); failed != 0)
      return failed;
    bytes[0] =
        static_cast<unsigned char>((bytes[0] & 0x3FU) | 0x40U);  // Positive, and always long.
  }
#if MBEDTLS_VERSION_NUMBER >= 0x03040000
  return mbedtls_x509write_crt_set_serial_raw(draft.get(), bytes.data(), bytes.size());
#else
  Owned<mbedtls_mpi, mbedtls_mpi_init, mbedtls_mpi_free> serial;
  const int failed = mbedtls_mpi_read_binary(serial.get(), bytes.data(), bytes.size());
  return failed != 0 ? failed : mbedtls_x509write_crt_set_serial(draft.get(), serial.get());
#endif
}

// Returns a value in DER. Version 2 of mbedTLS cannot write the extensions for servers itself.
std::string tagged(unsigned char tag, const std::string& content) {
  std::string head(1, static_cast<char>(tag));
  const std::size_t size = content.size();
  if (size >= 0x80) head += static_cast<char>(size < 0x100 ? 0x81 : 0x82);
  if (size >= 0x100) head += static_cast<char>(size >> 8U);
  return head + static_cast<char>(size) + content;
}

int limit_to_server(mbedtls_x509write_cert* draft, std::span<const base::HostName> names) {
  constexpr unsigned char kOid = 0x06;
  constexpr unsigned char kSequence = 0x30;
  constexpr unsigned char kDnsName = 0x82;
  constexpr unsigned char kIpAddress = 0x87;
  std::string list;
  for (const base::HostName& name : names) {
    std::array<char, 16> address{};
    const bool is_ipv6 = name.text.find(':') != std::string::npos;
    list += inet_pton(is_ipv6 ? AF_INET6 : AF_INET, name.text.c_str(), address.data()) == 1
                ? tagged(kIpAddress, {address.data(), is_ipv6 ? 16U : 4U})
                : tagged(kDnsName, name.text);
  }
  const auto set = [draft](std::string_view oid, const std::string& content) {
    const std::string value = tagged(kSequence, content);
    return mbedtls_x509write_crt_set_extension(draft, oid.data(), oid.size(), 0, as_pem(value),
                                               value.size());
  };
  const int failed = set(MBEDTLS_OID_SUBJECT_ALT_NAME, list);
  return failed != 0 ? failed
                     : set(MBEDTLS_OID_EXTENDED_KEY_USAGE, tagged(kOid, MBEDTLS_OID_SERVER_AUTH));
}

// Into `out`; 0, or mbedTLS's error.
int sign(const Terms& terms, mbedtls_pk_context& subject, Key& issuer, PemBuffer& out) {
  Draft draft;
  mbedtls_x509write_crt_set_version(draft.get(), MBEDTLS_X509_CRT_VERSION_3);
  mbedtls_x509write_crt_set_md_alg(draft.get(), MBEDTLS_MD_SHA256);
  mbedtls_x509write_crt_set_subject_key(draft.get(), &subject);
  mbedtls_x509write_crt_set_issuer_key(draft.get(), issuer.get());
  const unsigned usage = terms.authority ? MBEDTLS_X509_KU_KEY_CERT_SIGN | MBEDTLS_X509_KU_CRL_SIGN
                                         : MBEDTLS_X509_KU_DIGITAL_SIGNATURE;
  int failed = set_serial(draft, terms.serial);
  const auto step = [&failed](auto function, auto... arguments) {
    if (failed == 0) failed = function(arguments...);
  };
  step(mbedtls_x509write_crt_set_subject_name, draft.get(), terms.subject.c_str());
  step(mbedtls_x509write_crt_set_issuer_name, draft.get(), terms.issuer.c_str());
  step(mbedtls_x509write_crt_set_validity, draft.get(), stamp_of(terms.from).c_str(),
       stamp_of(terms.until).c_str());
  step(mbedtls_x509write_crt_set_basic_constraints, draft.get(), terms.authority ? 1 : 0, 0);
  step(mbedtls_x509write_crt_set_subject_key_identifier, draft.get());
  step(mbedtls_x509write_crt_set_authority_key_identifier, draft.get());
  step(mbedtls_x509write_crt_set_key_usage, draft.get(), usage);
  if (!terms.server_names.empty()) step(limit_to_server, draft.get(), terms.server_names);
  step(write_certificate, draft.get(), out.data(), out.size());
  return failed;
}

const unsigned char* bytes_of(const std::string& text) {
  return reinterpret_cast<const unsigned char*>(text.c_str());
}

// The first of a text in PEM, or the one in DER. The error says what is wrong.
base::Result<void, std::string> read_certificate(const std::string& text, Certificate& into) {
  if (const int failed = start_mbedtls(); failed != 0)
    return problem("cannot initialise mbedTLS", failed);
  const bool pem = text.find(kBeginCertificate) != std::string::npos;
  const int failed = pem ? mbedtls_x509_crt_parse(into.get(), bytes_of(text), text.size() + 1)
                         : mbedtls_x509_crt_parse_der(into.get(), bytes_of(text), text.size());
  if (failed > 0) return problem("one of the certificates cannot be read");
  if (failed != 0) return problem("no readable certificate was found", failed);
  return {};
}

// What an authority signs with.
struct Signer {
  Certificate certificate;
  Key key;
  std::string name;  // The cluster's.
};

base::Result<void, std::string> read_signer(const std::string& pem, Signer& into) {
  if (auto read = read_certificate(pem, into.certificate); !read) return read;
  const int failed = parse_key(*into.key.get(), pem);
  if (failed != 0) return problem("no readable key was found", failed);
  const auto parts = parts_of(into.certificate->subject);
  if (!is_authority(*into.certificate.get()) || !parts || parts->unit != kAuthorityUnit)
    return problem("the certificate does not belong to a cluster's certificate authority");
  if (!is_pair(*into.certificate.get(), *into.key.get()))
    return problem("the key does not belong to the certificate");
  into.name = parts->name;
  return {};
}

// The certificate alone, without the key that may stand beside it.
std::string certificate_in(const std::string& pem) {
  constexpr std::string_view kEnd = "-----END CERTIFICATE-----";
  const std::size_t begin = pem.find(kBeginCertificate);
  const std::size_t end = pem.find(kEnd, begin);
  return pem.substr(begin, end + kEnd.size() - begin) + "\n";
}

base::Result<std::string, std::string> new_certificate(Signer& signer, Role role,
                                                       const std::string& name,
                                                       const std::string& public_key,
                                                       sys_seconds from, sys_seconds until) {
  if (!is_plain(name)) return problem(std::string("the name ") + kPlainNames);
  Key key;
  PemBuffer certificate;
  int failed = mbedtls_pk_parse_public_key(key.get(), as_pem(public_key), public_key.size() + 1);
  if (failed == 0) {
    failed = sign({distinguished(unit_of(role), name), distinguished(kAuthorityUnit, signer.name),
                   from, until},
                  *key.get(), signer.key, certificate);
  }
  if (failed != 0) return problem("cannot create a certificate", failed);
  return certificate.text();
}

// Generates a key, and lets `certify` sign its public part.
template <typename Certify>
base::Result<Identity, std::string> new_identity(const std::string& pem, const Certify& certify) {
  const auto keys = generate_key_pair();
  if (!keys) return base::error(keys.error());
  const auto certificate = certify(keys->public_key);
  if (!certificate) return base::error(certificate.error());
  return Identity{*certificate, keys->private_key, certificate_in(pem)};
}

}  // namespace

base::Result<KeyPair, std::string> generate_key_pair() {
  Key key;
  PemBuffer secret;
  PemBuffer open;
  int failed = start_mbedtls();
  if (failed == 0) failed = generate_key(*key.get());
  if (failed == 0) failed = mbedtls_pk_write_key_pem(key.get(), secret.data(), secret.size());
  if (failed == 0) failed = mbedtls_pk_write_pubkey_pem(key.get(), open.data(), open.size());
  if (failed != 0) return problem("cannot generate a key", failed);
  return KeyPair{secret.text(), open.text()};
}

base::Result<Subject, std::string> subject_of(const std::string& certificate) {
  Certificate read;
  if (const auto done = read_certificate(certificate, read); !done)
    return base::error(done.error());
  const auto parts = parts_of(read->subject);
  const bool node = parts && parts->unit == unit_of(Role::node);
  if (!node && (!parts || parts->unit != unit_of(Role::agent)))
    return problem("the certificate belongs to neither a node nor an agent");
  std::string serial;
  for (const char byte : view(read->serial)) {
    constexpr std::string_view kDigits = "0123456789ABCDEF";
    serial += kDigits[static_cast<unsigned char>(byte) >> 4U];
    serial += kDigits[static_cast<unsigned char>(byte) & 15U];
  }
  return Subject{node ? Role::node : Role::agent, parts->name, serial,
                 time_of(read->valid_to).time_since_epoch().count(),
                 time_of(read->valid_from).time_since_epoch().count()};
}

base::Result<Authority, std::string> Authority::create(const std::string& cluster) {
  if (!is_plain(cluster)) return problem(std::string("the name of a cluster ") + kPlainNames);
  Key key;
  PemBuffer key_text;
  PemBuffer certificate;
  const auto now = std::chrono::floor<seconds>(std::chrono::system_clock::now());
  const std::string name = distinguished(kAuthorityUnit, cluster);
  int failed = start_mbedtls();
  if (failed == 0) failed = generate_key(*key.get());
  if (failed == 0) failed = mbedtls_pk_write_key_pem(key.get(), key_text.data(), key_text.size());
  if (failed == 0) {
    failed =
        sign({name, name, now - days(1), now + kAuthorityLife, true}, *key.get(), key, certificate);
  }
  if (failed != 0) return problem("cannot create a certificate", failed);
  Authority made;
  made.pem_ = key_text.text() + certificate.text();
  return made;
}

base::Result<Authority, std::string> Authority::read(const std::string& pem) {
  Signer signer;
  if (const auto done = read_signer(pem, signer); !done) return base::error(done.error());
  Authority there;
  there.pem_ = pem;
  return there;
}

base::Result<Identity, std::string> Authority::issue(Role role, const std::string& name,
                                                     std::int64_t now, unsigned days) const {
  return new_identity(pem_, [&](const std::string& public_key) {
    return certify(role, name, public_key, now, days);
  });
}

std::string Authority::certificate() const {
  return certificate_in(pem_);
}

base::Result<std::string, std::string> Authority::certify(Role role, const std::string& name,
                                                          const std::string& public_key,
                                                          std::int64_t now, unsigned days) const {
  Signer signer;
  if (const auto done = read_signer(pem_, signer); !done) return base::error(done.error());
  const sys_seconds today{seconds(now)};
  const sys_seconds end = time_of(signer.certificate->valid_to);
  if (today >= end)
    return problem("the certificate of the authority itself has expired; create a new authority");
  const sys_seconds until = std::min(end, today + std::chrono::days(days));
  return new_certificate(signer, role, name, public_key, today - std::chrono::days(1), until);
}

base::Result<Identity, std::string> Authority::issue_for_node(const std::string& name) const {
  Signer signer;
  if (const auto done = read_signer(pem_, signer); !done) return base::error(done.error());
  return new_identity(pem_, [&](const std::string& public_key) {
    return new_certificate(signer, Role::node, name, public_key,
                           time_of(signer.certificate->valid_from),
                           time_of(signer.certificate->valid_to));
  });
}

base::Result<std::string, std::string> Authority::renew(const std::string& certificate,
                                                        std::int64_t now) const {
  Signer signer;
  if (const auto done = read_signer(pem_, signer); !done) return base::error(done.error());
  Certificate old;
  if (const auto done = read_certificate(certificate, old); !done) return base::error(done.error());
  const auto parts = parts_of(old->subject);
  if (!parts || parts->unit != unit_of(Role::agent))
    return problem("the certificate does not belong to an agent");
  const sys_seconds today{seconds(now)};
  if (today > time_of(old->valid_to)) return problem("the certificate has already expired");
  const seconds validity = time_of(old->valid_to) - time_of(old->valid_from);
  const sys_seconds from = today - std::min<seconds>(days(1), validity / 2);
  const sys_seconds until = std::min(from + validity, time_of(signer.certificate->valid_to));
  const Terms terms{distinguished(parts->unit, parts->name),
                    distinguished(kAuthorityUnit, signer.name),
                    from,
                    until,
                    false,
                    view(old->serial)};
  PemBuffer renewed;
  if (const int failed = sign(terms, old->pk, signer.key, renewed); failed != 0)
    return problem("cannot create a certificate", failed);
  return renewed.text();
}

// The name is random, so that clients can tell two authorities apart.
base::Result<base::ApiAuthority, std::string> create_api_authority() {
  base::CallerToken random;
  if (const int failed =
          draw_bytes(nullptr, reinterpret_cast<unsigned char*>(random.hash.data()), 4);
      failed != 0)
    return problem("cannot get random numbers", failed);
  const auto authority = Authority::create("lock-api-" + random.id());
  if (!authority) return base::error(authority.error());
  Signer signer;
  if (const auto done = read_signer(authority->pem(), signer); !done)
    return base::error(done.error());
  PemBuffer key;
  const int size = mbedtls_pk_write_key_der(signer.key.get(), key.data(), key.size());
  if (size < 0) return problem("cannot write a key", size);
  const unsigned char* const end = key.data() + key.size();
  return base::ApiAuthority{std::string(view(signer.certificate->raw)), {end - size, end}};
}

base::Result<std::string, std::string> certify_server(const base::ApiAuthority& authority,
                                                      const std::vector<base::HostName>& names,
                                                      const std::string& public_key,
                                                      std::int64_t now) {
  if (names.empty())
    return problem("this node has no host name; set one with \"lockctl callers enable --name\"");
  Signer signer;
  const std::string pem =
      to_pem("EC PRIVATE KEY", authority.key) + to_pem("CERTIFICATE", authority.certificate);
  if (const auto done = read_signer(pem, signer); !done) return base::error(done.error());
  const sys_seconds today{seconds(now)};
  Terms terms{distinguished("server", "lockd-web"), distinguished(kAuthorityUnit, signer.name),
              today - days(1), today + days(30)};
  terms.server_names = names;
  Key key;
  PemBuffer certificate;
  int failed = mbedtls_pk_parse_public_key(key.get(), as_pem(public_key), public_key.size() + 1);
  if (failed == 0) failed = sign(terms, *key.get(), signer.key, certificate);
  if (failed != 0) return problem("cannot create a certificate", failed);
  return certificate.text();
}

base::TokenHash hash_of_token(const std::string& token) {
  std::array<unsigned char, 32> digest{};
  CHECK(mbedtls_md(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256),
                   reinterpret_cast<const unsigned char*>(token.data()), token.size(),
                   digest.data()) == 0);
  base::TokenHash hash{};
  std::copy_n(std::as_bytes(std::span(digest)).begin(), hash.size(), hash.begin());
  return hash;
}

std::string to_base64(const std::string& bytes) {
  std::string text(bytes.size() * 2 + 5, '\0');
  std::size_t size = 0;
  mbedtls_base64_encode(reinterpret_cast<unsigned char*>(text.data()), text.size(), &size,
                        bytes_of(bytes), bytes.size());
  return text.substr(0, size);
}

std::string to_pem(const std::string& label, const std::string& der) {
  constexpr std::size_t kBytesPerLine = 48;
  std::string text = "-----BEGIN " + label + "-----\n";
  for (std::size_t at = 0; at < der.size(); at += kBytesPerLine)
    text += to_base64(der.substr(at, kBytesPerLine)) + "\n";
  return text + "-----END " + label + "-----\n";
}

}  // namespace lockd
