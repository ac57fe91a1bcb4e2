#include "tools/lockctl/hold/caller.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "tools/lockctl/hold/process_file.h"

namespace tools::lockctl {
namespace {

std::string session_of(const Process& owner) {
  return "shell " + id_of(owner);
}

}  // namespace

Caller Caller::find() {
  const std::vector<Process> line = read_ancestry();
  Caller caller(callers_of(line));
  const char* given = std::getenv("LOCKCTL_SESSION");
  const bool named = given != nullptr && *given != '\0';
  caller.session_ = named ? "named " + std::string(given) : "nobody";
  if (caller.callers_) {
    const Callers& callers = *caller.callers_;
    for (const Process& part : callers.parts) caller.subshells_.insert(id_of(part));
    for (const Process& passed : callers.passed) caller.subshells_.insert(id_of(passed));
    for (const Process& worker : callers.beside) caller.workers_.insert(id_of(worker));
    // With job control, what is typed has a group of its own, and the terminal.
    const Process& command = line.front();
    caller.is_typed_ =
        command.group != callers.owners.front().group && command.foreground == command.group;
    if (!named) {
      caller.session_ = session_of(callers.owners.front());
      for (const Process& passed : callers.passed) caller.sessions_.push_back({session_of(passed)});
      const Process* before = &callers.passed.back();
      for (const Process& owner : callers.owners) {
        caller.sessions_.push_back({session_of(owner), *before});
        before = &owner;
      }
    }
  }
  if (caller.sessions_.empty()) caller.sessions_.push_back({caller.session_});
  return caller;
}

std::optional<FoundKeeper> Caller::find_keeper(const std::vector<std::string>& folders,
                                               KeeperId id) const {
  return find(folders, std::move(id), false);
}

std::optional<FoundKeeper> Caller::find_taken(const std::vector<std::string>& folders,
                                              KeeperId id) const {
  return find(folders, std::move(id), true);
}

std::vector<std::string> Caller::possible_sessions() const {
  std::vector<std::string> names;
  names.reserve(sessions_.size());
  for (const Session& session : sessions_) names.push_back(session.name);
  return names;
}

std::optional<FoundKeeper> Caller::find(const std::vector<std::string>& folders, KeeperId id,
                                        bool also_refused) const {
  for (const Session& session : sessions_) {
    id.session = session.name;
    for (const std::string& folder : folders) {
      const std::string path = KeeperPlace::socket_path(folder, id);
      const int connection = KeeperPlace::connect(path);
      if (connection < 0) continue;
      const PlaceRecord record = KeeperPlace::record(path);
      if ((also_refused || !record.refuses(subshells_)) && had(session, record, connection)) {
        return FoundKeeper{connection, path, id.text()};
      }
      ::close(connection);
    }
  }
  return std::nullopt;
}

bool Caller::had(const Session& session, const PlaceRecord& record, int connection) const {
  if (!session.since) return true;
  const auto is_taker = [&](const std::string& id) { return record.takers.contains(id); };
  if (std::ranges::any_of(subshells_, is_taker)) return true;
  ucred keeper{};
  socklen_t size = sizeof keeper;
  if (::getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &keeper, &size) != 0) return false;
  const auto process = read_process(keeper.pid);
  return process && began_before(*process, *session.since);
}

}  // namespace tools::lockctl
