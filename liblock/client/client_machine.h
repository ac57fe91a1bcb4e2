// One client of a lock daemon as a pure state machine: the session's life, retries that execute
// once, and what is held until when. It owns no socket, clock or randomness; the C library and the
// simulator drive it. Sessions are described in locks.md, deadlines in safety.md; safety
// rules 50, 49, 13 and 12.
//
// After each input the driver drains poll_event() and poll_transmit(), looks at wants_connection(),
// and asks next_timeout() again. `now` must be read after the bytes of an input were read, and
// before the bytes of poll_transmit() are written. Not thread-safe; nothing blocks; nothing calls
// out.
//
// This class is the door: it has a function for each thing that a program can ask, and passes it on
// to the part that does it. Its own work is what concerns several parts: a lost lease, a lost
// session, a client that is closed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/time.h"
#include "liblock/client/barriers.h"
#include "liblock/client/client_config.h"
#include "liblock/client/common.h"
#include "liblock/client/conversions.h"
#include "liblock/client/daemon_connection.h"
#include "liblock/client/event.h"
#include "liblock/client/grants.h"
#include "liblock/client/lent_locks.h"
#include "liblock/client/locks.h"
#include "liblock/client/lockspaces.h"
#include "liblock/client/questions.h"
#include "liblock/client/session.h"
#include "liblock/client/unconfirmed_locks.h"
#include "liblock/protocol/messages.h"

namespace liblock {

class ClientMachine {
 public:
  using Asked = base::Result<RequestId, CallError>;

  explicit ClientMachine(ClientConfig config);

  // ---- The driver ----

  // Whether the driver should open a connection, or keep the one it has. When it says no while
  // there is one, the driver closes it and calls handle_disconnected(). The end of a connection
  // frees the client's locks at once. So a connection that is of no use any more is kept, mute, as
  // long as a grant is relied upon, and for the margin after that [safety rule 11].
  bool wants_connection() const { return connection_.wanted(held() > 0 || session_.in_margin()); }

  // Only while wants_connection() says so. `pid` is the id by which the other end of the socket
  // knows this process, or 0 if that cannot be determined.
  void handle_connected(Instant now, std::uint32_t pid = 0);
  void handle_bytes(Instant now, base::Bytes bytes);

  // The connection ended, or could not be opened.
  void handle_disconnected(Instant now);

  // To be called when next_timeout() is reached; calling it early is harmless.
  void handle_timeout(Instant now);

  // When handle_timeout() is wanted, on the boot clock; none if nothing is awaited.
  std::optional<Duration> next_timeout() const;

  // Bytes to write to the connection, all that there are. At most some 100 KiB are on their way at
  // a time, since a client waits for answers.
  std::optional<base::Buffer> poll_transmit() { return connection_.poll_transmit(); }

  std::optional<Event> poll_event();

  // The program calls its client, and returns: for silence_max, and for who asks how long ago that
  // was.
  void begin_call(Instant now);
  void end_call(Instant now) { session_.calls().end(now); }

  // Ends the session. Nothing is held any more; Closed follows when the daemon knows or is gone.
  void close(Instant now);

  // ---- Locks ----

  // Asks for a lock; an event with this id follows. Ids are not used twice.
  Asked acquire(Instant now, LockRequest request) {
    return call(now, [&] { return locks_.acquire(std::move(request)); });
  }
  Asked acquire(Instant now, std::string_view lockspace, std::string_view resource,
                protocol::Mode mode, bool no_queue) {
    return acquire(now, {std::string(lockspace), std::string(resource), mode,
                         no_queue ? base::lock_flag::no_queue : 0});
  }

  // Asks for several at one moment; their ids are the one returned and those that follow.
  // GrantedAll or one Failed follows.
  Asked acquire_all(Instant now, AllRequest request) {
    return call(now, [&] { return locks_.acquire(std::move(request)); });
  }

  // Takes a lock that the daemon has lent to this client: at once, without a message or an event.
  // None: ask for it by acquire(). `read_clocks` is called after the lock was taken.
  std::optional<Granted> take_lent(Instant now, const LockRequest& request,
                                   const std::function<Instant()>& read_clocks);

  // Gives it back in the same way. False, and nothing has happened: release() it.
  bool give_back_lent(Instant now, RequestId acquire) {
    return call(now, [&] { return lent_.give_back(acquire); });
  }

  // The places for what is lent came with the last bytes of this connection.
  void attach(std::shared_ptr<protocol::LentPlaces> places) { lent_.attach(std::move(places)); }

  // Another mode or range for a grant; the id is of the conversion. Until its event it is held as
  // it was.
  Asked convert(Instant now, RequestId acquire, const LockConversion& conversion) {
    return call(now, [&] { return conversions_.convert(acquire, conversion); });
  }

  // Gives a grant back: from now on it is not held; Released follows, with the id returned. With
  // `force` also a request that waits, or a lock that converts: they fail first, as cancelled.
  // With lock_flag::lost, a retaining lockspace keeps the lock.
  Asked release(Instant now, RequestId acquire, LockFlags flags = 0,
                const std::optional<ValueBlock>& value = {}) {
    return call(now, [&] { return locks_.release(acquire, flags, value); });
  }

  // Takes back a request that waits, or a conversion of the lock. Its event follows: that it failed
  // as cancelled, or what came first.
  base::Result<void, CallError> cancel(Instant now, RequestId acquire) {
    return call(now, [&] { return locks_.cancel(acquire); });
  }

  // No event about this acquire or its release is wanted any more. It is given back, whether it
  // waits or is granted, before anything that is asked for later: it is in nobody's way then.
  void forget(Instant now, RequestId acquire) {
    call(now, [&] { locks_.forget(acquire); });
  }

  // The same of a conversion or an arrival at a barrier, which is taken back if that is possible,
  // and of anything else: it goes on.
  void forget_operation(Instant now, RequestId operation);

  // For how long the grant is certainly still held; zero if it is not.
  Duration valid_for(Instant now, RequestId acquire) const;

  // The grant as it is known; null if it is none (any more). Valid until the next input.
  const Grant* grant(RequestId acquire) const { return grants_.find(acquire); }

  std::size_t held() const { return grants_.size(); }

  // For how long all that is held is certainly held; none if nothing is.
  std::optional<Duration> held_for(Instant now) const;

  // Whether the lease stands still (liblock/client/event.h, JeopardyBegan), by what was known at
  // `now`.
  bool in_jeopardy(Instant now) const;

  // The program has stopped its work because the deadline was near. The daemon counts and logs its
  // locks as lost, and their releases will say so, but they are still held.
  void report_loss(Instant now);

  // See protocol::OnlyBackground.
  void report_only_background(Instant now) {
    call(now, [&] { session_.report_only_background(); });
  }

  // A driver calls this after GrantLost if it has not passed the grant on to the program. The lock
  // then needs no recovery, unless it was adopted. The call has no effect after the margin.
  void note_unreported(RequestId acquire) { common_.requests.note_unreported(acquire); }

  // ---- Notes [safety rule 132] ----

  // The daemon has passed a note with the last bytes. The driver calls this before it handles them,
  // and keeps the descriptor if the result is true.
  bool take_note(const base::NoteName& name);

  // The driver writes the updates into the notes after each input.
  HolderNotes& notes() { return common_.notes; }

  // ---- Lockspaces and administration: Done follows ----

  Asked drop_orphans(Instant now, std::string_view lockspace, base::NodeId node,
                     std::uint32_t pid) {
    return call(now, [&] { return lockspaces_.drop_orphans(lockspace, node, pid); });
  }

  // Whether the cluster has queued this request, and still renews the session.
  bool is_queued(Instant now, RequestId request) const {
    return !common_.requests.awaits_first_answer(request) && session_.is_renewed(now);
  }

  // Asks for a minimum hold. The outcome is Done.
  Asked keep(Instant now, const operations::KeepLock& request) {
    return call(now, [&] { return locks_.keep(request); });
  }

  Asked join(Instant now, std::string_view lockspace, protocol::JoinKind kind,
             std::uint16_t permissions) {
    return call(now, [&] { return lockspaces_.join(lockspace, kind, permissions); });
  }
  Asked leave(Instant now, std::string_view lockspace, bool force) {
    return call(now, [&] { return lockspaces_.leave(lockspace, force); });
  }
  Asked set_permissions(Instant now, std::string_view lockspace, std::uint16_t permissions) {
    return call(now, [&] { return lockspaces_.set_permissions(lockspace, permissions); });
  }

  Asked revoke(Instant now, const operations::Revoke& grant) {
    return call(now, [&] { return lockspaces_.revoke(grant); });
  }

  Asked recover(Instant now, const operations::Recover& step) {
    return call(now, [&] { return lockspaces_.recover(step); });
  }
  Asked confirm_fencing(Instant now, const operations::ConfirmFencing& machine) {
    return call(now, [&] { return lockspaces_.confirm_fencing(machine); });
  }

  // ---- Barriers ----

  // Arrives at a barrier: BarrierEnded or BarrierFailed follows. Of two steps, who was released is
  // inside then.
  Asked arrive(Instant now, const BarrierArrival& arrival) {
    return call(now, [&] { return barriers_.arrive(arrival); });
  }

  // Asks to leave, or goes on with a leave that was forgotten: BarrierEnded or BarrierFailed
  // follows; at once, if the outcome has been told already.
  Asked leave_barrier(Instant now, protocol::BarrierGeneration generation, std::string_view value) {
    return call(now, [&] { return barriers_.leave(generation, value); });
  }

  // Takes an arrival back: it fails as cancelled, unless its outcome came first.
  base::Result<void, CallError> withdraw(Instant now, RequestId arrival) {
    return call(now, [&] { return barriers_.withdraw(arrival); });
  }

  // Done follows.
  Asked create_barrier(Instant now, std::string_view lockspace, std::string_view barrier,
                       const protocol::BarrierConfig& config) {
    return call(now, [&] { return barriers_.create(lockspace, barrier, config); });
  }
  Asked change_barrier(Instant now, std::string_view lockspace, std::string_view barrier,
                       protocol::BarrierAttribute attribute, std::uint32_t value) {
    return call(now, [&] { return barriers_.change(lockspace, barrier, attribute, value); });
  }
  Asked cancel_barrier(Instant now, std::string_view lockspace, std::string_view barrier) {
    return call(now, [&] { return barriers_.cancel(lockspace, barrier); });
  }
  Asked delete_barrier(Instant now, std::string_view lockspace, std::string_view barrier,
                       bool force) {
    return call(now, [&] { return barriers_.remove(lockspace, barrier, force); });
  }

  // Of barriers, to come or not taken by a leave: at most kOutcomesMax.
  std::size_t outcomes() const { return barriers_.outcomes(); }

  // ---- Questions ----

  // List, Show, or a query without arguments; its `query` is set here. QueryAnswered follows. Of a
  // Watch, of which there is one at a time, Watched follows again and again, across connections,
  // until it is forgotten.
  base::Result<std::uint32_t, CallError> query(Instant now, protocol::Request question) {
    return call(now, [&] { return questions_.ask(std::move(question)); });
  }
  void forget_query(Instant now, std::uint32_t query) {
    call(now, [&] { questions_.forget(query); });
  }

  // ---- How it stands ----

  const ClientConfig& config() const { return common_.config; }

  // Connected, and greeted by the daemon.
  bool open() const { return connection_.open(); }

  // Whether the daemon has said anything at all on this connection.
  bool heard() const { return connection_.talking() && connection_.state().heard; }

  // The session that requests and grants belong to now.
  std::optional<protocol::SessionId> session() const { return session_.id(); }

  // What was heard last: whether anything can be granted now.
  bool primary() const { return connection_.talking() && connection_.state().primary; }

  // Whether the session is open, and has the lease that the program has asked for.
  bool ready() const { return open() && !connection_.state().awaits_lease; }

  // The lease that the daemon has granted, or zero if the program has not asked for one.
  Duration granted_lease() const { return session_.granted_lease(); }

  // Whether the session was renewed within the node's lease.
  bool has_lease(Instant now) const { return session_.is_renewed(now); }

  // How long a lock must stay blocked after a deadline. It is known before the first grant.
  Duration margin() const { return session_.margin(); }

  // Whether anybody counts on the session: something is held, joined, waited for or on its way.
  bool relied_on() const;

  // Whether the daemon has nothing to answer for the session's life, and no request is left to
  // send.
  bool settled() const {
    return open() && !connection_.state().keepalive && common_.requests.all_sent();
  }

  // Whether poll_event() has something that is not about jeopardy.
  bool has_news() const { return !common_.events.empty(); }

 private:
  // The deadline comes before anything else: bytes that were read late must not revive what was
  // lost while we slept.
  void begin(Instant now);
  void flush();
  bool has_unreleased_loss() const;

  template <typename What>
  std::invoke_result_t<const What&> call(Instant now, const What& what) {
    begin(now);
    struct AtEnd {
      ClientMachine& machine;
      ~AtEnd() {
        if (std::exchange(machine.common_.to_send, false)) machine.flush();
      }
    } at_end{*this};
    return what();
  }

  template <typename Message>
  void on(const Message& message);
  void on(const protocol::Welcome& welcome);
  void on(const protocol::Refused& refused);
  void on(const protocol::Reply& reply);
  void on(const protocol::Lost& lost);
  void on(const protocol::Revoked& revoked);

  void tell_jeopardy();
  void lose_session();
  void end_commands_of_session(Failure failure);
  void disable(protocol::Refusal refusal, const std::string& advice);

  // From below: each uses only what stands above it here.
  Common common_;
  DaemonConnection connection_;
  Session session_;
  Grants grants_;
  Conversions conversions_;
  Locks locks_;
  LentLocks lent_;
  UnconfirmedLocks unconfirmed_;
  Lockspaces lockspaces_;
  Barriers barriers_;
  Questions questions_;

  bool jeopardy_told_ = false;  // Began, and has not ended.
};

}  // namespace liblock
