// Where the process that keeps a lock for a shell is found: a socket in a folder of the user's own
// (KeeperFolders), named after whose lock it is. Held by one keeper at a time.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/range.h"
#include "base/result.h"
#include "liblock/reports/failure.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {

// The folders in which a user's keepers are found: private to the user, and the same in each login.
class KeeperFolders {
 public:
  // `shared` are folders in which everybody can make one; the first that lets us is used.
  explicit KeeperFolders(std::vector<std::string> shared) : shared_(std::move(shared)) {}

  // For a new keeper. Made if it is not there; `tell` hears of it when that can not have the usual
  // name, since another user has taken that.
  base::Result<std::string, Failure> own(const std::function<void(const std::string&)>& tell) const;

  // All that are there, including those in the runtime folders of logins.
  // Fails with kPermission, as own() does, if others can enter one that belongs to this user.
  base::Result<std::vector<std::string>, Failure> all() const;

 private:
  std::vector<std::string> shared_;
};

// What tells locks of one user on one machine apart.
struct KeeperId {
  std::string session;  // Of LOCKCTL_SESSION, or of the process that it belongs to (ancestry.h).
  std::string socket;   // Of the daemon.
  std::string lockspace;
  std::string name;
  base::Range range{};

  std::string text() const;

  // The end of it, without whose lock it is.
  std::string lock_text() const;
};

// What a place says of its keeper to other commands. Subshells are named by id_of() (ancestry.h).
struct PlaceRecord {
  std::string whose;  // KeeperId::text()
  bool detached = false;
  std::set<std::string> takers;   // The subshells in which the lock was taken.
  std::set<std::string> refused;  // Those that have asked for it since, and did not get it.
  bool is_full = false;           // No further one is noted: they all count as refused.
  base::Range range{};

  // Whether the lock is none that a command in these subshells can speak for.
  bool refuses(const std::set<std::string>& subshells) const;
};

class KeeperPlace {
 public:
  static std::string socket_path(const std::string& folder, const KeeperId& id);

  // Takes the place; fails with taken() if somebody has it.
  static base::Result<KeeperPlace, Failure> take(const std::string& folder, const KeeperId& id,
                                                 const PlaceRecord& record);

  static Failure taken(const KeeperId& id);

  // To the keeper that listens there; -1: there is none.
  static int connect(const std::string& socket_path);

  // Empty if the keeper could not write it.
  static PlaceRecord record(const std::string& socket_path);

  // Notes that these were refused the lock that is kept there.
  static void refuse(const std::string& socket_path, const std::set<std::string>& subshells);

  // Returns the ranges that the owner of `id` may hold of that name, apart from the whole one.
  static std::vector<base::Range> ranges(const std::string& folder, KeeperId id);

  // Where the detached locks of this folder are found that fit KeeperId::lock_text().
  static std::vector<std::string> detached(const std::string& folder, const std::string& lock_text);

  KeeperPlace(KeeperPlace&& other) noexcept;
  KeeperPlace& operator=(KeeperPlace&& other) = delete;
  ~KeeperPlace();

  // The socket, listening. Once.
  base::Result<int, Failure> listen();

  // Nobody finds the keeper from now on, and another one may take the place.
  void leave();

  // The place stays taken while these are open anywhere.
  std::vector<int> descriptors() const { return {fd_, folder_fd_}; }

 private:
  KeeperPlace(std::string path, int fd, int folder_fd)
      : path_(std::move(path)), fd_(fd), folder_fd_(folder_fd) {}

  std::string path_;  // Of the socket.
  int fd_;            // The file that is locked, with the record.
  int folder_fd_;     // Its folder, locked too: so cleaners of temporary files pass it by.
};

}  // namespace tools::lockctl
