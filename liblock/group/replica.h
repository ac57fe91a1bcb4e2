// Tracks the program's copy of the state, and passes on only the views and messages that apply to
// it. While another copy is being fetched, they wait for it; without any, they are skipped.
#pragma once

#include <map>
#include <optional>

#include "liblock/group/download.h"
#include "liblock/group/event_queue.h"

namespace liblock::group {

class Replica {
 public:
  Replica(const MemberConfig& config, Outbox& outbox, EventQueue& events)
      : config_(config), outbox_(outbox), events_(events) {}

  // The copy is described as it will be once the program has handled the queued events.
  Copy copy() const { return copy_; }
  const History& history() const { return history_; }

  // Takes the next view or message of the stream. The only control message is a Resume.
  void apply(Event event);

  // The program's own copy, or the one that is arriving, continues. The next event must be `view`.
  void resume(const ViewId& view, const History& history);

  // Another copy continues. The next event must be `view`.
  void fetch(base::Duration now, TaskId task, const ViewId& view, const MemberId& donor,
             const History& history);

  // Returns the transfer that is still arriving, or null.
  const Download* fetching() const { return fetch_ ? &downloads_.at(fetch_->task) : nullptr; }
  bool on_chunk(base::Duration now, const Chunk& chunk, base::Buffer message);
  void abort_fetch();

  // The stream has ended, and `unapplied` was its rest.
  void interrupt(EventQueue& unapplied);

  // The copy is unusable, so the program must not see the views and messages that are queued.
  void invalidate();

  // These serve the program's Load. It is loading from begin_load() until finish_load().
  bool has(TaskId task) const { return downloads_.contains(task); }
  bool is_loading() const { return loading_.has_value(); }
  void begin_load(TaskId task);
  base::Result<std::size_t, Error> read(base::Duration now, TaskId task,
                                        std::span<std::byte> buffer);

  // Returns whether the task was a load whose transfer is still valid.
  bool finish_load(base::Duration now, TaskId task);

  // Whether the program, rather than the donor, must act for a transfer to proceed.
  bool awaits_program() const;

  std::size_t bytes() const;

 private:
  struct Fetch {
    TaskId task{};
    std::map<ViewId, History> choices;  // These take effect when their views are applied.
  };

  void present(ViewPtr view);
  void skip(Event event);
  void discard(EventQueue& queue);

  const MemberConfig& config_;
  Outbox& outbox_;
  EventQueue& events_;
  Copy copy_ = Copy::initial;
  History history_;

  ViewPtr presented_;
  bool has_skipped_ = false;  // This and the next refer to the time since `presented_`.
  bool is_superseded_ = false;

  std::optional<Fetch> fetch_;
  EventQueue after_fetch_;
  EventQueue direct_;  // No state includes these messages, so they are postponed, not skipped.
  std::map<TaskId, Download> downloads_;
  std::optional<TaskId> loading_;
};

}  // namespace liblock::group
