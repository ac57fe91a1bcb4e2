#include "lockd/shell/tls/derived_key.h"

#include <mbedtls/md.h>

#include "base/check.h"
#include "base/key_set.h"
#include "lockd/shell/tls/tls_defaults.h"

namespace lockd {

std::string key_from_authkey(std::string_view authkey) {
  const std::string input = "ringlock key from authkey\n" + std::string(authkey);
  std::string derived(base::kSecretBytes, '\0');
  CHECK(start_mbedtls() == 0);
  CHECK(mbedtls_md(mbedtls_md_info_from_type(MBEDTLS_MD_SHA256),
                   reinterpret_cast<const unsigned char*>(input.data()), input.size(),
                   reinterpret_cast<unsigned char*>(derived.data())) == 0);
  return derived;
}

}  // namespace lockd
