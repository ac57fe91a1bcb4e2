// One simulated client process: the real client machine of liblock, and a script that takes locks,
// holds them, uses what they guard, converts them, and gives them back. It lives on a machine, and
// reads that machine's clocks. The script is client_script.cc and client_timeouts.cc; client.cc
// hears the events.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/random.h"
#include "liblock/client/client_machine.h"
#include "tests/sim/barrier_script.h"
#include "tests/sim/coverage.h"
#include "tests/sim/lease_checker.h"
#include "tests/sim/lock_checker.h"
#include "tests/sim/note_files.h"
#include "tests/sim/run_options.h"
#include "tests/sim/virtual_clock.h"

namespace sim {

// The resources that the simulated locks guard: each compares fencing tokens, and refuses whoever
// comes with an older one than it has seen. A write must be newer than everything, a read newer
// than every write.
class Resources {
 public:
  // A resource keeps tokens for each of its blocks, which together cover all 64-bit offsets.
  static constexpr std::uint64_t kBlocks = 8;

  static base::Range blocks(std::uint64_t first, std::uint64_t end) {
    constexpr std::uint64_t kBlockBytes = base::Range::kEnd / kBlocks;
    return {first * kBlockBytes, end == kBlocks ? base::Range::kEnd : end * kBlockBytes};
  }

  bool access(const std::string& resource, bool write, base::Token token,
              const base::Range& range = {}) {
    std::array<Seen, kBlocks>& stored = seen_[resource];
    std::array<Seen, kBlocks> updated = stored;
    for (std::uint64_t block = 0; block < kBlocks; ++block) {
      if (!range.contains(blocks(block, block + 1))) continue;
      Seen& seen = updated[block];
      if (token < (write ? std::max(seen.read, seen.written) : seen.written)) return false;
      base::Token& highest = write ? seen.written : seen.read;
      highest = std::max(highest, token);
    }
    stored = updated;
    return true;
  }

 private:
  struct Seen {
    base::Token read{};
    base::Token written{};
  };
  std::map<std::string, std::array<Seen, kBlocks>> seen_;
};

// A transaction: what it has yet to ask for.
struct Transaction {
  std::uint64_t owner = 0;
  std::vector<std::string> todo;
};

// What a process that has died left behind.
struct LeftBehind {
  std::string resource;
  dlm::Mode mode{};
};

class Client {
 public:
  Client(std::size_t machine, const VirtualClock& clock, base::Random random, LockChecker& checker,
         Resources& resources, const Traffic& traffic, std::uint64_t number,
         const AskedLease& lease = {});

  // It is one of those that are at barriers, and takes no locks.
  void take_part(const BarrierPlan& plan, BarrierChecker& checker, Coverage& coverage);

  // Whose clocks it has.
  std::size_t machine() const { return machine_; }
  liblock::ClientMachine& wire() { return wire_; }

  // The deadlines of a gateway or a forwarded client are judged even after the process at the
  // daemon's socket has died [safety rules 74, 86]. That process has the id 1.
  bool outlives_socket() const { return is_gateway() || forwarded_; }
  std::uint32_t pid() const { return forwarded_ ? 2 : 1; }
  bool is_gateway() const { return !wire_.config().caller.empty(); }
  AskedLease asked_lease() const {
    return {wire_.config().lease.length, wire_.config().lease.or_less};
  }

  // The script's next step, due at next_act().
  void act(Duration now);
  Duration next_act() const { return next_act_; }

  // After every input: takes the events, and tells the judge what is believed until when.
  void take_events(Duration now);

  // No new locks; what is held is given back, and so is in the end what the patient wait for.
  // Locks that are kept until somebody waits for them are kept on, so that it shows whether who
  // keeps them is told; until let_go().
  void wind_down();
  void let_go() { letting_go_ = true; }
  bool waits() const;
  bool at_rest() const;

  // Ends what dead processes of these nodes have left behind.
  void drop_orphans(Duration now, base::NodeId node);

  void revoke(Duration now, const liblock::operations::Revoke& grant);
  void confirm_fencing(Duration now, const liblock::operations::ConfirmFencing& fencing);
  bool is_repairing() const;

  // These do what liblock/api/note_files.h does.
  bool take_notes();  // It returns false if one has come too late.
  void write_notes();

  // The work of all its sessions ends, everywhere or where an exit ends it.
  void end_work(bool everywhere, const std::set<std::string>& lockspaces);

  // The process dies. What it leaves behind others may hear of, who then try to adopt it.
  void die(Duration now);
  std::vector<LeftBehind> left_behind() const;

  // It has no more use for its connection.
  void hang_up();

  // A liar adopts nothing, because the checker of the others does not see what it asks for.
  void hear_of(const std::vector<LeftBehind>& left) {
    if (!lies) left_behind_ = left;
  }

  // Whether a writer waits for most of its hoard.
  bool blocks_with_hoard() const;

  std::optional<Duration> next_timeout() const;

  std::uint64_t grants = 0;
  std::uint64_t losses = 0;
  std::uint64_t conversions = 0;
  std::uint64_t deadlocks = 0;
  std::uint64_t adoptions = 0;
  std::uint64_t blocks = 0;
  std::uint64_t lockspace_changes = 0;
  Coverage counters;
  std::string last_event;  // For the trace.
  base::Token last_token{};

  // Bookkeeping of the world's.
  std::size_t server;                // The machine whose daemon it talks to, or did last.
  std::optional<std::size_t> agent;  // Through which it talks to it.
  bool roams = false;                // It goes on at another daemon when its own is gone.
  std::optional<std::uint64_t> connection;
  std::uint64_t timer_number = 0;
  bool paused = false;
  std::uint32_t uid = 0;
  std::size_t hoard = 0;  // So many shared locks it keeps on one name (client_hoard.cc).
  bool lies = false;
  Duration probe_every{};      // If not zero, it is a probe (client_probe.cc).
  bool probe_granted = false;  // Since the world last looked, as is the next.
  bool lost_a_lock = false;
  std::optional<Duration> abandoned_work_at;
  std::shared_ptr<liblock::protocol::LentPlaces>
      page;                       // The last one that a daemon shared with it.
  bool at_session_limit = false;  // Its daemon refused it for that reason.
  bool disabled = false;          // Its lease was refused.
  Duration last_lease{};          // The one that it had when the world last looked.

  std::string host;  // The process ends if this node or agent is fenced.

  // If it is not zero, the client only recovers failures, and acts on one listing in so many.
  std::uint64_t recovery_pace = 0;
  liblock::protocol::Retention last_listing;
  bool is_unattended = false;  // It confirms nothing in a lockspace for members only.

  NoteFiles::Folder passed_notes;  // They are in the socket.
  bool is_wrapper = false;         // Its work outlives it.
  bool ignores_losses = false;

  // The access rules deny it all names that begin like this, and it was granted one all the same.
  std::optional<std::string> forbidden;
  bool trespassed = false;

  // The true time inside a library call. It is later than the call's begin if the process paused.
  std::function<Duration()> time_in_call;

 private:
  enum class Role : std::uint8_t {
    plain,
    any_mode,
    value,
    cached,
    transaction,
    several,
    thread,
    hoard,
    probe,
    kept,
    ranged,
    repair
  };

  struct Request {
    std::string resource;
    Role role = Role::plain;
    dlm::Mode mode{};  // Asked for, then held.
    dlm::LockFlags flags = 0;
    std::uint16_t slots = 0;
    std::uint64_t owner = 0;
    base::RequestId first{};  // Of several that were asked for at once.
    std::size_t parts = 1;
    bool patient = false;    // Waits as long as it takes.
    bool timed_out = false;  // So it is being cancelled.
    bool granted = false;
    bool abandoned = false;  // It was released while it waited.
    bool releasing = false;
    bool delays_repair = false;  // It was held when other work was aborted.
    bool blocked = false;        // Somebody waits for it.
    base::Token token{};
    std::optional<base::RequestId> conversion;
    std::uint64_t number = 0;  // What it read in the value block.
    Duration act_at{};
    base::Range range{};
    bool recovery = false;
    std::optional<dlm::LockName> adopts;
  };

  // client_script.cc
  static const char* lockspace_of(const std::string& resource);
  void begin(Duration now);
  void begin_one(Duration now, Request request, bool no_queue);
  std::optional<liblock::Granted> take_lent(Duration& now, const liblock::LockRequest& asked,
                                            bool may_pause);
  void note_use(const Request& request);
  void begin_several(Duration now, const std::vector<std::string>& resources);
  void ask_for_all(Duration now, liblock::AllRequest asked);
  void begin_transaction(Duration now);
  void go_on(Duration now);
  void end_transaction();
  bool is_of_transaction(const Request& request) const;
  void visit_lockspace(Duration now);
  void act_on_waiting(Duration now, base::RequestId id);
  void act_on_granted(Duration now, base::RequestId id);
  bool keeps(Duration now, Request& request);
  void convert(Duration now, base::RequestId id, dlm::Mode mode);
  void ask_for_hold(Duration now, base::RequestId id);
  void release(Duration now, base::RequestId id);
  void use(Duration now, base::RequestId id, const Request& request);
  std::uint32_t draw_patience();
  dlm::LockFlags draw_flags(Role role);
  dlm::LockFlags draw_conversion_flags(dlm::Mode from, dlm::Mode to);
  dlm::LockFlags draw_jumps();

  // client_hoard.cc
  std::size_t hoarded() const;
  void fill_hoard(Duration now);
  void write_to_hoard(Duration now);

  // client_probe.cc
  void probe(Duration now);

  // client_ranges.cc
  base::Range draw_range();
  void begin_ranged(Duration now);
  void begin_several_ranges(Duration now);
  void draw_range_conversion(liblock::LockConversion& conversion);

  // client_recovery.cc
  void list_failures(Duration now);
  void on_answer(Duration now, const liblock::protocol::Response& answer);
  void recover(Duration now, const liblock::protocol::FailureInfo& failure);
  void request_for_repair(Duration now, const liblock::protocol::FailureInfo& failure);
  void recover_cold_start(Duration now, const liblock::protocol::FailureInfo& failure);
  bool may_confirm(const liblock::protocol::FailureInfo& failure) const;
  void declare(Duration now, const liblock::protocol::FailureInfo& failure,
               liblock::operations::Recover::Step step);
  void adopt(Duration now, const liblock::protocol::RetainedLocks& listed);

  // client_timeouts.cc
  void time_out(Duration now, base::RequestId id);
  void ask_again(Duration now, Request request);

  void hear(Duration now, const liblock::Event& event);
  void granted(Duration now, const liblock::Granted& granted);
  void failed(Duration now, const liblock::Failed& failed);
  void converted(Duration now, const liblock::Converted& converted);
  void not_converted(Duration now, const liblock::ConversionFailed& failed);
  void check_failure(Duration now, base::RequestId request, liblock::Failure failure,
                     dlm::GrantNotes notes, const liblock::DeadlockSteps& cycle);
  void answered(Duration now, base::RequestId operation);
  void operates(base::RequestId operation);
  void on_session(Duration now);
  void ask(Duration now, base::RequestId id);
  void tell_deadlines(Duration now);
  dlm::LockName name_of(base::RequestId id) const { return {*session_, id}; }
  void end(base::RequestId id);
  Instant clock_now(Duration now) const { return clock_.at(now); }

  std::size_t machine_;
  const VirtualClock& clock_;
  base::Random random_;
  LockChecker& checker_;
  Resources& resources_;
  const Traffic traffic_;
  const std::uint64_t number_;
  liblock::ClientMachine wire_;
  const bool forwarded_ = traffic_.gateways && !is_gateway() && random_.chance(1, 2);
  std::optional<BarrierScript> barriers_;
  std::optional<base::SessionId> session_;
  std::map<base::RequestId, Request> requests_;
  Duration next_act_{};
  Duration large_request_at_{};
  std::set<base::RequestId> operations_;  // Conversions and others, without an answer.
  std::optional<Transaction> transaction_;
  std::vector<LeftBehind> left_behind_;
  std::uint64_t last_owner_ = 0;
  std::map<std::uint32_t, base::SessionId> listed_failures_;  // The keys are open queries.
  bool is_listing_ = false;
  NoteFiles::Folder notes_;
  std::vector<base::SessionId> sessions_;  // All that it has had.
  bool joined_ = false;
  bool winding_down_ = false;
  bool letting_go_ = false;
  bool ignores_revocation_ = false;            // It uses its locks until their deadline.
  std::uint64_t own_name_ = random_.below(2);  // Of the lock that it has nearly for itself.
};

}  // namespace sim
