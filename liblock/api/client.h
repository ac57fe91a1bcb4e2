// The client behind the C interface: drives the machine with the system's clocks and sockets, lets
// threads wait for outcomes, and keeps callbacks until they are dispatched. It decides nothing
// about locks; the C interface is documented in liblock/include/liblock/lock.h.
//
// Of the threads that wait, one polls for all of them; when none does, a thread of the client's own
// keeps the session. The class is spread over client.cc (turning, and what is not about locks),
// client_renewal.cc (that thread), client_events.cc (what the machine tells), client_dispatch.cc,
// client_locks.cc and client_barriers.cc.
#pragma once

#include <liblock/barrier.h>
#include <liblock/lockspace.h>
#include <liblock/request.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "liblock/api/deadlock_log.h"
#include "liblock/api/due.h"
#include "liblock/api/hot_locks.h"
#include "liblock/api/link.h"
#include "liblock/api/loss_alarm.h"
#include "liblock/api/note_files.h"
#include "liblock/api/owner.h"
#include "liblock/api/polling.h"
#include "liblock/api/renewal.h"
#include "liblock/client/client_machine.h"
#include "liblock/client/event.h"

namespace liblock {

struct ClientOptions {
  std::vector<std::string> socket_paths;
  std::string command;
  Duration answer_timeout = std::chrono::seconds(5);
  bool query_only = false;
  bool quorum_now = false;
  bool under_rights = true;
  bool own_thread = true;
  protocol::WantedLease lease;
  std::optional<Duration> silence_max;  // None: the program need not make any call.
};

// A holder's wish to hear of those who wait for him.
struct Notify {
  lock_notify_fn* callback = nullptr;
  void* arg = nullptr;
  lock_range_notify_fn* range_callback = nullptr;  // If set, it is called instead.

  bool wanted() const { return callback != nullptr || range_callback != nullptr; }
};

// How a blocking call waits.
struct Waiting {
  std::optional<Duration> timeout;  // None: without end.
  const int* stop = nullptr;        // Not 0: ends the wait. Null: only lock_interrupt() does.
  std::uint64_t* id = nullptr;      // Where the request's id is told before the wait begins.
};

// Whom the outcome of a barrier is told in dispatch().
struct BarrierCallback {
  lock_barrier_fn* function = nullptr;
  void* arg = nullptr;
};

class Client {
 public:
  // `handle` is what callbacks are given.
  Client(lock_client* handle, ClientOptions options, protocol::Instance instance);

  // All of these are as in the headers, and answer their errors.
  int connect();
  void close(std::optional<base::NoteState> statement = {});
  int dispatch();

  // Makes asynchronous calls, and then runs the callbacks that are due without reading the socket.
  // A lock that is lent then costs no system call.
  void call_and_dispatch(const std::function<void()>& calls);

  // The program starts processes that may outlive it, so its exit proves nothing.
  void withhold_exit();

  // All those processes have ended, and the program will take no more locks.
  void declare_job_ended();

  // Answers the error, and keeps the reason for lock_advice().
  int refuse(int error, std::string advice);

  // No time-out: without end.
  using Timeout = std::optional<Duration>;

  int acquire(const LockRequest& request, const Waiting& how, Notify notify, lock_outcome& outcome);
  int acquire_async(const LockRequest& request, Notify notify, Callback callback,
                    std::uint64_t* id);

  // As many of `notify` and `outcomes` as there are parts.
  int acquire_all(const AllRequest& request, const Waiting& how, const std::vector<Notify>& notify,
                  std::vector<lock_outcome>& outcomes);
  int acquire_all_async(const AllRequest& request, const std::vector<Notify>& notify,
                        Callback callback, std::uint64_t* first);

  int convert(const lock_grant& grant, const LockConversion& conversion, const Waiting& how,
              Notify notify, lock_outcome& outcome);
  int convert_async(const lock_grant& grant, const LockConversion& conversion, Notify notify,
                    Callback callback);
  int release(const lock_grant& grant, LockFlags flags, const std::optional<ValueBlock>& value);
  int release_async(const lock_grant& grant, LockFlags flags,
                    const std::optional<ValueBlock>& value, Callback callback);
  int release_nowait(const lock_grant& grant, LockFlags flags,
                     const std::optional<ValueBlock>& value);
  int cancel(std::uint64_t id);
  int keep(const lock_grant& grant, std::uint32_t milliseconds, std::optional<Callback> callback);
  int end_own_holds(const lock_grant& grant);

  int drop_orphans(std::string_view lockspace, base::NodeId node, std::uint32_t pid,
                   std::optional<Callback> callback);
  int join(std::string_view lockspace, protocol::JoinKind kind, std::uint16_t permissions,
           std::optional<Callback> callback);
  int leave(std::string_view lockspace, bool force, std::optional<Callback> callback);
  int set_permissions(std::string_view lockspace, std::uint16_t permissions);

  // Returns 0, NOT_FOUND (the grant has ended), BUSY (the session has other locks), PERMISSION,
  // or an error of the connection.
  int revoke(const operations::Revoke& grant);

  int recover(const operations::Recover& step);
  int confirm_fencing(const operations::ConfirmFencing& machine);

  // These send all their requests before they wait, and return the first error. `grants` receives
  // the adoptions before that error, and later ones are retained again.
  int adopt_each(const std::vector<LockRequest>& adoptions, std::vector<lock_grant>& grants);
  int release_each(const std::vector<lock_grant>& grants);

  // Whether release_nowait() would return now, after it has begun to release this lock.
  bool is_release_sent(const lock_grant& grant);

  // Keeps the session alive for this long. Returns false if it is stopped or interrupted.
  bool pause(Duration time, const int* stop);

  // The result is empty if the lock is not held.
  std::optional<base::Range> range_of(const lock_grant& grant);

  // See ClientMachine::report_loss().
  void report_loss();

  // See protocol::OnlyBackground.
  void report_only_background();

  Duration granted_lease();

  // Says who has revoked the grant. The result is empty if it was not revoked.
  std::string revocation(const lock_grant& grant);

  // Without a callback the outcome waits for await_barrier().
  int arrive(const BarrierArrival& arrival, std::optional<BarrierCallback> callback,
             std::uint64_t* id);
  int wait_at_barrier(const BarrierArrival& arrival, Timeout timeout,
                      std::optional<BarrierEnd>& end);
  int await_barrier(std::uint64_t arrival, Timeout timeout, std::optional<BarrierEnd>& end);
  int leave_barrier(std::uint64_t generation, std::string_view value, Timeout timeout,
                    std::optional<BarrierEnd>& end);
  int leave_barrier_async(std::uint64_t generation, std::string_view value,
                          BarrierCallback callback);
  int withdraw(std::uint64_t arrival);
  int create_barrier(std::string_view lockspace, std::string_view barrier,
                     const protocol::BarrierConfig& config);
  int change_barrier(std::string_view lockspace, std::string_view barrier,
                     protocol::BarrierAttribute attribute, std::uint32_t value);
  int cancel_barrier(std::string_view lockspace, std::string_view barrier);
  int delete_barrier(std::string_view lockspace, std::string_view barrier, bool force);
  void on_barrier_broken(lock_barrier_broken_fn* callback, void* arg);

  int lost_fd();
  std::optional<lock_grant> next_lost();

  // These two may be called in a signal handler.
  void interrupt(bool on);
  void wake();

  void on_lost(lock_lost_fn* callback, void* arg);
  void on_jeopardy(lock_jeopardy_fn* callback, void* arg);
  void on_lockspace(lock_lockspace_fn* callback, void* arg);
  Duration valid_for(const lock_grant& grant);
  lock_health_state health(const lock_grant& grant);
  std::optional<Duration> timeout();
  lock_client_state state();
  bool is_queued(std::uint64_t request);
  std::optional<protocol::SessionId> session();
  std::string advice();

  // Returns the socket to the daemon, or -1. From now on, `share` receives each new socket before
  // anything is sent on it. It must not call the client, and may be empty.
  int share_sockets(std::function<void(int)> share);

  // Of this lock, or the last one; empty if none is known.
  DeadlockSteps deadlock(std::uint64_t lock);

  // Asks, and waits for the answer. The default time-out is that of the options.
  base::Result<protocol::Response, int> query(protocol::Request question, Timeout timeout = {});

  // Gives what a watch tells to `tell`, one by one and without holding anything, until that answers
  // something else than 0; nothing when `idle` has passed. Returns that answer, or an error.
  // `stop`: as in Waiting, but lock_interrupt() changes nothing.
  int watch(protocol::Watch wish, Timeout idle,
            const std::function<int(const protocol::Response* news)>& tell,
            const int* stop = nullptr);

  // A copy in a forked child: nothing else may be called then but close().
  bool forked() const;
  int poll_fd() const { return link_.poll_fd(); }

 private:
  // Somebody who waits for what becomes of a request: a thread, or a callback.
  struct Waiter {
    bool thread = false;
    bool done = false;
    bool conversion = false;
    bool delays_close = false;
    Callback callback;
    std::vector<lock_outcome> outcomes;  // Of each part one; before they are known, with their ids.
  };

  // Somebody who waits for the outcome of an arrival or of a leave, or is going to.
  struct BarrierWaiter {
    bool done = false;
    bool awaited = false;  // A thread is in it.
    bool leaves = false;
    std::optional<BarrierCallback> callback;
    int error = 0;
    std::optional<BarrierEnd> end;
  };

  // Whom a client tells of what nobody asked for.
  struct Listeners {
    lock_lost_fn* lost = nullptr;
    void* lost_arg = nullptr;
    lock_jeopardy_fn* jeopardy = nullptr;
    void* jeopardy_arg = nullptr;
    lock_lockspace_fn* lockspace = nullptr;
    void* lockspace_arg = nullptr;
    lock_barrier_broken_fn* broken = nullptr;
    void* broken_arg = nullptr;
  };

  using Lock = std::unique_lock<std::mutex>;

  // A call of the program, which holds the mutex but while it waits.
  class Call : public Lock {
   public:
    explicit Call(Client& client);
    ~Call();
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

   private:
    Client& client_;
  };
  Instant count_short_call();

  // client.cc. Works until `done` says so, or `until` on the boot clock has come; then false. After
  // work() the link has to be told whether there is anything to dispatch, as finish_turn() does.
  bool wait(Lock& lock, std::optional<Duration> until, const std::function<bool()>& done);
  void work();
  void work_if_due(Instant now);
  void read_if_lost(const lock_grant& grant);
  void connect_if_wanted();
  void read_all();
  void finish_turn();
  void pass_on();
  void set_signs();
  bool may_confirm_later(const lock_grant& grant) const;
  void await_releases(Lock& lock);
  int error_of(CallError error) const;
  int unavailable() const;
  int end_of_watch() const;

  // client_renewal.cc. Has a thread that keeps what is about to be asked for.
  int keep_renewed();
  void renew();
  bool renew_once(Lock& lock, Duration& relied_on);
  void note_turn();

  // client_events.cc
  void on(const Opened&) { refused_ = 0; }
  void on(const Closed&) {}
  void on(const GrantLost& lost);
  void on(const JeopardyBegan&) { on_jeopardy_news(true); }
  void on(const JeopardyEnded&) { on_jeopardy_news(false); }
  void on(const SessionLost&);
  void on(const Revoked& revoked) { revoked_ = revoked; }
  void on(const Granted& granted);
  void on(const GrantedAll& granted);
  void on(const Failed& failed);
  void on(const Converted& converted);
  void on(const ConversionFailed& failed);
  void on(const Released& released);
  void on(const Blocked& blocked);
  void on(const Done& done);
  void on(const BarrierEnded& ended);
  void on(const BarrierFailed& failed);
  void on(const BarrierBroken& broken);
  void on(const LockspaceChanged& changed);
  void on(const LockspaceGone& gone);
  void on(const QueryAnswered& answered);
  void on(const Watched& watched);
  void on(const Refused& refused);
  void on(const Disabled& disabled);
  void on_jeopardy_news(bool jeopardy);
  int error_of(Failure failure) const;
  Waiter* waiter_of(std::uint64_t id);
  void complete(RequestId operation, std::vector<lock_outcome> outcomes);

  // client_dispatch.cc
  void tell_all(std::optional<Call>& call);
  void tell(const Due& due, const Listeners& listeners);
  void tell_lockspaces(const Due& due, const Listeners& listeners);
  void tell_blocked(std::uint64_t lock, const Due::Notices& notices);
  void tell(const Completion& completion);
  void tell(const BarrierCompletion& completion, const Listeners& listeners);

  // client_locks.cc
  template <typename Asked>
  int refused(CallError error, const Asked& request);
  int refused(CallError error, RequestId acquire, const LockConversion& conversion);
  std::optional<Granted> take_lent(Instant now, const LockRequest& request);
  ClientMachine::Asked begin_acquire(const LockRequest& request);
  bool await_hot_release(Lock& lock, const LockRequest& request);
  int untold();
  template <typename Outcome>
  int complete_at_once(RequestId operation, const Callback& callback, const Outcome& outcome);
  void await(RequestId operation, std::size_t parts);
  int wait_for_acquire(Lock& lock, RequestId first, Waiting how, bool at_once,
                       std::vector<lock_outcome>& outcomes);
  int may_wait(const Waiting& how, bool at_once);
  bool stopped(const int* stop) const;
  void withdraw(Lock& lock, RequestId operation, RequestId acquire);
  int recheck(std::vector<lock_outcome>& outcomes);
  lock_outcome as_held(RequestId acquire, int error) const;
  void forget_notify(const std::vector<lock_outcome>& outcomes);
  bool give_back_lent(const lock_grant& grant, LockFlags flags);
  ClientMachine::Asked begin_release(const lock_grant& grant, LockFlags flags,
                                     const std::optional<ValueBlock>& value);
  int wait_for_answer(Lock& lock, RequestId operation);
  int finish(Lock& lock, const base::Result<RequestId, CallError>& asked,
             const std::optional<Callback>& callback);

  // client_barriers.cc
  bool full_of_outcomes(const BarrierArrival& arrival) const;
  int take_outcome(BarrierWaiter waiter, std::optional<BarrierEnd>& end);
  int wait_or_withdraw(Lock& lock, RequestId arrival, Timeout timeout,
                       std::optional<BarrierEnd>& end);
  void complete(RequestId operation, int error, std::optional<BarrierEnd> end);

  lock_client* const handle_;
  const ClientOptions options_;
  const Owner owner_;

  std::atomic<bool> interrupted_{false};

  std::mutex mutex_;  // Guards all below.
  Polling polling_;
  Link link_;
  std::function<void(int)> share_socket_;
  ClientMachine machine_;
  NoteFiles notes_;
  bool something_read_ = false;  // Since pass_on().
  int connect_errno_ = 0;        // Of the last attempt; 0 if it succeeded.
  int refused_ = 0;              // The last refusal, as an error; 0 since we were welcome.
  int disabled_ = 0;             // The final refusal, as an error.
  std::string advice_;
  Revoked revoked_;                      // The last revocation.
  std::map<RequestId, Waiter> waiters_;  // By what they wait for: acquire, conversion, release, ...
  std::map<RequestId, Notify> notify_;   // By lock.
  std::map<RequestId, BarrierWaiter> barrier_waiters_;  // By arrival, or leave.
  std::map<std::uint32_t, std::optional<protocol::Response>> answers_;
  std::deque<protocol::Response> news_;  // Of the watch.
  DeadlockLog deadlocks_;
  HotLocks hot_;
  Listeners listeners_;
  Due due_;
  int dispatching_ = 0;  // Calls that tell what is due.
  LossAlarm alarm_;
  Renewal renewal_;
};

}  // namespace liblock
