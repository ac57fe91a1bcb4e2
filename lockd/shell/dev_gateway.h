// Runs lockd-web beside the node of `lockd --dev --http`, with one caller named "dev". The process
// exits with the node, even if the node is killed.
#pragma once

#include <sys/types.h>

#include <string>

#include "base/result.h"
#include "lockd/shell/config.h"

namespace lockd {

class DevGateway {
 public:
  DevGateway() = default;
  ~DevGateway();
  DevGateway(const DevGateway&) = delete;
  DevGateway& operator=(const DevGateway&) = delete;

  // Returns when the lock API listens. The error says what to do.
  base::Result<void, std::string> start(const Config& config, const std::string& address);

  // The lines that set RINGLOCK_URL and RINGLOCK_TOKEN. They are empty before start().
  const std::string& variables() const { return variables_; }

 private:
  pid_t pid_ = -1;
  std::string variables_;
};

}  // namespace lockd
