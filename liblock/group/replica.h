// Tracks the program's copy of the state, and passes on only the views and messages that apply to
// it. While another copy is being fetched, they wait for it; without any, they are skipped.
#pragma once

#include <algorithm>
#include <map>
#include <optional>

#include "liblock/group/download.h"
#include "liblock/group/gate.h"

namespace liblock::group {

class Replica {
 public:
  Replica(const MemberConfig& config, Outbox& outbox, EventQueue& events)
      : config_(config), outbox_(outbox), events_(events), gate_(events) {}

  // The copy is described as it will be once the program has handled the queued events.
  Copy copy() const { return copy_; }
  const History& history() const { return history_; }
  const Lineage& lineage() const { return lineage_; }

  // Some member is known to have held this position.
  StatePosition highest() const { return std::max(highest_, lineage_.position); }
  void note_position(const StatePosition& held) { highest_ = std::max(highest_, held); }

  // Takes the next view or message of the stream. The control messages are Resume, Granted and
  // Refused.
  void apply(Event&& event);

  // The next event is `view`, at which the copy may be compared with others.
  void reach(const View& view);

  // What a choice says about the state that continues.
  struct Chosen {
    History history;
    Lineage lineage;
  };

  // The program's own copy, or the one that is arriving, continues. The next event must be `view`.
  void resume(const ViewId& view, const Chosen& chosen);

  // Another copy continues. With fetch(), the next event must be `view`.
  void set_aside(const MemberId& donor, const Chosen& chosen);
  void fetch(base::Duration now, TaskId task, const ViewId& view, const MemberId& donor,
             const Chosen& chosen);

  // ---- Grants ----

  // Whether a grant that lists this member is live, and the epoch of the last one.
  bool has_grant() const { return has_grant_; }
  std::uint64_t granted_epoch() const { return granted_epoch_; }

  // Returns the generation of that grant once the program has loaded its state, and otherwise 0.
  std::uint64_t complete_in() const {
    return has_grant_ && downloads_.empty() ? lineage_.position.generation : 0;
  }

  // Events wait for a grant, until release() passes them on without one. That must precede any task
  // that refers to the program's state.
  bool is_waiting() const { return !gate_.empty(); }
  bool has_waiting_write() const { return has_waiting_write_; }
  bool is_first_view_waiting() const { return is_first_view_waiting_; }
  void release(bool is_granted = false);
  void set_listed(bool is_listed);

  // ---- Transfers ----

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
  bool has_transfer() const { return !downloads_.empty(); }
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
    std::map<ViewId, Chosen> choices;  // These take effect when their views are applied.
  };

  void apply_control(const Message& message);
  void present(ViewPtr view);
  void end_grant(bool is_whole);
  void skip(Event event);
  void discard(EventQueue& queue);

  const MemberConfig& config_;
  Outbox& outbox_;
  EventQueue& events_;
  Copy copy_ = Copy::initial;
  History history_;
  Lineage lineage_;
  StatePosition highest_;
  std::optional<std::uint64_t> reported_gap_;

  Gate gate_;
  bool has_grant_ = false;
  std::uint64_t granted_epoch_ = 0;
  bool is_listed_ = false;
  bool is_refused_ = false;  // This refers to the last key view.
  bool has_waiting_write_ = false;
  bool is_first_view_waiting_ = false;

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
