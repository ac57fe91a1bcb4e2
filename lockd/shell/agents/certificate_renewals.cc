#include "lockd/shell/agents/certificate_renewals.h"

#include <ctime>
#include <memory>
#include <utility>

#include "evs/net/psa_lock.h"

namespace lockd {

CertificateRenewals::CertificateRenewals(uv_loop_t& loop, Authority authority, Log& log,
                                         Renewed renewed)
    : authority_(std::move(authority)),
      log_(log),
      renewed_(std::move(renewed)),
      background_(loop) {}

void CertificateRenewals::request(const std::string& serial, const std::string& certificate) {
  if (waiting_.size() < kWaitingMax) waiting_[serial] = certificate;
  begin_next();
}

void CertificateRenewals::begin_next() {
  if (background_.busy() || waiting_.empty()) return;
  const auto next = waiting_.extract(waiting_.begin());
  const auto result = std::make_shared<base::Result<std::string, std::string>>();
  const auto sign = [result, authority = authority_, certificate = next.mapped()] {
    const auto lock = evs::net::lock_psa();
    *result = authority.renew(certificate, std::time(nullptr));
  };
  background_.run(sign, [this, result, serial = next.key()] {
    if (result->has_value()) {
      renewed_(serial, **result);
    } else {
      log_.repeated(LogLevel::warning, "the certificate of an agent was not renewed",
                    {{"serial", serial}, {"cause", result->error()}});
    }
    begin_next();
  });
}

}  // namespace lockd
