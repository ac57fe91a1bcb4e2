// Renews the certificates of agents, one at a time and outside the ring's thread.
#pragma once

#include <uv.h>

#include <cstddef>
#include <functional>
#include <map>
#include <string>

#include "lockd/shell/background.h"
#include "lockd/shell/log/log.h"
#include "lockd/shell/tls/authority.h"

namespace lockd {

class CertificateRenewals {
 public:
  // Further requests are dropped. The listener repeats them every hour.
  static constexpr std::size_t kWaitingMax = 1024;

  // Receives the serial number and the renewed certificate in PEM.
  using Renewed = std::function<void(const std::string&, const std::string&)>;

  // The loop and the log must outlive this object.
  CertificateRenewals(uv_loop_t& loop, Authority authority, Log& log, Renewed renewed);

  // `certificate` is the one that the agent presented in its handshake.
  void request(const std::string& serial, const std::string& certificate);

 private:
  void begin_next();

  Authority authority_;
  Log& log_;
  Renewed renewed_;
  std::map<std::string, std::string> waiting_;  // Certificates by serial number.
  Background background_;
};

}  // namespace lockd
