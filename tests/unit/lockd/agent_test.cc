#include <doctest/doctest.h>
#include <mbedtls/version.h>
#include <mbedtls/x509_crt.h>

#include <chrono>
#include <set>
#include <string>

#include "lockd/shell/tls/authority.h"
#include "lockd/shell/tls/pem_key.h"
#include "tests/unit/has.h"

namespace lockd {
namespace {

constexpr std::int64_t kDay = std::int64_t{24} * 60 * 60;
constexpr std::int64_t kYear = 365 * kDay;

std::int64_t now() {
  const auto since = std::chrono::system_clock::now().time_since_epoch();
  return std::chrono::duration_cast<std::chrono::seconds>(since).count();
}

Authority new_authority(const std::string& cluster = "demo") {
  const auto made = Authority::create(cluster);
  REQUIRE_MESSAGE(made, made.error());
  return *made;
}

Identity issue(const Authority& authority, Role role = Role::agent, const std::string& name = "db7",
               std::int64_t at = now(), unsigned days = 30) {
  const auto issued = authority.issue(role, name, at, days);
  REQUIRE_MESSAGE(issued, issued.error());
  return *issued;
}

class Parsed {
 public:
  explicit Parsed(const std::string& pem) {
    REQUIRE(start_mbedtls() == 0);
    mbedtls_x509_crt_init(&it_);
    const auto* bytes = reinterpret_cast<const unsigned char*>(pem.c_str());
    REQUIRE(mbedtls_x509_crt_parse(&it_, bytes, pem.size() + 1) == 0);
  }
  ~Parsed() { mbedtls_x509_crt_free(&it_); }
  Parsed(const Parsed&) = delete;
  Parsed& operator=(const Parsed&) = delete;

  mbedtls_x509_crt* get() { return &it_; }
  mbedtls_x509_crt* operator->() { return &it_; }

 private:
  mbedtls_x509_crt it_;
};

// What mbedTLS has against the certificate; 0: nothing.
std::uint32_t judge(const std::string& certificate, const std::string& authority) {
  Parsed own(certificate);
  Parsed trusted(authority);
  std::uint32_t flags = 0;
  mbedtls_x509_crt_verify(own.get(), trusted.get(), nullptr, nullptr, &flags, nullptr, nullptr);
  return flags;
}

std::string read_error(const std::string& pem) {
  const auto read = Authority::read(pem);
  return read ? "" : read.error();
}

TEST_CASE("each end of a link trusts what the authority has signed for the other") {
  const Authority authority = new_authority();
  const Identity agent = issue(authority, Role::agent, "db-7.example_1");
  const Identity node = issue(authority, Role::node, "3");
  CHECK(agent.authority == node.authority);
  CHECK(judge(agent.certificate, node.authority) == 0);
  CHECK(judge(node.certificate, agent.authority) == 0);
  CHECK(agent.key != node.key);

  const auto subject = subject_of(agent.certificate);
  REQUIRE_MESSAGE(subject, subject.error());
  CHECK(subject->role == Role::agent);
  CHECK(subject->name == "db-7.example_1");
  CHECK(subject_of(node.certificate)->role == Role::node);
  CHECK(subject_of(node.certificate)->name == "3");
}

// "lockctl setup agent db7" made these two with mbedTLS 2.28.
constexpr const char* kSampleAgent = R"(
-----BEGIN CERTIFICATE-----
MIIBpDCCAUigAwIBAgIQayzMs91CWpWIB45HYORjDjAMBggqhkjOPQQDAgUAMCcx
EjAQBgNVBAsMCWF1dGhvcml0eTERMA8GA1UEAwwIcmluZ2xvY2swHhcNMjYxMjI1
MTkxNTA4WhcNMjgxMjI1MTkxNTA4WjAeMQ4wDAYDVQQLDAVhZ2VudDEMMAoGA1UE
AwwDZGI3MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEvpR7hmwA1P/yWD+SYHt/
o96jreQ+WRebXytINCAXIThN7qeISUX4QTfuHHym0tgR4+OImNIN8R4kFslkx+of
rKNdMFswCQYDVR0TBAIwADAdBgNVHQ4EFgQUYw5T9g8OYcua6d1M78oX0XkJP9sw
HwYDVR0jBBgwFoAU+ZfQPsT0BnsoYYcZuallZstUNEMwDgYDVR0PAQH/BAQDAgeA
MAwGCCqGSM49BAMCBQADSAAwRQIge+/u1o6eeJ6qD8w42aqAccAcJp9pTX2zls5e
MGQMLsgCIQDonQb8Fg0TQgCWUif5OEfOZucZ/WpLxG/NfgSu5GMxEw==
-----END CERTIFICATE-----
)";
constexpr const char* kSampleAuthority = R"(
-----BEGIN CERTIFICATE-----
MIIBtzCCAVqgAwIBAgIQYmRefoYWyeIQXWBoL1K6ATAMBggqhkjOPQQDAgUAMCcx
EjAQBgNVBAsMCWF1dGhvcml0eTERMA8GA1UEAwwIcmluZ2xvY2swHhcNMjYxMjI1
MTkxNTA4WhcNNDYxMjI2MTkxNTA4WjAnMRIwEAYDVQQLDAlhdXRob3JpdHkxETAP
BgNVBAMMCHJpbmdsb2NrMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE8qR0O3KW
6otp9T9tbn34o6DO8JcX3vTrUslBFjVlLwg+KLFTuMu0tC0rGtrBRt7hPLfkqNzs
+h77ucgIt3JU1KNmMGQwEgYDVR0TAQH/BAgwBgEB/wIBADAdBgNVHQ4EFgQU+ZfQ
PsT0BnsoYYcZuallZstUNEMwHwYDVR0jBBgwFoAU+ZfQPsT0BnsoYYcZuallZstU
NEMwDgYDVR0PAQH/BAQDAgEGMAwGCCqGSM49BAMCBQADSQAwRgIhALPVSvCVEqYn
PGmbsSEaKCY+VuDNELEFnPaWboBN5nFAAiEA/gN/lrXUo/ei8STwQETfVorWx1DW
xoQNyJP3oVFsOUg=
-----END CERTIFICATE-----
)";

// The fields of a certificate that depend on no key and no date, in DER.
std::string form_of(const std::string& certificate) {
  Parsed parsed(certificate);
  const auto text = [](const mbedtls_x509_buf& field) {
    return std::string(reinterpret_cast<const char*>(field.p), field.len);
  };
  constexpr std::size_t kPointBytes = 64;
  constexpr std::size_t kKeyIdBytes = 20;
  std::string extensions = text(parsed->v3_ext);
  // Each key identifier follows the end of its extension's OID and the headers of its value.
  for (const std::string before :
       {"\x1d\x0e\x04\x16\x04\x14", "\x1d\x23\x04\x18\x30\x16\x80\x14"}) {
    REQUIRE(has(extensions, before));
    extensions.erase(extensions.find(before) + before.size(), kKeyIdBytes);
  }
  return text(parsed->sig_oid) + text(parsed->issuer_raw) + text(parsed->subject_raw) +
         text(parsed->pk_raw).substr(0, parsed->pk_raw.len - kPointBytes) + extensions;
}

TEST_CASE("every version of mbedTLS accepts the certificates that 2.28 made") {
  constexpr std::uint32_t kDates = MBEDTLS_X509_BADCERT_EXPIRED | MBEDTLS_X509_BADCERT_FUTURE;
  CHECK((judge(kSampleAgent, kSampleAuthority) & ~kDates) == 0);
  const auto subject = subject_of(kSampleAgent);
  REQUIRE_MESSAGE(subject, subject.error());
  CHECK(subject->name == "db7");
  CHECK(subject->serial == "6B2CCCB3DD425A9588078E4760E4630E");
}

TEST_CASE("every version of mbedTLS writes certificates and keys of the same form") {
  const Identity agent = issue(new_authority("ringlock"));
  CHECK(form_of(agent.certificate) == form_of(kSampleAgent));
  CHECK(form_of(agent.authority) == form_of(kSampleAuthority));
  // This is the form of SEC 1, with the name of the curve P-256 and the public key.
  CHECK(agent.key.starts_with("-----BEGIN EC PRIVATE KEY-----\nMHcCAQEEI"));
  CHECK(has(agent.key, "oAoGCCqGSM49\nAwEHoUQDQgAE"));
}

TEST_CASE("an authority is the same after its file was read") {
  const Authority made = new_authority();
  const auto read = Authority::read(made.pem());
  REQUIRE_MESSAGE(read, read.error());
  CHECK(read->pem() == made.pem());
  const Identity agent = issue(*read);
  CHECK(judge(agent.certificate, issue(made).authority) == 0);
}

TEST_CASE("no identity tells the key of the authority") {
  const Authority authority = new_authority();
  const Identity agent = issue(authority);
  CHECK(has(authority.pem(), "PRIVATE KEY"));
  CHECK(has(authority.pem(), agent.authority));
  CHECK(!has(agent.authority, "PRIVATE KEY"));
  CHECK(!has(agent.certificate, "PRIVATE KEY"));
  CHECK(!has(authority.pem(), agent.key));
}

TEST_CASE("a certificate of another authority is refused, also of one with the same name") {
  const Identity agent = issue(new_authority());
  CHECK((judge(agent.certificate, issue(new_authority()).authority) &
         MBEDTLS_X509_BADCERT_NOT_TRUSTED) != 0);
}

TEST_CASE("an agent signs no certificates") {
  const Authority authority = new_authority();
  const Identity agent = issue(authority);
  CHECK(!is_authority(*Parsed(agent.certificate).get()));
  CHECK(has(read_error(agent.key + agent.certificate),
            "not belong to a cluster's certificate authority"));
  Parsed own(agent.authority);
  CHECK(is_authority(*own.get()));
#if MBEDTLS_VERSION_MAJOR >= 3
  const int max_pathlen = own->MBEDTLS_PRIVATE(max_pathlen);
#else
  const int max_pathlen = own->max_pathlen;
#endif
  CHECK(max_pathlen == 1);  // As mbedTLS counts: nobody between the authority and the ends.
  CHECK(mbedtls_x509_crt_check_key_usage(own.get(), MBEDTLS_X509_KU_DIGITAL_SIGNATURE) != 0);
}

TEST_CASE("a certificate is valid from the day before, for as long as was asked") {
  const Authority authority = new_authority();
  const std::int64_t today = now();
  const Identity agent = issue(authority, Role::agent, "db7", today, 30);
  CHECK(subject_of(agent.certificate)->expires == today + 30 * kDay);
  CHECK(judge(issue(authority, Role::agent, "db7", today + kDay / 2, 1).certificate,
              agent.authority) == 0);
  CHECK(judge(issue(authority, Role::agent, "db7", today - 40 * kDay, 30).certificate,
              agent.authority) == MBEDTLS_X509_BADCERT_EXPIRED);
  CHECK(judge(issue(authority, Role::agent, "db7", today + 2 * kDay, 30).certificate,
              agent.authority) == MBEDTLS_X509_BADCERT_FUTURE);
}

TEST_CASE("no certificate outlives its authority") {
  const Authority authority = new_authority();
  const std::int64_t today = now();
  const std::int64_t end =
      subject_of(issue(authority, Role::node, "1", today, 4'000'000'000).certificate)->expires;
  CHECK(end > today + 19 * kYear);
  CHECK(end < today + 21 * kYear);
  const auto late = authority.issue(Role::node, "1", end, 1);
  REQUIRE(!late);
  CHECK(has(late.error(), "has expired"));
}

TEST_CASE("each certificate has a serial number of its own") {
  const Authority authority = new_authority();
  std::set<std::string> serials;
  for (int i = 0; i < 4; ++i) serials.insert(subject_of(issue(authority).certificate)->serial);
  CHECK(serials.size() == 4);
  for (const std::string& serial : serials) {
    CHECK(serial.size() == 32);
    CHECK(serial.find_first_not_of("0123456789ABCDEF") == std::string::npos);
  }
}

TEST_CASE("a name is never more than a name") {
  const Authority authority = new_authority();
  for (const std::string name :
       {"", "a,OU=node", "a=b", "a b", "a\\", "a+b", "a/b", "a\"", "\xc3\xa4", "a\nb"}) {
    CAPTURE(name);
    const auto issued = authority.issue(Role::agent, name, now(), 1);
    REQUIRE(!issued);
    CHECK(has(issued.error(), "1 to 64 ASCII letters"));
    CHECK(!Authority::create(name));
  }
  CHECK(!authority.issue(Role::agent, std::string("a\0b", 3), now(), 1));
  CHECK(!authority.issue(Role::agent, std::string(65, 'a'), now(), 1));
  CHECK(subject_of(issue(authority, Role::agent, std::string(64, 'a')).certificate)->name.size() ==
        64);
}

TEST_CASE("a file that is no authority is refused with the reason") {
  const Authority authority = new_authority();
  const std::string& pem = authority.pem();
  const std::string certificate = issue(authority).authority;
  const std::string key = pem.substr(0, pem.find("-----BEGIN CERTIFICATE"));
  const std::string other = new_authority().pem();
  CHECK(has(read_error(""), "no readable certificate"));
  CHECK(has(read_error(key), "no readable certificate"));
  CHECK(has(read_error(certificate), "no readable key"));
  CHECK(has(read_error(pem.substr(0, pem.size() / 2)), "no readable certificate"));
  CHECK(has(read_error(other.substr(0, other.find("-----BEGIN CERTIFICATE")) + certificate),
            "does not belong"));
}

TEST_CASE("a subject is read from both forms, and from nothing else") {
  const Authority authority = new_authority();
  const Identity agent = issue(authority);
  Parsed parsed(agent.certificate);
  const std::string der(reinterpret_cast<const char*>(parsed->raw.p), parsed->raw.len);
  REQUIRE(subject_of(der));
  CHECK(subject_of(der)->serial == subject_of(agent.certificate)->serial);
  CHECK(!subject_of(""));
  CHECK(!subject_of(der.substr(0, der.size() - 1)));
  const auto not_an_end = subject_of(agent.authority);
  REQUIRE(!not_an_end);
  CHECK(has(not_an_end.error(), "neither"));
}

}  // namespace
}  // namespace lockd
