#include <liblock/lock.h>

#include <algorithm>
#include <climits>
#include <cstring>
#include <memory>
#include <new>
#include <string>
#include <string_view>

#include "liblock/api/arguments.h"
#include "liblock/api/copy_text.h"
#include "liblock/api/default_label.h"
#include "liblock/api/defaults.h"
#include "liblock/api/handle.h"
#include "liblock/api/owner.h"

namespace {

using liblock::Duration;
using liblock::guarded;

// Of the last lock_connect() in this thread that failed: it leaves no client that could be asked.
thread_local std::string connect_advice;

int milliseconds_up(Duration time) {
  const auto whole =
      (time + std::chrono::milliseconds(1) - Duration(1)) / std::chrono::milliseconds(1);
  return static_cast<int>(std::min<std::int64_t>(whole, INT_MAX));
}

int connect(const lock_options* options, lock_client** client) {
  connect_advice.clear();
  liblock::ClientOptions wanted;
  lock_options given{};
  if (options != nullptr) {
    std::memcpy(&given, options, std::min(options->size, sizeof given));
  }
  auto paths = liblock::socket_paths(given.socket_path);
  if (!paths || given.answer_timeout_ms < 0 || given.silence_ms < 0) return LOCK_ERROR_INVALID;
  wanted.socket_paths = std::move(*paths);
  wanted.command = given.command != nullptr ? given.command : liblock::default_label();
  wanted.query_only = given.query_only != 0;
  wanted.quorum_now = given.quorum_now != 0;
  wanted.under_rights = given.no_rights == 0;
  if (given.answer_timeout_ms > 0) {
    wanted.answer_timeout = std::chrono::milliseconds(given.answer_timeout_ms);
  }
  wanted.own_thread = given.no_thread == 0 && !liblock::without_thread();
  if (given.silence_ms > 0) wanted.silence_max = std::chrono::milliseconds(given.silence_ms);
  const std::int64_t lease_ms = given.lease_ms != 0 ? given.lease_ms : given.preferred_lease_ms;
  if (lease_ms < 0 || lease_ms > liblock::protocol::kLeaseMax / std::chrono::milliseconds(1)) {
    connect_advice = "a lease must be between 0 and 600000 ms; 0 selects the node's lease";
    return LOCK_ERROR_INVALID;
  }
  wanted.lease = {std::chrono::milliseconds(lease_ms), given.lease_ms == 0};
  const auto instance = liblock::draw_instance();
  if (!instance) return LOCK_ERROR_SYSTEM;
  auto connected = std::make_unique<lock_client>(std::move(wanted), *instance);
  const int error = connected->client.connect();
  if (error == 0) {
    *client = connected.release();
  } else {
    connect_advice = connected->client.advice();
    connected->client.close();
  }
  return error;
}

}  // namespace

extern "C" {

const char* lock_strerror(int error) {
  switch (error) {
    case 0:
      return "no error";
    case LOCK_ERROR_BUSY:
      return "the lock is already held";
    case LOCK_ERROR_TIMEOUT:
      return "the lock was not granted in time";
    case LOCK_ERROR_CANCELLED:
      return "the request was cancelled";
    case LOCK_ERROR_NOT_QUORATE:
      return "the daemon is not in a majority of its cluster: try again later or on another node";
    case LOCK_ERROR_NO_DAEMON:
      return "cannot connect to the lock daemon: check that lockd is running and that LOCKD_SOCKET "
             "is correct";
    case LOCK_ERROR_DAEMON_GONE:
      return "the lock daemon is not responding";
    case LOCK_ERROR_LOST:
      return "the lock was lost: another program may have acquired it";
    case LOCK_ERROR_NOT_HELD:
      return "the lock or request does not exist";
    case LOCK_ERROR_INVALID:
      return "a name or an argument is out of range (a lock name must have 1 to 255 bytes)";
    case LOCK_ERROR_LIMIT:
      return "a limit was reached: release locks or close connections first";
    case LOCK_ERROR_PERMISSION:
      return "permission denied by the lock daemon or its socket";
    case LOCK_ERROR_VERSION:
      return "the lock daemon's version is incompatible: update the daemon or this program";
    case LOCK_ERROR_PROTOCOL:
      return "protocol error: the program listening on the socket is not a lock daemon";
    case LOCK_ERROR_FORKED:
      return "the connection belongs to the parent process: open a new one in the child";
    case LOCK_ERROR_SYSTEM:
      return "out of memory or file descriptors";
    case LOCK_ERROR_TRY_AGAIN:
      return "the buffer is full: dispatch pending events and try again";
    case LOCK_ERROR_TOO_SLOW:
      return "the stream was closed because messages arrived faster than this program dispatched "
             "them";
    case LOCK_ERROR_NOT_JOINED:
      return "the group or lockspace has not been joined";
    case LOCK_ERROR_STALE:
      return "stale fencing token: a later holder has already presented a higher one";
    case LOCK_ERROR_IN_USE:
      return "the fence is in use: try again later";
    case LOCK_ERROR_DAMAGED:
      return "the fence file is damaged: the recorded tokens cannot be read";
    case LOCK_ERROR_FILE:
      return "the fence file is missing, already exists, or cannot be read or written";
    case LOCK_ERROR_DEADLOCK:
      return "deadlock detected: this request would wait, directly or through other requests, for "
             "a lock that its own owner holds";
    case LOCK_ERROR_IN_PROGRESS:
      return "a request, conversion or barrier arrival is already in progress: wait for its "
             "outcome";
    case LOCK_ERROR_NOT_FOUND:
      return "there is no such lockspace, barrier, group member, orphan, failure or deadlock";
    case LOCK_ERROR_EXISTS:
      return "this node has already joined the lockspace";
    case LOCK_ERROR_BROKEN:
      return "the barrier was broken: a participant died, or the barrier timed out, was cancelled "
             "or was deleted";
    case LOCK_ERROR_DIFFERENT:
      return "the barrier already exists with different settings";
    case LOCK_ERROR_TRANSFER:
      return "the group's state could not be transferred";
    default:
      return "unknown error";
  }
}

int lock_connect(const lock_options* options, lock_client** client) {
  if (client == nullptr) return LOCK_ERROR_INVALID;
  *client = nullptr;
  return guarded([&] { return connect(options, client); });
}

void lock_close(lock_client* client) {
  if (client == nullptr) return;
  client->client.close();
  // In a forked child the object may be in any state, another thread having been at work on it: it
  // is left.
  if (!client->client.forked()) delete client;
}

int lock_fd(lock_client* client) {
  return client->client.forked() ? LOCK_ERROR_FORKED : client->client.poll_fd();
}

int lock_timeout_ms(lock_client* client) {
  if (client->client.forked()) return LOCK_ERROR_FORKED;
  const auto next = client->client.timeout();
  return next ? milliseconds_up(*next) : -1;
}

int lock_dispatch(lock_client* client) {
  return guarded(client, [&] { return client->client.dispatch(); });
}

int lock_acquire(lock_client* client, const char* lockspace, const void* name, size_t name_len,
                 enum lock_mode mode, int timeout_ms, lock_grant* grant) {
  return guarded(client, [&] {
    if (grant == nullptr) return int{LOCK_ERROR_INVALID};
    liblock::LockRequest request{std::string(liblock::lockspace_of(lockspace)),
                                 std::string(liblock::name_of(name, name_len)),
                                 liblock::mode_of(mode)};
    request.owner = base::Owner{liblock::thread_number()};
    auto timeout = liblock::timeout_of(timeout_ms);
    if (timeout_ms == 0) {
      request.flags = base::lock_flag::no_queue;
      timeout.reset();
    }
    lock_outcome outcome{};
    const int error = client->client.acquire(request, {timeout}, {}, outcome);
    if (error == 0 || error == LOCK_ERROR_DEADLOCK) *grant = outcome.grant;
    return error;
  });
}

int lock_try(lock_client* client, const char* lockspace, const void* name, size_t name_len,
             enum lock_mode mode, lock_grant* grant) {
  return lock_acquire(client, lockspace, name, name_len, mode, 0, grant);
}

int lock_release(lock_client* client, const lock_grant* grant) {
  return guarded(client, [&] { return client->client.release(*grant, 0, std::nullopt); });
}

uint64_t lock_valid_for_ns(lock_client* client, const lock_grant* grant) {
  if (client->client.forked()) return 0;
  return static_cast<uint64_t>(client->client.valid_for(*grant).count());
}

int lock_is_held(lock_client* client, const lock_grant* grant) {
  return lock_valid_for_ns(client, grant) > 0 ? 1 : 0;
}

int lock_health(lock_client* client, const lock_grant* grant) {
  if (client->client.forked()) return LOCK_HEALTH_LOST;
  const int health = guarded(client, [&] { return int{client->client.health(*grant)}; });
  if (health >= 0) return health;
  return lock_is_held(client, grant) != 0 ? LOCK_HEALTH_JEOPARDY : LOCK_HEALTH_LOST;
}

int lock_lost_fd(lock_client* client) {
  return guarded(client, [&] { return client->client.lost_fd(); });
}

int lock_next_lost(lock_client* client, lock_grant* grant) {
  return guarded(client, [&] {
    const auto lost = client->client.next_lost();
    if (lost) *grant = *lost;
    return lost ? 1 : 0;
  });
}

void lock_interrupt(lock_client* client, int on) {
  if (!client->client.forked()) client->client.interrupt(on != 0);
}

void lock_wake(lock_client* client) {
  if (!client->client.forked()) client->client.wake();
}

uint64_t lock_token(const lock_grant* grant) {
  return grant->token;
}

int lock_on_lost(lock_client* client, lock_lost_fn* callback, void* arg) {
  return guarded(client, [&] {
    client->client.on_lost(callback, arg);
    return 0;
  });
}

int lock_on_jeopardy(lock_client* client, lock_jeopardy_fn* callback, void* arg) {
  return guarded(client, [&] {
    client->client.on_jeopardy(callback, arg);
    return 0;
  });
}

int lock_acquire_async(lock_client* client, const char* lockspace, const void* name,
                       size_t name_len, enum lock_mode mode, unsigned flags, lock_done_fn* callback,
                       void* arg, uint64_t* request) {
  return guarded(client, [&] {
    if (callback == nullptr || (flags & ~unsigned{LOCK_FLAG_TRY}) != 0)
      return int{LOCK_ERROR_INVALID};
    const liblock::LockRequest asked{std::string(liblock::lockspace_of(lockspace)),
                                     std::string(liblock::name_of(name, name_len)),
                                     liblock::mode_of(mode), flags};
    return client->client.acquire_async(asked, {}, {callback, arg}, request);
  });
}

int lock_cancel(lock_client* client, uint64_t request) {
  return guarded(client, [&] { return client->client.cancel(request); });
}

int lock_release_async(lock_client* client, const lock_grant* grant, lock_done_fn* callback,
                       void* arg) {
  return guarded(client, [&] {
    return client->client.release_async(*grant, 0, std::nullopt, {callback, arg});
  });
}

int lock_state(lock_client* client) {
  return guarded(client, [&] { return int{client->client.state()}; });
}

uint64_t lock_lease_ms(lock_client* client) {
  if (client->client.forked()) return 0;
  return static_cast<uint64_t>(client->client.granted_lease() / std::chrono::milliseconds(1));
}

size_t lock_revocation(lock_client* client, const lock_grant* grant, char* text, size_t size) {
  if (client->client.forked()) return liblock::copy_text({}, text, size);
  return liblock::copy_text(client->client.revocation(*grant), text, size);
}

size_t lock_advice(lock_client* client, char* text, size_t size) {
  if (client == nullptr) return liblock::copy_text(connect_advice, text, size);
  if (client->client.forked()) return liblock::copy_text({}, text, size);
  return liblock::copy_text(client->client.advice(), text, size);
}

}  // extern "C"
