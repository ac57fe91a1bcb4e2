// The command line of lockctl as values. Options stand before or after the names they go with.
#pragma once

#include <liblock/barrier.h>

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/access_rule.h"
#include "base/lock_flags.h"
#include "base/range.h"
#include "base/result.h"
#include "base/retention.h"
#include "base/time.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/watch_options.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// What becomes of a command whose lock is lost: asked to end and killed after a grace; killed at
// once; or stopped, to be looked at. A command that is stopped ends with lockctl at the latest.
enum class OnLost { term, kill, freeze };

// The lease that a command asks for (concepts/leases.md). A length of 0 selects the node's lease.
struct LeaseOption {
  base::Duration length{0};
  bool or_less = false;  // The cluster's limit is accepted if it is lower.
};

// Losing a job usually costs more than waiting this long for a machine that has failed. It is also
// the limit of a new cluster.
constexpr base::Duration kJobLease = std::chrono::seconds(15);

struct RunOptions {
  std::string name;
  std::vector<std::string> command;
  std::string label;  // What others see, or what a leader says; empty: the default label.
  bool is_election = false;
  base::LockMode mode = base::LockMode::ex;
  unsigned slots = 0;                  // Of a semaphore; 0: a usual lock.
  std::optional<base::Duration> wait;  // None: until the lock is ours. 0: not at all.
  base::Duration grace = std::chrono::milliseconds(300);
  bool grace_is_given = false;
  LeaseOption lease{};
  OnLost on_lost = OnLost::term;
  int busy_code = kBusy;
  bool until_all_end = false;                   // Held as long as what the command started lives.
  bool quiet = false;                           // Nothing is said when the lock is busy.
  std::optional<base::Duration> hold_at_least;  // Longer than `wait`, which is set then.
  bool return_at_once = false;  // The cluster keeps the lock for the rest of `hold_at_least`.
  std::optional<base::Duration> max_time;  // The command is terminated after this time.
  base::Range range{};
  bool recovery = false;
};

struct BarrierOptions {
  enum class Action { wait, cancel, remove };
  std::string name;
  Action action = Action::wait;
  bool force = false;  // Of remove: also if somebody is there.

  // What the barrier is to be.
  unsigned parties = 0;  // 0: all nodes of the lockspace.
  bool nodes = false;
  lock_barrier_on_death on_death = LOCK_BARRIER_BREAK;
  unsigned patience_ms = 0;
  bool keep = false;

  std::optional<base::Duration> wait;  // None: until it is over.
  std::optional<std::string> value;
};

struct LeaderOptions {
  std::string name;
  bool watch = false;
  std::uint64_t count = 0;  // Of the watch: ends after so many lines; 0: never.
  base::Duration wait{0};   // For somebody to lead.
};

struct ListOptions {
  std::string prefix;
  bool lockspaces = false;
  bool barriers = false;
};

struct ShowOptions {
  std::string name;
  base::Range range{};
};

struct LockOptions {
  std::string name;
  base::LockMode mode = base::LockMode::ex;
  std::optional<base::Duration> wait;  // As of run.
  bool read_value = false;
  int follow = 0;  // The process whose end frees the lock; 0: the shell.
  bool detach = false;
  LeaseOption lease{};
  base::Range range{};
  bool recovery = false;
};

struct ConvertOptions {
  std::string name;
  base::LockMode mode = base::LockMode::ex;
  std::optional<base::Duration> wait;
  bool read_value = false;
  std::optional<base::ValueBlock> value;
  bool detached = false;  // A lock of `lock --detach` is meant, whoever took it.
  base::Range range{};
};

struct UnlockOptions {
  std::string name;
  std::optional<base::ValueBlock> value;
  bool detached = false;
  base::Range range{};
};

struct HeldOptions {
  std::string name;
  bool detached = false;
  base::Range range{};
};

struct RevokeOptions {
  std::string name;
  std::optional<std::uint64_t> token;  // Without it, the user must confirm the grant.
  bool force = false;                  // The holder may lose other locks too.
  bool holder_stopped = false;         // The lock is freed without a wait for the lease.
  bool dry_run = false;
  std::optional<base::Duration> wait;  // The default depends on the holder's lease.
  base::Range range{};
};

struct StatusOptions {
  bool ring = false;
  bool counters = false;
};

struct ReadyOptions {
  base::Duration wait{0};
};

struct RingLogOptions {};
struct WhyOptions {
  std::string name;  // Empty: of the ring.
  bool all = false;
  base::Range range{};
};

struct DeadlocksOptions {
  bool dot = false;
};

struct MembersOptions {};

struct ChangeMembersOptions {
  enum class Change {
    add,
    remove,
    replace,
    set_votes,
    set_addresses,
    set_sessions,
    set_name
  };  // As lock_member_change, which has no set_name.
  Change change = Change::add;
  std::uint32_t node = 0;
  std::string node_name;  // If this is not empty, it names the member instead.
  std::string address;
  std::string second_address;  // Empty: one link.
  std::string name;            // Of set_name, and of add, where it may be empty.
  std::uint32_t votes = 1;
  bool witness = false;
  std::uint32_t from = 0;  // A version; 0: any.
  bool dry_run = false;
  base::Duration wait = std::chrono::seconds(60);
};

struct RulesOptions {};

struct ChangeRulesOptions {
  bool add = false;     // Else one is removed.
  unsigned number = 0;  // Which one it is, or is to be, from 1; 0: the last.
  base::AccessRule rule;
  std::uint32_t from = 0;  // As of ChangeMembersOptions, and what follows.
  bool dry_run = false;
  base::Duration wait = std::chrono::seconds(60);
};

struct EvsJoinOptions {
  std::vector<std::string> groups;
  std::uint64_t count = 0;  // Ends after so many messages; 0: never.
  bool views = false;  // Enters the groups: others see this program, and it prints who is there.
};

struct EvsSendOptions {
  std::vector<std::string> groups;
  std::string guarantee = "agreed";
  std::vector<std::string> messages;  // None: the lines of standard input.
};

struct EvsMembersOptions {};

struct EvsGroupsOptions {};

struct KeygenOptions {
  std::string file;
};

struct KeysOptions {
  enum class Change { none, add, use, remove };
  std::string file;  // Empty: what the daemons use.
  Change change = Change::none;
  std::uint16_t id = 0;  // Of use and remove.
};

struct SetupOptions {
  std::vector<std::string> addresses;  // Of all machines of a new cluster.
  bool alone = false;
  std::string config;    // The configuration of a new cluster, as import writes it.
  std::string from;      // A copy of another node's folder.
  std::string join;      // Our address, if the cluster runs already.
  bool replace = false;  // The node was a member, and has lost its disk.
  std::string name = "ringlock";
  std::uint32_t id = 0;  // 0: found by the addresses.
  std::string folder;    // Empty: those of the system.
  bool no_start = false;
  bool invite = false;  // The other machines get tokens.
};

struct AgentSetupOptions {
  std::string name;                // Of a new agent, on a member.
  std::string from;                // The file that a member has written.
  std::string file;                // Empty: NAME.agent.toml.
  std::vector<std::string> nodes;  // None: those of lockd's configuration.
  unsigned days = 730;
  bool force = false;  // Files that are there are replaced.
  std::string folder;  // As of SetupOptions.
  bool no_start = false;
};

struct ImportOptions {
  std::string file = "/etc/corosync/corosync.conf";
  std::uint32_t node = 0;  // Whose configuration it is to be; 0: this machine's.
  std::string output;      // Empty: standard output.
};

struct TopOptions {};

struct DoctorOptions {};

struct ExportOptions {};

struct RestoreOptions {
  std::string file;
  bool other_cluster = false;
  bool with_tokens = false;
};

struct RotateKeyOptions {};

// In these commands, an empty `folder` stands for /etc/lockd.

struct InviteOptions {
  std::string folder;
  std::string agent;    // If this and the next are empty, a new node is invited.
  std::string replace;  // The id or name of a member.
  bool revoke = false;
  std::uint32_t id = 0;  // 0 stands for the next one.
  std::uint32_t votes = 1;
  bool witness = false;
  unsigned days = 730;
  std::vector<std::string> nodes;
  base::Duration valid_for = std::chrono::minutes(15);
};

struct JoinOptions {
  std::string folder;
  std::string token;
  std::vector<std::string> addresses;
  bool force = false;
  bool no_start = false;
};

struct EnableAgentsOptions {
  std::string folder;
  unsigned port = 0;  // 0 stands for the port in use, or else the default.
  bool new_authority = false;
};

struct RecoverOptions {
  std::string folder;
  std::vector<std::string> survivors;
  std::uint64_t above = 0;
};

struct CorosyncConfigureOptions {
  std::string folder;
  std::uint32_t node = 0;  // With 0, the name or an address of this machine selects the node.
};

struct CorosyncReloadOptions {
  std::string folder;
};

struct SetNodesOptions {
  std::string folder;
  std::vector<std::pair<std::uint32_t, std::string>> nodes;  // Each has an id and an address.
};

struct LeaveLockspaceOptions {
  std::string name;
  bool force = false;
};

struct ChmodLockspaceOptions {
  std::string name;
  unsigned permissions = 0;
};

struct RetainOptions {
  base::RetainingLockspace lockspace;
  bool off = false;
  std::uint32_t from = 0;
  bool dry_run = false;
  base::Duration wait = std::chrono::seconds(60);
};

struct FailuresOptions {
  enum class Action { list, show, ticket, confirm, fenced, recovered };
  Action action = Action::list;
  std::uint64_t failure = 0;
  bool tokens_checked = false;
  std::string node;  // It is an id or a name, and is empty if an agent is named.
  std::string agent;
  std::uint64_t ticket = 0;
};

struct ListAgentsOptions {};

struct BanOptions {
  std::string agent;
  bool banned = true;
  std::uint32_t from = 0;
  bool dry_run = false;
  base::Duration wait = std::chrono::seconds(60);
};

struct RaiseTokensOptions {
  std::optional<std::uint64_t> above;  // The default is the clock's ceiling.
  std::uint32_t from = 0;
  bool dry_run = false;
  base::Duration wait = std::chrono::seconds(60);
};

struct FormatOptions {
  enum class Action : std::uint8_t { show, hold, confirm };
  Action action = Action::show;
};

struct ColdStartOptions {
  bool end = false;
  bool holders_stopped = false;
};

struct GroupsOptions {
  std::string group;  // An empty name selects all.
  std::optional<base::Duration> wait;
};

struct GiveUpOptions {
  std::string group;
  std::uint64_t copy = 0;  // 0 selects all absent copies.
  base::Duration wait = std::chrono::seconds(30);
};

struct CallersOptions {
  enum class Action : std::uint8_t {
    list,
    add,
    remove,
    enable,
    disable,
    show_authority,
    add_authority,
    switch_authority
  };
  Action action = Action::list;
  std::string caller;
  std::string token_id;  // An empty id selects all tokens of the caller.

  // Without a value, `enable` keeps the setting.
  std::optional<std::uint16_t> port;
  std::optional<std::vector<std::string>> host_names;

  base::Duration wait = std::chrono::seconds(60);
};

struct MayStopOptions {
  base::Duration wait{0};
  bool restart = false;  // Only the daemon stops, and it returns at once.
  std::optional<std::uint64_t> locks_max;
};

using Verb =
    std::variant<RunOptions, LockOptions, ConvertOptions, UnlockOptions, HeldOptions,
                 BarrierOptions, LeaderOptions, ListOptions, ShowOptions, StatusOptions,
                 ReadyOptions, RingLogOptions, WhyOptions, DeadlocksOptions, MembersOptions,
                 ChangeMembersOptions, RulesOptions, ChangeRulesOptions, WatchOptions,
                 EvsJoinOptions, EvsSendOptions, EvsMembersOptions, EvsGroupsOptions, KeygenOptions,
                 KeysOptions, SetupOptions, AgentSetupOptions, ImportOptions, TopOptions,
                 DoctorOptions, ExportOptions, RestoreOptions, RotateKeyOptions, InviteOptions,
                 JoinOptions, EnableAgentsOptions, RecoverOptions, ListAgentsOptions, BanOptions,
                 SetNodesOptions, CorosyncConfigureOptions, CorosyncReloadOptions,
                 LeaveLockspaceOptions, ChmodLockspaceOptions, RaiseTokensOptions, RevokeOptions,
                 RetainOptions, FormatOptions, FailuresOptions, ColdStartOptions, MayStopOptions,
                 GroupsOptions, GiveUpOptions, CallersOptions>;

struct Options {
  std::string socket;
  std::string lockspace;  // Empty: every one for ls, "default" for the others.
  bool json = false;
  Verb verb;
};

}  // namespace tools::lockctl
