#include "lockd/web/tls_credentials.h"

#include <gnutls/x509.h>

#include "base/check.h"

namespace lockd::web {
namespace {

gnutls_datum_t datum_of(const std::string& text) {
  return {reinterpret_cast<unsigned char*>(const_cast<char*>(text.data())),
          static_cast<unsigned>(text.size())};
}

std::time_t expiry_of(gnutls_certificate_credentials_t credentials) {
  gnutls_datum_t bytes{};
  gnutls_x509_crt_t certificate = nullptr;
  CHECK(gnutls_certificate_get_crt_raw(credentials, 0, 0, &bytes) == 0);
  CHECK(gnutls_x509_crt_init(&certificate) == 0);
  gnutls_x509_crt_import(certificate, &bytes, GNUTLS_X509_FMT_DER);
  const std::time_t expiry = gnutls_x509_crt_get_expiration_time(certificate);
  gnutls_x509_crt_deinit(certificate);
  return expiry;
}

}  // namespace

base::Result<TlsCredentials::Pointer, liblock::reports::Failure> TlsCredentials::parse(
    const TlsTexts& texts) {
  auto readers = load(texts, Audience::readers);
  if (!readers) return base::error(readers.error());
  auto callers = load(texts, Audience::callers);
  if (!callers) return base::error(callers.error());
  if (!texts.caller_authority.empty() && texts.caller_authority == texts.reader_authority)
    return base::error(liblock::reports::Failure{
        liblock::reports::kConfig,
        "certificates signed by --client-ca are for read-only access; use a different CA for "
        "--caller-ca"});
  auto credentials = std::make_shared<TlsCredentials>();
  credentials->texts_ = texts;
  credentials->expiry_ = expiry_of(readers->get());
  credentials->readers_ = std::move(*readers);
  credentials->callers_ = std::move(*callers);
  return credentials;
}

base::Result<TlsCredentials::Handle, liblock::reports::Failure> TlsCredentials::load(
    const TlsTexts& texts, Audience audience) {
  gnutls_certificate_credentials_t raw = nullptr;
  CHECK(gnutls_certificate_allocate_credentials(&raw) == 0);
  Handle handle(raw);
  const gnutls_datum_t authority = datum_of(texts.authority(audience));
  if (authority.size > 0 &&
      gnutls_certificate_set_x509_trust_mem(raw, &authority, GNUTLS_X509_FMT_PEM) <= 0)
    return base::error(liblock::reports::Failure{
        liblock::reports::kConfig,
        std::string(audience == Audience::readers ? "the --client-ca" : "the --caller-ca") +
            " file contains no certificate; specify the CA certificate in PEM format"});
  const gnutls_datum_t certificate = datum_of(texts.certificate);
  const gnutls_datum_t key = datum_of(texts.key);
  const int error =
      gnutls_certificate_set_x509_key_mem(raw, &certificate, &key, GNUTLS_X509_FMT_PEM);
  if (error < 0)
    return base::error(liblock::reports::Failure{
        liblock::reports::kUnavailable,
        std::string("cannot set up TLS; check the certificate and its key: ") +
            gnutls_strerror(error)});
  return handle;
}

}  // namespace lockd::web
