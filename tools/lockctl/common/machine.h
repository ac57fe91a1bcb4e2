// This machine, as lockctl changes it: small files that are written as a whole or not at all, and
// other programs, which run to their end as a user who may do less than we.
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

// None: there is no such user.
std::optional<Account> find_account(const std::string& name);

// Makes this process that user, for good. Returns false if it may not.
bool become(const Account& account);

// At most 256, from the kernel.
std::string random_bytes(std::size_t count);

// ---- Files ----

// A dangling link counts too.
bool file_exists(const std::string& path);

// At most 1 MiB. The error says what is wrong with the file.
base::Result<std::string, std::string> read_file(const std::string& path);

// The next two answer 0 when the content is on the disk, else an errno; then nothing has changed.

// A file that is not there yet. It belongs to `owner`, or to us.
int write_new(const std::string& path, base::Bytes content, mode_t mode,
              const std::optional<Account>& owner = std::nullopt);

// The same in the place of one that may be there. EEXIST: FILE.new is left from a change that was
// interrupted, or one is under way.
int replace_file(const std::string& path, base::Bytes content, mode_t mode,
                 const std::optional<Account>& owner = std::nullopt);

// ---- Programs ----

struct Ended {
  int exit_code;
  std::string said;  // On both its outputs, without the last line's end.
};

// As this user, or as ourselves. 127: there is no such program.
Ended run_program(const std::vector<std::string>& words, const std::optional<Account>& as);

// The path of lockd or lockd-agent, seen from where lockctl is: installed beside it or in sbin, or
// in a build folder. Else the name alone.
std::string find_daemon(const std::string& name);

bool systemd_runs();

}  // namespace tools::lockctl
