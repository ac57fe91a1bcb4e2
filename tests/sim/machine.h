// One simulated machine: its clocks and its disk, and the life of the daemon that runs on it, if it
// runs. Crashing ends the life; pausing stops it while the world goes on.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "evs/net/sealer.h"
#include "evs/node.h"
#include "lockd/backlog.h"
#include "lockd/daemon.h"
#include "tests/sim/disk.h"
#include "tests/sim/note_files.h"
#include "tests/sim/plain_wire.h"
#include "tests/sim/run_options.h"
#include "tests/sim/seal_checker.h"
#include "tests/sim/virtual_clock.h"
#include "tests/sim/work_checker.h"

namespace sim {

// What a machine does, told as it happens.
class MachineObserver : public virtual lockd::ReplicaObserver {
 public:
  virtual void on_trace(std::size_t node, const evs::TraceRecord& record) = 0;
  virtual void on_event(std::size_t node, const evs::Event& event) = 0;
  virtual void on_transmit(std::size_t node, evs::NodeMask to, const base::Buffer& sealed) = 0;
  virtual void on_multicast(std::size_t node, evs::Service service, base::Bytes payload) = 0;
  // The daemon is about to get this event, which the observer may change. Returns how long the
  // daemon is busy first, while its ring goes on.
  virtual Duration before_daemon(std::size_t node, evs::Event& event) = 0;

  virtual void on_life_ends(std::size_t node) = 0;
  virtual void on_last_event(std::size_t node, const evs::Event& event) = 0;  // Of Node::finish().
  virtual void on_table_restored(std::size_t node, const base::Processor& predecessor) = 0;
  virtual void on_record_write(std::size_t node, std::uint64_t id) = 0;
  virtual void on_hold_write(std::size_t node, std::uint64_t number) = 0;

  // The daemon sends, receives or stores these bytes, whose layout other releases rely on.
  virtual void on_bytes(std::size_t node, const char* kind, base::Bytes bytes) = 0;
  virtual void on_output(std::size_t node, lockd::ConnectionId connection, base::Bytes bytes,
                         bool close) = 0;

  // False if the client can not have them.
  virtual bool on_places(lockd::ConnectionId connection,
                         std::shared_ptr<liblock::protocol::LentPlaces> places) = 0;
};

class Machine : private evs::TraceSink {
 public:
  Machine(std::size_t index, const RunOptions& options, base::Random random,
          SealChecker& seal_checker, MachineObserver& observer);

  void start(Duration true_time);
  void crash();

  // Every third start of the daemon follows a reboot, unless the run is about saved tables.
  std::uint64_t boots() const {
    if (notes) return notes->boot;
    const bool stays_up = options_.has_restarts() || (options_.plan && !options_.plan->reboots);
    return (stays_up ? 0 : (lives_ + options_.seed + index_) / 3) + extra_boots_;
  }
  void reboot() {
    ++extra_boots_;
    if (notes) notes->reboot();
  }

  // Only the workload `recovery` has these. A reboot then ends all programs on the machine.
  std::shared_ptr<NoteFiles> notes;
  std::uint64_t machine_id = 0;

  // Only the workload `groups` has these. Their boot changes only if the machine has an id.
  std::shared_ptr<NoteFiles> copy_notes;

  // An orderly stop has two steps, like Service::stop() and Service::end() in lockd/shell/.
  void stop(Duration true_time);
  bool leaving() const { return leaving_; }
  bool may_leave(Duration true_time) const;
  void leave(Duration true_time, bool disk_works);

  // The saved table lies in a memory file system, so it is lost in a reboot and no part of a Disk.
  struct SavedFile {
    base::Buffer bytes;
    base::Processor writer;
    std::uint64_t boot = 0;
  };
  std::optional<SavedFile> saved_file;

  // While down: there is a new disk, with an empty record on it; or an old one is back.
  void new_disk(lockd::RecordRole role);
  void swap_disk(Disk& other) { std::swap(disk_, other); }
  const Disk& disk() const { return disk_; }

  // While down: the record knows of this epoch; the configuration lists these nodes.
  void was_active(std::uint64_t epoch, const lockd::MemberSetPtr& set);
  void list(std::vector<lockd::ReplicaNode> listed);
  bool lists(const std::vector<lockd::ReplicaNode>& nodes) const;

  // While down: the machine becomes a founder of a recovered cluster, or is wiped to join it.
  void recover(Duration true_time, const lockd::ClusterId& cluster);
  void wipe(const lockd::ClusterId& cluster);
  const lockd::ClusterId& cluster() const { return cluster_; }

  // While down: this token time-out, and the other times as lockd derives them. Zero is the
  // default.
  void set_token_timeout(Duration timeout);

  // These edit lease_ms and lease_max_ms. Only the limit can change while the daemon runs.
  void set_lease(Duration lease) { lease_ = lease; }
  void set_lease_limit(Duration true_time, Duration limit);
  Duration lease_limit() const;

  // While down: `lockd init` records the limit, so that a founding waits for it.
  void record_lease_limit();

  // While down: the newest version of the daemon replaces that of the last release.
  void update() {
    reads_ = lockd::kNewestFormat;
    installed_.reset();
  }
  void install_for_next_start(lockd::Format reads) { installed_ = reads; }
  lockd::Format reads() const { return reads_; }
  bool has_only_newest_version() const {
    return std::min(reads_, installed_.value_or(reads_)) == lockd::kNewestFormat;
  }

  // Only the newest version is given the hold.
  bool holds_format() const { return options_.format_held && !update_confirmed_; }
  void confirm_update(Duration true_time);

  // The daemon receives the notice of another one.
  void hear(Duration true_time, const Machine& sender);

  // A person wants another member set.
  void change_members(Duration true_time, const lockd::MemberSet& set);
  void order(Duration true_time, const lockd::Command::Body& command);
  liblock::protocol::ChangeAnswer change_callers(Duration true_time,
                                                 const liblock::protocol::ChangeCallers& request);

  // Returns the sets that may still reach a disk because of this machine: those in its unfinished
  // write, and the one that its table wants. A crashed daemon may have sent the latter to others.
  std::vector<lockd::MemberSetPtr> pending_sets() const;

  void receive(Duration true_time, const base::Buffer& datagram);
  void handle_timeout(Duration true_time);
  void record_written(Duration true_time, std::uint64_t id);

  // An attempt at this write fails, and may leave any part of it on the disk. False if the write is
  // not under way.
  bool record_failed(std::uint64_t id);

  // The same for the minimum holds. A file is damaged only while the machine is down.
  void holds_written(Duration true_time, std::uint64_t number);
  bool holds_failed(std::uint64_t number);
  void damage_holds(Duration true_time, base::Random& random);

  void connect(Duration true_time, lockd::ConnectionId connection, const lockd::Peer& peer);
  void client_bytes(Duration true_time, lockd::ConnectionId connection, base::Bytes bytes);
  void client_gone(Duration true_time, lockd::ConnectionId connection, lockd::HangUp how);

  // For a run without daemons.
  bool multicast(Duration true_time, evs::Service service, base::Bytes payload);

  bool running() const { return life_ != nullptr; }
  const evs::Node& node() const { return life_->node; }
  const lockd::Daemon& daemon() const { return *life_->daemon; }
  base::Processor processor() const { return life_->node.self(); }
  const evs::net::Opener& opener() const { return life_->opener.opener(); }
  const evs::net::Sealer& sealer() const { return life_->sealer; }
  const VirtualClock& clock() const { return clock_; }
  std::uint64_t clock_ceiling(Duration true_time) const;

  // The true time of the next deadline; none while down.
  std::optional<Duration> next_timeout() const;

  bool paused = false;
  bool has_backlog() const { return life_->backlog && !life_->backlog->empty(); }

  const std::optional<std::string>& long_step() const { return life_->work.violation(); }
  void end_command(std::uint64_t records) { life_->work.end_command(records); }

  // Epochs repeat after a disaster. This is added to their numbers for the checkers.
  std::uint64_t epoch_offset = 0;

  // Deadlines set before this number are void.
  std::uint64_t timer_number = 0;
  std::pair<std::uint64_t, Duration> timer;  // The number and the time of the last one.

 private:
  struct Life {
    Life(const evs::Config& config, base::Random& random, Instant now, SealChecker& seal_checker,
         evs::TraceSink* trace, std::uint32_t number);

    evs::net::Salt salt;
    evs::net::Sealer sealer;
    CheckedOpener opener;
    PlainWire plain_wire;
    evs::Node node;
    std::optional<lockd::Daemon> daemon;
    std::optional<lockd::Backlog> backlog;
    WorkChecker work{1};
    Duration spent{};       // The time that long steps have taken in this turn.
    Duration busy_until{};  // On the boot clock. No event is applied before.
    Duration next_step{};   // On the boot clock. Work in steps continues then.
    std::optional<lockd::MemberSetPtr> policy_of;  // The ring member has the policy of this set.
  };

  void record(const evs::TraceRecord& record) override;
  void send(evs::net::RecordType type, evs::NodeMask to, base::Bytes text);
  void drain(Instant now);
  std::optional<lockd::RecordWrite> poll_record_write();
  void load_table();
  void load_holds(Duration true_time);
  void save_table(Instant now, bool disk_works);
  void hand_out(lockd::Daemon& daemon);
  void drain_into_daemon(Instant now);
  void apply_events(Instant now);
  Duration read_work_clock();
  Duration time_of_work() const;
  bool follow_members(Instant now);
  base::WallTime wall_time(Duration true_time) const;

  std::size_t index_;
  const RunOptions& options_;
  base::Random random_;
  VirtualClock clock_;
  SealChecker& seal_checker_;
  MachineObserver& observer_;
  evs::Config config_;
  std::vector<base::NodeId> machines_;  // All that there are.
  std::vector<lockd::ReplicaNode> listed_;
  std::uint32_t disks_ = 0;  // That it ever had.
  std::uint32_t lives_ = 0;
  std::uint32_t extra_boots_ = 0;
  Disk disk_;
  lockd::ClusterId cluster_ = kCluster;
  lockd::Record inherited_;
  base::WallTime wall_clock_error_{0};
  lockd::Format reads_;
  std::optional<lockd::Format> installed_;
  bool update_confirmed_ = false;
  Duration lease_ = options_.lease;
  Duration lease_limit_ = options_.lease_limit;
  std::optional<lockd::RecordWrite> writing_;
  std::optional<lockd::HoldWrite> writing_holds_;
  std::uint64_t hold_writes_ = 0;
  lockd::MemberSetPtr wanted_at_crash_;
  std::unique_ptr<Life> life_;
  bool leaving_ = false;
  bool write_failed_ = false;  // The last attempt at the write under way.
  base::Buffer sealed_;
  bool is_slow_ = false;  // Events can take long at present.
};

// Node ids of the simulated cluster: machine 0 is node 1.
base::NodeId node_id(std::size_t index);

// What a correct configuration lists.
std::vector<lockd::ReplicaNode> all_listed(const RunOptions& options);

}  // namespace sim
