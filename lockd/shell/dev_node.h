// The throw-away node of `lockd --dev`. It owns a temporary directory, a random key and a
// configuration that shares nothing with any other node.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/result.h"
#include "evs/net/keyring.h"
#include "lockd/shell/config.h"

namespace lockd {

class DevNode {
 public:
  // Creates the directory with the record of a new cluster. The error says what to do.
  static base::Result<std::unique_ptr<DevNode>, std::string> create();

  // Removes the directory.
  ~DevNode();
  DevNode(const DevNode&) = delete;
  DevNode& operator=(const DevNode&) = delete;

  const Config& config() const { return config_; }
  const evs::net::Keyring& keys() const { return keys_; }

 private:
  explicit DevNode(std::string folder) : folder_(std::move(folder)) {}

  base::Result<void, std::string> configure();

  std::string folder_;
  Config config_;
  evs::net::Keyring keys_;  // Never written to a file.
};

}  // namespace lockd
