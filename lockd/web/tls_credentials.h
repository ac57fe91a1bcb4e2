// The certificate, the key and the CAs of both listeners, which can be replaced while they serve.
#pragma once

#include <gnutls/gnutls.h>

#include <cstdint>
#include <ctime>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "base/result.h"
#include "liblock/reports/failure.h"

namespace lockd::web {

// The monitoring port serves readers, and the lock port serves callers. Each has its own CA.
enum class Audience : std::uint8_t { readers, callers };

// The contents of the PEM files. The CAs may be empty.
struct TlsTexts {
  std::string certificate;
  std::string key;
  std::string reader_authority;
  std::string caller_authority;

  const std::string& authority(Audience audience) const {
    return audience == Audience::readers ? reader_authority : caller_authority;
  }
};

// One version of the files. It never changes, so threads can share it.
class TlsCredentials {
 public:
  using Pointer = std::shared_ptr<const TlsCredentials>;

  static base::Result<Pointer, liblock::reports::Failure> parse(const TlsTexts& texts);

  const TlsTexts& texts() const { return texts_; }
  gnutls_certificate_credentials_t handle(Audience audience) const {
    return (audience == Audience::readers ? readers_ : callers_).get();
  }

  // When the server's own certificate expires.
  std::time_t expiry() const { return expiry_; }

 private:
  struct Free {
    void operator()(gnutls_certificate_credentials_t handle) const {
      gnutls_certificate_free_credentials(handle);
    }
  };
  using Handle = std::unique_ptr<gnutls_certificate_credentials_st, Free>;

  static base::Result<Handle, liblock::reports::Failure> load(const TlsTexts& texts,
                                                              Audience audience);

  TlsTexts texts_;
  Handle readers_;
  Handle callers_;
  std::time_t expiry_ = 0;
};

// The version that is in force. The class is thread-safe.
class CurrentCredentials {
 public:
  TlsCredentials::Pointer get() const {
    const std::lock_guard lock(mutex_);
    return credentials_;
  }

  void set(TlsCredentials::Pointer credentials) {
    const std::lock_guard lock(mutex_);
    credentials_ = std::move(credentials);
  }

 private:
  mutable std::mutex mutex_;
  TlsCredentials::Pointer credentials_;
};

}  // namespace lockd::web
