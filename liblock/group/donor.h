// The sending end of state transfers. Each Save is streamed to all its joiners at the speed of the
// slowest one.
#pragma once

#include <map>
#include <vector>

#include "liblock/group/event_queue.h"
#include "liblock/group/member.h"
#include "liblock/group/outbox.h"

namespace liblock::group {

class Donor {
 public:
  Donor(const MemberConfig& config, Outbox& outbox, EventQueue& events)
      : config_(config), outbox_(outbox), events_(events) {}

  // Queues a Save. begin() is called when the program has taken it.
  void start(base::Duration now, TaskId task, const ViewId& view,
             const std::vector<MemberId>& joiners);
  void begin(base::Duration now, TaskId task);
  base::Result<std::size_t, Error> write(base::Duration now, TaskId task, base::Bytes bytes);
  void finish(base::Duration now, TaskId task, bool ok);

  void on_credit(base::Duration now, const MemberId& joiner, const Credit& credit);

  // Removes a joiner from the transfer of one view, or from all.
  void drop(base::Duration now, const MemberId& joiner, std::optional<ViewId> view = std::nullopt);
  void abort_all(Abort::Why why);

  // Keeps only the saves that the program has begun.
  void abort_waiting();

  // Sends keep-alives and checks the time-outs. The program last did something at `active_at`.
  void tick(base::Duration now, base::Duration active_at);

  bool has(TaskId task) const { return transfers_.contains(task); }
  bool is_busy() const { return !transfers_.empty(); }
  bool is_saving() const;
  bool has_failed() const { return has_failed_; }  // This refers to the last save.
  std::size_t bytes() const;

 private:
  struct Transfer {
    ViewId view;
    std::map<MemberId, std::uint64_t> limits;  // The limit is 0 until the joiner is ready.
    std::uint64_t sent = 0;
    base::Buffer unsent;
    bool has_begun = false;
    bool has_finished = false;
    base::Duration progress_at{};
    base::Duration sent_at{};

    std::uint64_t limit() const;
    std::vector<MemberId> joiners() const;
  };

  void send(base::Duration now, Transfer& transfer, bool is_last);
  void fail(Transfer& transfer, Error why);
  void drop_stalled_joiners(Transfer& transfer);
  void sweep(base::Duration now);

  const MemberConfig& config_;
  Outbox& outbox_;
  EventQueue& events_;
  std::map<TaskId, Transfer> transfers_;
  bool has_failed_ = false;
};

}  // namespace liblock::group
