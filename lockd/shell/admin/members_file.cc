#include "lockd/shell/admin/members_file.h"

#include <filesystem>
#include <memory>
#include <sstream>
#include <utility>

#include "base/os/durable_file.h"
#include "base/toml.h"
#include "lockd/admin/files.h"

namespace lockd {

namespace {

std::string members_path(const Config& config) {
  const std::string folder = std::filesystem::path(config.source).parent_path();
  return (folder.empty() ? "." : folder) + kMembersFile;
}

}  // namespace

std::size_t count_members(const Config& config) {
  try {
    const toml::table file = toml::parse_file(members_path(config));
    const toml::array* nodes = file["node"].as_array();
    return nodes != nullptr ? nodes->size() : config.nodes.size();
  } catch (const toml::parse_error&) {
    return config.nodes.size();
  }
}

MembersFile::MembersFile(uv_loop_t& loop, const Config& config, Log& log)
    : path_(config.is_dev ? "" : members_path(config)), log_(log), background_(loop) {}

void MembersFile::write(const MemberSet& set, const AddressBook& book) {
  std::ostringstream text;
  text << "# lockd keeps the current members here. To change them, use \"lockctl members\".\n";
  for (const Member& member : set.members) {
    toml::array addresses;
    for (const std::string& address : book.of(member.id)) addresses.push_back(address);
    text << "\n[[node]]\n"
         << toml::table{{"id", base::value(member.id)},
                        {"addresses", addresses},
                        {"votes", member.votes},
                        {"witness", member.witness}}
         << "\n";
  }
  is_outdated_ |= std::exchange(text_, text.str()) != text.str();
  begin_next();
}

void MembersFile::begin_next() {
  if (background_.busy() || !std::exchange(is_outdated_, false)) return;
  const auto code = std::make_shared<int>(0);
  const auto overwrite = [code, path = path_, text = text_] {
    *code = base::overwrite_file(path, base::bytes_of(text));
  };
  background_.run(overwrite, [this, code] {
    if (*code != 0 && *code != ENOENT) {
      log_.repeated(
          LogLevel::warning, "the copy of the member list is out of date",
          {{"cause", path_ + ": " + reason(*code)},
           {"advice", "make this file writable for the user that runs lockd, or delete it"}});
    }
    begin_next();
  });
}

}  // namespace lockd
