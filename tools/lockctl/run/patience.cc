#include "tools/lockctl/run/patience.h"

#include <poll.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <sstream>
#include <system_error>
#include <utility>

#include "base/os/clocks.h"
#include "liblock/api/handle.h"
#include "liblock/reports/query.h"

namespace tools::lockctl {
namespace {

using std::chrono::milliseconds;

constexpr base::Duration kReconnectPause = milliseconds(100);
// Whoever waits for room asks more and more seldom: there can be many.
constexpr base::Duration kRoomPauseMax = std::chrono::seconds(2);
constexpr base::Duration kAnswerMax = std::chrono::seconds(5);
constexpr int kQueryTimeoutMs = 500;

base::Duration now() {
  return base::read_clock(CLOCK_BOOTTIME);
}

int milliseconds_of(base::Duration duration) {
  return static_cast<int>(
      std::chrono::ceil<milliseconds>(std::max(duration, base::Duration(0))).count());
}

// At boot, the directory of the packages' socket appears only when the daemon's unit starts.
bool is_expected_at_boot(const std::string& socket) {
  std::error_code ignored;
  return socket == "/run/lockd/lockd.sock" &&
         (std::filesystem::exists("/etc/lockd/lockd.toml", ignored) ||
          std::filesystem::exists("/etc/lockd/agent.toml", ignored));
}

// A daemon that stops removes its socket, but leaves the directory.
bool may_be_restarting(const std::string& sockets) {
  namespace fs = std::filesystem;
  std::istringstream paths(sockets);
  std::error_code ignored;
  for (std::string path; std::getline(paths, path, ':');) {
    const fs::file_status file = fs::status(path, ignored);
    const bool has_directory = fs::is_directory(fs::absolute(path, ignored).parent_path(), ignored);
    if (fs::exists(file) ? fs::is_socket(file) : has_directory || is_expected_at_boot(path))
      return true;
  }
  return false;
}

// A daemon that is there, but opens no session in time, cannot: its cluster orders nothing.
int cause_of(int error, const std::string& socket) {
  if (error != LOCK_ERROR_DAEMON_GONE) return error;
  lock_options options{};
  options.size = sizeof options;
  options.socket_path = socket.c_str();
  options.answer_timeout_ms = kQueryTimeoutMs;
  options.query_only = 1;
  lock_client* client = nullptr;
  if (lock_connect(&options, &client) != 0) return error;
  lock_close(client);
  return LOCK_ERROR_NOT_QUORATE;
}

// The advice names the cluster's limit, and says how to raise it.
std::optional<Failure> refused_lease(const lock_options& options, int error) {
  if (options.lease_ms == 0 || error != LOCK_ERROR_INVALID) return std::nullopt;
  std::array<char, 512> advice{};
  if (lock_advice(nullptr, advice.data(), advice.size()) == 0) return std::nullopt;
  return Failure{kConfig, std::string("--lease was refused: ") + advice.data(), error};
}

}  // namespace

Patience::Patience(std::optional<base::Duration> wait)
    : wait_(wait), start_(now()), unavailable_since_(start_) {}

Patience Patience::for_lock(std::optional<base::Duration> wait, base::Duration outage) {
  Patience patience(wait);
  patience.outage_ = outage;
  patience.is_for_lock_ = true;
  return patience;
}

void Patience::note(bool served) {
  if (served) {
    unavailable_since_.reset();
  } else if (!unavailable_since_ || is_in_cold_start()) {
    unavailable_since_ = now();
  }
}

void Patience::wait_for_cold_starts(std::string socket, base::Duration limit) {
  socket_ = std::move(socket);
  cold_start_limit_ = limit;
}

// There can be many waiters, so each asks only in the second half of its time.
bool Patience::is_in_cold_start() const {
  if (wait_ > base::Duration(0) || waited() >= cold_start_limit_ || left() > outage_ / 2)
    return false;
  const auto query = Query::connect(socket_, kQueryTimeoutMs);
  return query && query->cold_start();
}

base::Duration Patience::left() const {
  if (wait_ && (*wait_ > base::Duration(0) || !is_for_lock_)) return start_ + *wait_ - now();
  if (unavailable_since_) return *unavailable_since_ + outage_ - now();
  return base::Duration::max();
}

base::Duration Patience::waited() const {
  return now() - start_;
}

int Patience::poll_timeout_ms(base::Duration most) const {
  return milliseconds_of(std::min({left(), most, base::Duration(std::chrono::hours(1))}));
}

base::Result<Client, Failure> connect(lock_options options, const std::string& socket,
                                      Patience& patience, AtLimit at_limit,
                                      const std::function<void(const std::string& what)>& tell) {
  const bool at_once = patience.wait() == base::Duration(0);
  options.size = sizeof options;
  options.socket_path = socket.c_str();
  options.quorum_now = at_once ? 1 : 0;
  options.no_thread = 1;  // Who has a lock turns its own loop.
  options.no_rights = 1;  // What a command holds others see at once.
  base::Duration pause_for_room = kReconnectPause;
  bool known = false;  // There was a daemon: it may be restarting.
  std::optional<Failure> no_room;
  for (;;) {
    // 0 is the default.
    options.answer_timeout_ms = at_once ? 0 : std::max(1, patience.poll_timeout_ms(kAnswerMax));
    lock_client* client = nullptr;
    const int error = lock_connect(&options, &client);
    if (error == 0) {
      client->client.withhold_exit();
      return Client(client);
    }
    if (const auto refused = refused_lease(options, error)) return base::error(*refused);
    const bool full = error == LOCK_ERROR_LIMIT && at_limit == AtLimit::wait && !at_once;
    // note() may ask the daemon, which replaces the library's advice.
    const Failure failure = failure_of(error, nullptr, socket);
    patience.note(full);
    known = known || full || (patience.is_for_lock() && may_be_restarting(socket));
    const bool absent = error == LOCK_ERROR_NO_DAEMON && (!patience.wait() || at_once) && !known;
    if (full) no_room = failure;
    if (!(full || is_transient(error)) || absent || patience.is_over()) {
      // The last try may have had no time for an answer.
      if (no_room && is_transient(error)) return base::error(*no_room);
      const int cause = cause_of(error, socket);
      return base::error(cause == error ? failure : failure_of(cause, nullptr, socket));
    }
    if (full) {
      tell("waiting for capacity: " + failure.message);
      ::poll(nullptr, 0, patience.poll_timeout_ms(pause_for_room));
      pause_for_room = std::min(2 * pause_for_room, kRoomPauseMax);
    } else {
      tell(error == LOCK_ERROR_NOT_QUORATE ? "waiting for a quorum" : "waiting for lockd");
      ::poll(nullptr, 0, patience.poll_timeout_ms(kReconnectPause));
    }
  }
}

bool is_transient(int error) {
  return error == LOCK_ERROR_NO_DAEMON || error == LOCK_ERROR_DAEMON_GONE ||
         error == LOCK_ERROR_NOT_QUORATE;
}

int unavailable_error(lock_client* client) {
  return lock_state(client) == LOCK_STATE_NOT_QUORATE ? LOCK_ERROR_NOT_QUORATE
                                                      : LOCK_ERROR_DAEMON_GONE;
}

}  // namespace tools::lockctl
