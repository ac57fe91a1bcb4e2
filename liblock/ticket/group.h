// The ticket of lock_ticket_enter_group(). A background thread owns the connection, and turns its
// messages and views into items.
#pragma once

#include <optional>
#include <string_view>

#include "liblock/ticket/event_fd.h"

namespace liblock::ticket {

class Group : public Stream {
 public:
  using Stream::Stream;

  void start(const char* socket_path, const char* group, const char* name);
  void end() override;
  int send(lock_evs_guarantee guarantee, std::string_view message);
  bool has_unsent() const override;
  bool is_quorate() const { return is_quorate_ && entered_ != nullptr; }

 private:
  void run(Lock& lock, const char* socket_path, const char* name);
  int receive(Lock& lock, lock_evs* evs);
  static void on_message(lock_evs* evs, const lock_evs_delivery* delivery, void* argument);
  static void on_view(lock_evs* evs, const lock_evs_view* view, void* argument);
  static void on_configuration(lock_evs* evs, const lock_evs_configuration* configuration,
                               void* argument);
  static void on_quorum(lock_evs* evs, const lock_evs_ring* ring, int quorate, void* argument);

  lock_evs_group key_{};
  lock_evs_processor node_{};
  lock_evs* entered_ = nullptr;
  EventFd wake_;
  std::optional<Clock::time_point> leave_by_;  // It is set by end().
  bool has_left_ = false;
  bool is_quorate_ = false;

  // A delivery names only the node of its sender, so this count can be too low. The daemon's
  // acknowledgements are checked as well.
  std::size_t unreturned_ = 0;
  bool was_flushed_ = true;
};

}  // namespace liblock::ticket
