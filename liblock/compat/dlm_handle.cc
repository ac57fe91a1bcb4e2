#include "liblock/compat/dlm_handle.h"

#include <liblock/query.h>
#include <liblock/request.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <cstring>
#include <ctime>
#include <string>
#include <utility>
#include <vector>

#include "base/os/clocks.h"
#include "liblock/api/quiet_thread.h"
#include "liblock/api/version_error.h"
#include "liblock/compat/dlm_status.h"

namespace compat {

// lockd drops the orphans of a process in all lockspaces at once. So each one is taken over here,
// by its name and mode, and given back.

namespace {

// Whose orphans are looked for, and how many of a resource there are in each mode.
struct Search {
  struct Found {
    int wanted = 0;
    int of_other_processes = 0;
    int of_other_users = 0;
  };
  std::uint32_t node = 0;
  std::uint32_t pid = 0;
  std::array<Found, LOCK_MODE_EX + 1> by_mode{};
};

int add_name(const lock_list_item* item, void* arg) {
  static_cast<std::vector<std::string>*>(arg)->emplace_back(item->name.data, item->name.len);
  return 0;
}

int add_orphan(const lock_show_item* item, void* arg) {
  auto& search = *static_cast<Search*>(arg);
  if (item->orphan == 0 || item->node != search.node) return 0;
  Search::Found& found = search.by_mode.at(item->mode);
  if (search.pid != 0 && item->pid != search.pid) {
    ++found.of_other_processes;
  } else if (geteuid() != 0 && item->uid != geteuid()) {
    ++found.of_other_users;
  } else {
    ++found.wanted;
  }
  return 0;
}

// An enum lock_error. That it is gone already is as good.
int end_orphan(lock_client* client, const char* lockspace, const std::string& name,
               lock_mode mode) {
  lock_request wanted{};
  wanted.size = sizeof wanted;
  wanted.lockspace = lockspace;
  wanted.name = name.data();
  wanted.name_len = name.size();
  wanted.mode = mode;
  wanted.flags = LOCK_FLAG_ORPHAN;
  wanted.owner = LOCK_OWNER_NONE;
  lock_outcome outcome{};
  outcome.size = sizeof outcome;
  int error = lock_acquire_with(client, &wanted, -1, &outcome);
  if (error == 0) {
    error = lock_release_with(client, &outcome.grant, LOCK_FLAG_INVALIDATE_VALUE, nullptr);
  }
  const bool gone = error == LOCK_ERROR_NOT_FOUND || error == LOCK_ERROR_BUSY ||
                    error == LOCK_ERROR_LOST || error == LOCK_ERROR_NOT_HELD;
  return gone ? 0 : error;
}

}  // namespace

int purge_orphans(lock_client* client, const char* lockspace, std::uint32_t node,
                  std::uint32_t pid) {
  std::vector<std::string> names;
  if (const int error = lock_list(client, lockspace, nullptr, 0, add_name, &names)) {
    return errno_of(error);
  }
  int left = 0;
  for (const std::string& name : names) {
    Search search{node, pid, {}};
    int error = lock_show(client, lockspace, name.data(), name.size(), add_orphan, &search);
    for (std::size_t mode = 0; mode < search.by_mode.size(); ++mode) {
      const Search::Found& found = search.by_mode[mode];
      if (found.of_other_users != 0) left = EPERM;
      if (found.wanted == 0) continue;
      if (found.of_other_users != 0 || found.of_other_processes != 0) {
        left = left == 0 ? EBUSY : left;
        continue;
      }
      for (int i = 0; i < found.wanted && error == 0; ++i) {
        error = end_orphan(client, lockspace, name, static_cast<lock_mode>(mode));
      }
    }
    if (error != 0) return errno_of(error);
  }
  return left;
}

namespace {

// What giving back, and leaving, may wait for the daemon.
constexpr std::chrono::seconds kPatience(5);

base::Duration now() {
  return base::read_clock(CLOCK_MONOTONIC);
}

// The default lockspace also has the locks of programs that do not use libdlm, so it stays open to
// all users. A join never changes the permissions of an existing lockspace.
unsigned permissions_for(std::string_view lockspace, unsigned requested) {
  return lockspace == kDefaultLockspace ? 0666 : requested;
}

void raise(int event) {
  const std::uint64_t one = 1;
  (void)!write(event, &one, sizeof one);
}

void lower(int event) {
  std::uint64_t count = 0;
  (void)!read(event, &count, sizeof count);
}

}  // namespace

int connect_to_daemon(bool query_only, lock_client** client) {
  lock_options options{};
  options.size = sizeof options;
  options.query_only = query_only ? 1 : 0;
  options.no_thread = 1;  // The handle has one.
  for (;;) {
    const int error = lock_connect(&options, client);
    if (error == LOCK_ERROR_VERSION) liblock::report_version_error(&lock_advice);
    // A lockspace is joined when there is a quorum, however long that takes.
    if (query_only || (error != LOCK_ERROR_NOT_QUORATE && error != LOCK_ERROR_DAEMON_GONE)) {
      return error;
    }
  }
}

std::shared_ptr<Handle> Handle::open(const char* name, std::optional<lock_join_kind> kind,
                                     unsigned permissions) {
  lock_client* client = nullptr;
  int error = connect_to_daemon(false, &client);
  if (error == 0 && kind) {
    do {
      error = lock_join_lockspace(client, name, *kind, permissions_for(name, permissions));
    } while (error == LOCK_ERROR_NOT_QUORATE || error == LOCK_ERROR_DAEMON_GONE);
  }
  const int ready = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  const int wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (error != 0 || ready < 0 || wake < 0) {
    const int failure = error != 0 ? errno_of(error) : EMFILE;
    lock_close(client);
    if (ready >= 0) ::close(ready);
    if (wake >= 0) ::close(wake);
    errno = failure;
    return nullptr;
  }
  std::shared_ptr<Handle> handle(new Handle(name, client, ready, wake));
  lock_on_lost(client, &Handle::on_lost, handle.get());
  lock_on_lockspace(client, &Handle::on_lockspace, handle.get());
  handle->server_ = liblock::quiet_thread([self = handle.get()] { self->serve(); });
  return handle;
}

Handle::Handle(std::string name, lock_client* client, int ready, int wake)
    : name_(std::move(name)), client_(client), ready_(ready), wake_(wake) {}

Handle::~Handle() {
  close();
  ::close(ready_);
  ::close(wake_);
}

void Handle::close() {
  std::optional<std::thread> receiver;
  {
    const Guard guard(mutex_);
    if (std::exchange(closed_, true)) return;
    due_.clear();
    lower(ready_);
    receiver.swap(receiver_);
  }
  changed_.notify_all();
  raise(wake_);
  server_.join();
  if (receiver && receiver->get_id() == std::this_thread::get_id()) {
    receiver->detach();  // A callback closes its own handle; the thread ends when that returns.
  } else if (receiver) {
    receiver->join();
  }
  lock_close(client_);
}

// ---- The session's thread ----

// It does nothing but what keeps the session, and notes what is due for the program.
void Handle::serve() {
  serve_here();
  for (;;) {
    int timeout = 0;
    {
      const Guard guard(mutex_);
      if (closed_) return;
      timeout = lock_timeout_ms(client_);
      served_until_ =
          timeout < 0 ? base::Duration::max() : now() + std::chrono::milliseconds(timeout);
    }
    pollfd awaited[2] = {{lock_fd(client_), POLLIN, 0}, {wake_, POLLIN, 0}};
    poll(awaited, 2, timeout);
    lower(wake_);
    if (lock_dispatch(client_) != 0) {
      // The daemon refuses us for good, and whatever was asked has been answered by that.
      pollfd closing{wake_, POLLIN, 0};
      poll(&closing, 1, -1);
    }
  }
}

// After a request, with the mutex: the thread may have to wake sooner than it believed.
void Handle::asked() {
  const int timeout = lock_timeout_ms(client_);
  if (timeout >= 0 && now() + std::chrono::milliseconds(timeout) < served_until_) raise(wake_);
}

// A lockspace that is gone from this node, since its daemon was started anew, is joined again.
void Handle::on_lockspace(lock_client* client, const lock_lockspace_info* info, void*) {
  if (info->error != LOCK_ERROR_NOT_FOUND) return;
  lock_join_lockspace_async(
      client, info->lockspace, LOCK_JOIN_CREATE, permissions_for(info->lockspace, 0),
      [](lock_client*, int, const lock_grant*, void*) {}, nullptr);
}

// ---- What is due for the program ----

void Handle::tell(Due due) {
  if (closed_) return;
  due_.push_back(std::move(due));
  if (due_.size() == 1) raise(ready_);
  changed_.notify_all();
}

void Handle::deliver_one(Guard& guard) {
  Due due = std::move(due_.front());
  due_.pop_front();
  if (due_.empty()) lower(ready_);
  if (due.blocks) {
    // What was asked of the lock since makes it old.
    const auto found = locks_.find(due.lkid);
    if (found == locks_.end() || found->second.operations != due.operations) return;
  } else if (due.lksb != nullptr) {
    if (due.value && due.lksb->sb_lvbptr != nullptr) {
      std::memcpy(due.lksb->sb_lvbptr, due.value->data(), due.value->size());
    }
    due.lksb->sb_flags = static_cast<char>(due.notes);
    due.lksb->sb_status = due.status;
  }
  for (Waiter* waiter : due.waiters) {
    waiter->status = due.status;
    waiter->done = true;
  }
  if (!due.waiters.empty()) changed_.notify_all();
  if (due.function == nullptr) return;
  guard.unlock();
  due.function(due.arg);
  guard.lock();
}

void Handle::dispatch() {
  Guard guard(mutex_);
  for (std::size_t left = due_.size(); left > 0 && !due_.empty(); --left) deliver_one(guard);
}

// Callbacks run in the receiving thread, if there is one; who waits within it has to run them, too.
bool Handle::runs_callbacks_here() const {
  return !receiver_ || receiver_->get_id() == std::this_thread::get_id();
}

int Handle::wait(Waiter& waiter) {
  const auto self = shared_from_this();
  Guard guard(mutex_);
  while (!waiter.done && !closed_) {
    if (runs_callbacks_here() && !due_.empty()) {
      deliver_one(guard);
    } else {
      changed_.wait(guard);
    }
  }
  return waiter.done ? 0 : ENOTCONN;
}

int Handle::start_thread() {
  const Guard guard(mutex_);
  if (receiver_) return EEXIST;
  receiver_.emplace([self = shared_from_this()] { self->receive(); });
  return 0;
}

void Handle::receive() {
  Guard guard(mutex_);
  while (!closed_) {
    if (due_.empty()) {
      changed_.wait(guard);
    } else {
      deliver_one(guard);
    }
  }
}

// ---- The end ----

void Handle::release_by_force(const Lock& lock) {
  const auto gone = [](lock_client*, int, const lock_grant*, void* arg) {
    auto& self = *static_cast<Handle*>(arg);
    const Guard counted(self.mutex_);
    if (--self.giving_back_ % (kBatch / 2) == 0) self.changed_.notify_all();
  };
  if (lock_release_with_async(client_, &lock.grant, LKF_FORCEUNLOCK | LKF_IVVALBLK, nullptr, gone,
                              this) == 0) {
    ++giving_back_;
  }
}

// This frees the mutex, which the serving thread needs to renew the lease. `left` is 0 or half a
// batch. Returns false if the daemon does not answer.
bool Handle::await_releases(Guard& guard, int left) {
  asked();
  return changed_.wait_for(guard, kPatience, [&] { return giving_back_ <= left || closed_; });
}

void Handle::give_back() {
  Guard guard(mutex_);
  bool answers = true;
  for (auto at = locks_.begin(); at != locks_.end() && !closed_;) {
    const std::uint32_t lkid = at->first;
    Lock& lock = at->second;
    if ((lock.flags & LKF_PERSISTENT) == 0 || lock.state == State::waiting) {
      lock.unlocking = true;
      release_by_force(lock);
    }
    if (answers && giving_back_ >= kBatch) answers = await_releases(guard, kBatch / 2);
    at = locks_.upper_bound(lkid);
  }
  if (answers && !closed_) await_releases(guard, 0);
}

int Handle::purge(int node, int pid) {
  if (node < 0 || pid < 0) return EINVAL;
  lock_status_info status{};
  status.size = sizeof status;
  if (const int error = lock_status(client_, &status)) return errno_of(error);
  const auto of_node = static_cast<std::uint32_t>(node);
  const auto of_process = static_cast<std::uint32_t>(pid);
  if (node != 0 && of_node != status.node) {
    const int error = lock_drop_orphans_in(client_, name_.c_str(), of_node, of_process);
    return error == 0 ? 0 : errno_of(error);
  }
  if (pid != getpid()) return purge_orphans(client_, name_.c_str(), status.node, of_process);
  Guard guard(mutex_);
  const std::map<std::uint32_t, Lock> purged = std::exchange(locks_, {});
  lkids_.clear();
  bool answers = true;
  for (const auto& [lkid, lock] : purged) {
    if (closed_) return ENOTCONN;
    release_by_force(lock);
    for (Waiter* waiter : lock.waiters) *waiter = {true, EUNLOCK};
    if (answers && giving_back_ >= kBatch) answers = await_releases(guard, kBatch / 2);
  }
  changed_.notify_all();
  if (!closed_) asked();
  return 0;
}

}  // namespace compat
