// Operations on the local machine: writing small files atomically, and running other programs to
// completion, optionally as a less privileged user.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace tools::lockctl {

struct Account {
  std::string name;
  uid_t uid;
  gid_t gid;
};

// Returns nothing if there is no such user.
std::optional<Account> find_account(const std::string& name);

// Switches this process to that user permanently. Returns false if that is not permitted.
bool become(const Account& account);

// Returns up to 256 random bytes from the kernel.
std::string random_bytes(std::size_t count);

// ---- Files ----

// A dangling link counts too.
bool file_exists(const std::string& path);

// Reads a file of at most 1 MiB. The error says what is wrong with the file.
base::Result<std::string, std::string> read_file(const std::string& path);

// The next two functions return 0 once the content is on disk. On failure they return an errno and
// change nothing.

// Creates a file that must not exist yet. It belongs to `owner`, or to the current user.
int write_new(const std::string& path, base::Bytes content, mode_t mode,
              const std::optional<Account>& owner = std::nullopt);

// Creates or replaces a file. EEXIST means that FILE.new is left over from an interrupted change,
// or that another change is in progress.
int replace_file(const std::string& path, base::Bytes content, mode_t mode,
                 const std::optional<Account>& owner = std::nullopt);

// ---- Programs ----

struct Ended {
  int exit_code;
  std::string said;  // Standard output and standard error, without the final newline.
};

// Runs the program as `as`, or as the current user. Exit code 127 means that it was not found.
Ended run_program(const std::vector<std::string>& words, const std::optional<Account>& as);

// Looks for lockd or lockd-agent relative to lockctl: beside it, in sbin, or in a build directory.
// Returns the bare name if it is not found.
std::string find_daemon(const std::string& name);

bool systemd_runs();

}  // namespace tools::lockctl
