// Loads the files that SIGHUP reads again, and keeps metrics about them.
#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "base/result.h"
#include "liblock/reports/failure.h"
#include "lockd/web/locks/lock_service.h"
#include "lockd/web/metrics.h"
#include "lockd/web/tls_credentials.h"

namespace lockd::web {

// A file that is empty or larger than 1 MiB is an error, but an empty path gives an empty text.
base::Result<std::string, liblock::reports::Failure> read_option_file(const std::string& path);

// Without a certificate, TLS is off.
struct TlsPaths {
  std::string certificate;
  std::string key;
  std::string reader_authority;
  std::string caller_authority;
};

class Reloader {
 public:
  explicit Reloader(TlsPaths paths) : paths_(std::move(paths)) {}

  // The four files take effect together, or not at all.
  base::Result<void, liblock::reports::Failure> load_tls();

  // The result is null if TLS is off.
  const CurrentCredentials* tls() const { return paths_.certificate.empty() ? nullptr : &tls_; }

  // Reloads the TLS files and, unless `locks` is null, its callers. It logs both outcomes.
  void reload(LockService* locks);

  // Any thread may call this.
  void write_metrics(Exposition& out) const;

 private:
  TlsPaths paths_;
  CurrentCredentials tls_;
  std::atomic<std::uint64_t> reloads_ = 0;
  std::atomic<bool> has_failed_ = false;
};

}  // namespace lockd::web
