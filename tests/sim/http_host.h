// What the simulated HTTP clients and servers need from the world around them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/bytes.h"
#include "base/time.h"

namespace sim {

class HttpHost {
 public:
  virtual ~HttpHost() = default;

  // These use true time. Actions for the same time run in the order of the calls.
  virtual base::Duration now() const = 0;
  virtual void run_at(base::Duration at, std::function<void()> action) = 0;

  virtual void trace_http(std::size_t server, const std::string& what) = 0;

  // There is one server beside each node, followed by one beside each agent.
  virtual std::optional<std::uint64_t> connect_server(std::size_t server) = 0;
  virtual void send_from_server(std::uint64_t connection, base::Buffer bytes) = 0;
  virtual void disconnect_server(std::uint64_t connection) = 0;
};

}  // namespace sim
