// Keeps the current members in members.toml, beside the configuration, for tools that cannot ask a
// daemon. The daemon itself never relies on that file.
#pragma once

#include <uv.h>

#include <optional>
#include <string>

#include "lockd/members/address_book.h"
#include "lockd/shell/background.h"
#include "lockd/shell/config.h"

namespace lockd {

// Counts the members in that file or, if it lists none, in the configuration.
std::size_t count_members(const Config& config);

class MembersFile {
 public:
  // The loop and the log must outlive this object.
  MembersFile(uv_loop_t& loop, const Config& config, Log& log);

  // This does not wait for the disk, and does nothing if the file does not exist.
  void write(const MemberSet& set, const AddressBook& book);

 private:
  void begin_next();

  std::string path_;
  Log& log_;
  std::string text_;
  bool is_outdated_ = false;
  Background background_;
};

}  // namespace lockd
