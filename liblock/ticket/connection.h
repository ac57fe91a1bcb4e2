// A lock_client that stays open while any operation uses it.
//
// Of the threads that wait, the first polls and dispatches for all, so a lone thread gets its
// answer without a thread switch. An event loop never polls, because other threads would depend on
// it while it runs the program's code. A background thread, the pump, waits in its place.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "liblock/ticket/event_fd.h"

namespace liblock::ticket {

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  explicit Connection(lock_client* handle);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  bool is_usable() const { return wake_.fd() >= 0; }
  lock_client* handle() const { return handle_; }
  void mark_stopped() { has_stopped_ = true; }

  // Whoever makes `done` true must notify `changed` and call wake_if_polling() with it.
  void wait(Lock& lock, std::condition_variable& changed, Clock::time_point until,
            const std::function<bool()>& done);
  void wake_if_polling(const std::condition_variable& changed);

  void use_pump();
  void release_pump() { --pump_users_; }

  // Runs blocking queries in the background, one at a time.
  void enqueue(std::function<void(Lock&, lock_client*)> query);

  // The owners that hold or wait for locks, for deadlock detection.
  void add_owner(std::uint64_t owner) { ++owners_[owner]; }
  void remove_owner(std::uint64_t owner);
  bool has_owner(std::uint64_t owner) const { return owners_.contains(owner); }

 private:
  void poll(Lock& lock, Clock::time_point until);

  lock_client* const handle_;
  EventFd wake_;
  std::list<std::condition_variable*> waiters_;
  bool polling_ = false;
  bool has_stopped_ = false;
  std::size_t pump_users_ = 0;
  bool pump_runs_ = false;
  std::deque<std::function<void(Lock&, lock_client*)>> queries_;
  std::map<std::uint64_t, std::size_t> owners_;
};

// The ticket of lock_ticket_connect().
class Connecting : public Operation {
 public:
  using Operation::Operation;

  void start(const lock_options& options);
  void end() override { connection_.reset(); }
  int obstacle() const override;

  // This is null until the attempt has succeeded.
  const std::shared_ptr<Connection>& connection() const { return connection_; }

 private:
  std::shared_ptr<Connection> connection_;
  bool awaits_quorum_ = false;
};

// A copy of a C string that may be null, for a background thread.
class OptionalText {
 public:
  explicit OptionalText(const char* text) {
    if (text != nullptr) text_ = text;
  }
  const char* get() const { return text_ ? text_->c_str() : nullptr; }

 private:
  std::optional<std::string> text_;
};

}  // namespace liblock::ticket
