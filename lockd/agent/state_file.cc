#include "lockd/agent/state_file.h"

#include <memory>
#include <sstream>
#include <utility>

#include "base/address.h"
#include "base/os/durable_file.h"
#include "base/toml.h"
#include "lockd/agent_link/link.h"
#include "lockd/shell/config.h"

namespace lockd {

AgentState load_agent_state(const std::string& path, const std::string& serial) {
  AgentState state;
  state.serial = serial;
  const auto text = read_private_file(path);
  if (!text) return state;
  toml::table file;
  try {
    file = toml::parse(*text);
  } catch (const toml::parse_error&) {
    return state;
  }
  if (file["serial"].value_or(std::string()) != serial) return state;
  state.certificate = file["certificate"].value_or(std::string());
  state.generation = file["generation"].value_or(std::uint32_t{0});
  state.members_reachable = file["members_reachable"].value_or(false);
  if (const toml::array* members = file["members"].as_array()) {
    for (const toml::node& member : *members) {
      const std::string address = member.value_or(std::string());
      if (base::parse_address(address) && state.members.size() < MemberAddresses::kMax)
        state.members.push_back(address);
    }
  }
  return state;
}

void AgentStateWriter::write(const std::string& path, const AgentState& state) {
  toml::array members;
  for (const std::string& address : state.members) members.push_back(address);
  std::ostringstream text;
  text << "# lockd-agent writes this file. Its configuration is elsewhere.\n"
       << toml::table{{"serial", state.serial},
                      {"members", members},
                      {"generation", state.generation},
                      {"members_reachable", state.members_reachable},
                      {"certificate", state.certificate}}
       << "\n";
  next_ = Content{path, text.str()};
  begin_next();
}

void AgentStateWriter::begin_next() {
  if (background_.busy() || !next_) return;
  const Content content = *std::exchange(next_, std::nullopt);
  const auto failure = std::make_shared<int>(0);
  const auto replace = [content, failure] {
    *failure = base::replace_private_file(content.path, base::bytes_of(content.text));
  };
  background_.run(replace, [this, failure, path = content.path] {
    if (*failure != 0) {
      log_.repeated(LogLevel::warning,
                    "the agent will forget the members and its renewed certificate when it stops",
                    {{"cause", path + ": " + reason(*failure)},
                     {"advice", "set state_dir to a directory that the agent can write to"}});
    }
    begin_next();
  });
}

}  // namespace lockd
