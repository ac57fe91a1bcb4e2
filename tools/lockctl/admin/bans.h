// `lockctl agents ban` and `unban`. A name that matches nobody is no error, because its agent may
// be offline, but the report says so.
#pragma once

#include <cstddef>
#include <string>

#include "tools/lockctl/ask/changes.h"

namespace tools::lockctl {

struct BanReport {
  MembersChanged change;
  std::size_t disconnected = 0;  // The matching agents that were connected just before the ban.
  bool all_asked = true;         // Otherwise more agents may have been connected.
  std::string suggestion{};      // A similar name, if the given one matched nothing.
  std::string remarks{};         // These lines follow the result in the text output.
};

base::Result<BanReport, Failure> change_ban(Query& query, const BanOptions& options,
                                            const Progress& progress);

std::string text_of(const BanReport& report);
std::string json_of(const BanReport& report);

}  // namespace tools::lockctl
