#include "tools/lockctl/hold/hold.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <format>
#include <iterator>
#include <system_error>
#include <utility>
#include <vector>

#include "liblock/api/default_label.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/name.h"
#include "liblock/reports/range.h"
#include "tools/lockctl/hold/caller.h"
#include "tools/lockctl/hold/keeper.h"
#include "tools/lockctl/hold/keeper_place.h"
#include "tools/lockctl/hold/revocation_notes.h"

namespace tools::lockctl {
namespace {

void tell_person(const std::string& text) {
  std::fprintf(stderr, "lockctl: %s\n", text.c_str());
}

// Who has closed a standard stream would get a descriptor of ours in its place. The keeper replaces
// those. Nothing can be written here, so that a token is not lost without a word.
void fill_closed_streams() {
  int fd = 0;
  do {
    fd = ::open("/dev/null", O_RDONLY);
  } while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) ::close(fd);
}

KeeperId id_of(const std::string& name, const HoldPlace& place, const Caller& caller) {
  return {caller.session(), place.socket, place.lockspace.empty() ? "default" : place.lockspace,
          name, place.range};
}

// In a container with a read-only root, the folder of the daemon's socket may be the only one that
// can be written.
KeeperFolders keeper_folders(const HoldPlace& place) {
  std::vector<std::string> shared = {"/tmp", "/dev/shm"};
  std::error_code error;
  const std::string beside = std::filesystem::absolute(place.socket, error).parent_path();
  if (!error && !std::ranges::contains(shared, beside)) shared.push_back(beside);
  return KeeperFolders(std::move(shared));
}

// Whose end gives the lock back. None: nobody's.
base::Result<std::optional<Followed>, Failure> followed_by(const LockOptions& options,
                                                           const Caller& caller) {
  if (options.detach) return std::nullopt;
  const Process* owner = caller.owner();
  if (options.follow == 0 && owner == nullptr) {
    switch (caller.nobody()) {
      case Nobody::no_shell:
        return std::nullopt;
      case Nobody::starter_ended:
        return base::error(
            Failure{kUsage,
                    "the program that started lockctl has exited; use --follow PID to tie the lock "
                    "to another process, or --detach to keep it until it is unlocked"});
      case Nobody::ends_with_us:
        return base::error(
            Failure{kUsage,
                    "this container exits with lockctl, which would release the lock; take the "
                    "lock from a shell that also does the work, or use lockctl run"});
    }
  }
  auto followed = Followed::process(options.follow != 0 ? options.follow : owner->pid);
  if (!followed) return base::error(followed.error());
  return std::optional<Followed>(std::move(*followed));
}

// What only a person who typed the command may not expect.
std::string how_it_ends(const LockOptions& options, const std::optional<Followed>& followed) {
  const std::string name = printable(options.name);
  if (options.detach || options.follow != 0) return {};
  if (!followed) {
    return name + " is held until \"lockctl unlock " + name +
           "\", because there is no calling shell whose exit could release it";
  }
  if (::isatty(STDERR_FILENO) == 1 && !is_shell(followed->process())) {
    return name + " is held until this process exits: " + followed->text();
  }
  return {};
}

// Finds a lock of the caller on the same name whose range overlaps that of `id`, but differs.
std::optional<base::Range> find_overlap(const std::vector<std::string>& folders, KeeperId id,
                                        const Caller& caller) {
  const base::Range wanted = id.range;
  std::vector<base::Range> ranges = {base::Range{}};
  for (const std::string& session : caller.possible_sessions()) {
    id.session = session;
    for (const std::string& folder : folders)
      std::ranges::copy(KeeperPlace::ranges(folder, id), std::back_inserter(ranges));
  }
  for (const base::Range& range : ranges) {
    if (range == wanted || !range.overlaps(wanted)) continue;
    id.range = range;
    if (const auto taken = caller.find_taken(folders, id)) {
      ::close(taken->connection);
      return range;
    }
  }
  return std::nullopt;
}

std::string holds_other_range(const KeeperId& id, const base::Range& range) {
  return "this shell holds " + printable(id.name) +
         (range.whole() ? " without --range" : " with --range " + format_range(range));
}

// The caller has the lock, or his shell had it when he began.
std::optional<Failure> refuse_second(const std::vector<std::string>& folders, const KeeperId& id,
                                     const Caller& caller) {
  if (const auto other = find_overlap(folders, id, caller))
    return Failure{
        kUsage, holds_other_range(id, *other) + ", which overlaps this request; unlock that first"};
  const auto taken = caller.find_taken(folders, id);
  if (!taken) return std::nullopt;
  ::close(taken->connection);
  KeeperPlace::refuse(taken->socket_path, caller.workers());
  if (taken->whose == id.text()) return KeeperPlace::taken(id);
  return Failure{kUsage, printable(id.name) +
                             " is already held by the parent shell of this subshell; to request "
                             "the lock separately, give the subshell its own LOCKCTL_SESSION"};
}

// Returns an empty string unless the caller's lock has ended by a revocation.
std::string find_revocation(const std::vector<std::string>& folders, KeeperId id,
                            const Caller& caller, bool detached) {
  std::vector<std::string> sessions;
  if (!detached) sessions = caller.possible_sessions();
  if (detached || caller.is_typed()) sessions.emplace_back(RevocationNotes::kDetached);
  for (const std::string& session : sessions) {
    id.session = session;
    for (const std::string& folder : folders) {
      if (std::string note = RevocationNotes(folder).read(id); !note.empty()) return note;
    }
  }
  return {};
}

Failure not_held(const std::vector<std::string>& folders, const KeeperId& id,
                 const std::string& revocation) {
  if (!revocation.empty()) return {kLost, loss_text(revocation)};
  std::string text = "this shell does not hold it: it was never taken, was released, or was lost";
  for (const std::string& folder : folders) {
    if (KeeperPlace::detached(folder, id.lock_text()).empty()) continue;
    text += ". A detached lock with this name exists; use --detached to refer to it";
    break;
  }
  return {kLost, text};
}

std::optional<FoundKeeper> find_detached(const std::vector<std::string>& folders,
                                         const KeeperId& id) {
  for (const std::string& folder : folders) {
    for (const std::string& path : KeeperPlace::detached(folder, id.lock_text())) {
      const int connection = KeeperPlace::connect(path);
      if (connection >= 0) return FoundKeeper{connection, path, KeeperPlace::record(path).whose};
    }
  }
  return std::nullopt;
}

}  // namespace

base::Result<void, Failure> hold(const LockOptions& options, const HoldPlace& place,
                                 const std::function<bool(const KeeperAnswer&)>& tell) {
  fill_closed_streams();
  const Caller caller = Caller::find();
  auto followed = followed_by(options, caller);
  if (!followed) return base::error(followed.error());
  const auto folder = keeper_folders(place).own(&tell_person);
  if (!folder) return base::error(folder.error());
  const auto folders = keeper_folders(place).all();
  if (!folders) return base::error(folders.error());
  KeeperPlan plan;
  plan.folder = *folder;
  plan.id = id_of(options.name, place, caller);
  if (const auto refused = refuse_second(*folders, plan.id, caller)) return base::error(*refused);

  plan.subshells = caller.subshells();
  plan.workers = caller.workers();
  if (*followed) plan.followed.emplace(std::move(**followed));
  plan.wanted.holder = std::string(program_invocation_short_name) + " lock";
  if (plan.followed) {
    const Process& owner = plan.followed->process();
    const std::string label =
        liblock::default_label(owner.command, std::format("/proc/{}/cwd", owner.pid));
    plan.wanted.holder += std::format(", for {}: {}", owner.pid, label);
  }
  plan.wanted.socket = place.socket;
  plan.wanted.lockspace = place.lockspace;
  plan.wanted.name = options.name;
  plan.wanted.mode = static_cast<lock_mode>(options.mode);
  plan.wanted.wait = options.wait;
  plan.wanted.lease = options.lease;
  plan.wanted.range = options.range;
  plan.wanted.recovery = options.recovery;
  if (options.read_value) plan.wanted.flags |= LOCK_FLAG_VALUE;
  auto keeper = StartedKeeper::start(plan);
  if (!keeper) return base::error(keeper.error());
  if (!tell(keeper->answer())) {
    return base::error(
        Failure{kInternal, "the token could not be printed, so the lock was released"});
  }
  if (!keeper->confirm()) {
    return base::error(
        Failure{kLost, printable(options.name) + " was lost immediately after it was granted"});
  }
  if (const std::string text = how_it_ends(options, plan.followed); !text.empty()) {
    tell_person(text);
  }
  return {};
}

base::Result<KeeperAnswer, Failure> ask_keeper(const std::string& name, const HoldPlace& place,
                                               KeeperRequest request, bool detached) {
  const auto folders = keeper_folders(place).all();
  if (!folders) return base::error(folders.error());
  const Caller caller = Caller::find();
  const KeeperId id = id_of(name, place, caller);
  auto keeper = detached ? std::nullopt : caller.find_keeper(*folders, id);
  if (!keeper && (detached || caller.is_typed())) keeper = find_detached(*folders, id);
  const auto revocation = [&] { return find_revocation(*folders, id, caller, detached); };
  if (const auto other = keeper || detached ? std::nullopt : find_overlap(*folders, id, caller))
    return base::error(
        Failure{kLost, holds_other_range(id, *other) + "; name the lock in the same way"});
  if (!keeper) return base::error(not_held(*folders, id, revocation()));
  request.whose = keeper->whose;
  const base::Buffer bytes = encode(request);
  std::array<std::byte, kKeeperMessageMax> answered;
  ssize_t size = ::send(keeper->connection, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (size >= 0) {
    do {
      size = ::recv(keeper->connection, answered.data(), answered.size(), 0);
    } while (size < 0 && errno == EINTR);
  }
  ::close(keeper->connection);
  const auto answer =
      size > 0 ? decode_answer({answered.data(), static_cast<std::size_t>(size)}) : std::nullopt;
  if (!answer) return base::error(Failure{kLost, loss_text(revocation())});
  if (answer->exit_code != kOk) return base::error(Failure{answer->exit_code, answer->message});
  return *answer;
}

}  // namespace tools::lockctl
