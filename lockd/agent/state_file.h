// What an agent has learned from the cluster, and keeps across restarts.
#pragma once

#include <uv.h>

#include <optional>
#include <string>
#include <vector>

#include "lockd/shell/background.h"
#include "lockd/shell/log/log.h"

namespace lockd {

struct AgentState {
  // The serial number of the configured certificate. If it changes, the state is discarded.
  std::string serial;

  std::vector<std::string> members;  // The addresses at which they admit agents.
  bool members_reachable = false;    // The agent has had a link at one of those addresses.
  std::string certificate;           // The renewed one in PEM, or empty.
  std::uint32_t generation = 0;      // The highest one that a node has stated.

  friend bool operator==(const AgentState&, const AgentState&) = default;
};

// A file that is missing, damaged or meant for another serial number gives an empty state.
AgentState load_agent_state(const std::string& path, const std::string& serial);

// Replaces the file atomically, and does not make the loop wait for the disk.
class AgentStateWriter {
 public:
  // Both references must outlive this object.
  AgentStateWriter(uv_loop_t& loop, Log& log) : log_(log), background_(loop) {}

  void write(const std::string& path, const AgentState& state);

 private:
  struct Content {
    std::string path;
    std::string text;
  };

  void begin_next();

  Log& log_;
  std::optional<Content> next_;
  Background background_;
};

}  // namespace lockd
