// What the simulated HTTP clients, HTTP servers and programs in groups need from the world.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/time.h"
#include "tests/sim/aim.h"

namespace sim {

class ProgramHost {
 public:
  virtual ~ProgramHost() = default;

  // These use true time. Actions for the same time run in the order of the calls.
  virtual base::Duration now() const = 0;
  virtual void run_at(base::Duration at, std::function<void()> action) = 0;

  virtual void trace(const char* kind, std::size_t index, const std::string& what) = 0;

  // The places are the nodes, followed by the agents. A fault hits the node that serves the place.
  virtual void aim_at(std::size_t place, std::string_view moment, AimedFault fault) = 0;
  virtual std::optional<std::uint64_t> connect_program(std::size_t place) = 0;
  virtual void send_from_program(std::uint64_t connection, base::Buffer bytes) = 0;
  virtual void disconnect_program(std::uint64_t connection) = 0;
};

}  // namespace sim
