#include "lockd/shell/inventory.h"

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "base/toml.h"
#include "lockd/admin/files.h"
#include "lockd/record/set_record.h"
#include "lockd/shell/disk/marked_file.h"

namespace lockd {

namespace {

bool could_be_keyword(std::string_view value) {
  constexpr std::size_t kKeywordBytesMax = 24;
  return !value.empty() && value.size() <= kKeywordBytesMax &&
         value.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string::npos;
}

std::string inventory_of_tables(const toml::table& root, const std::string& path) {
  std::string lines;
  std::vector<std::pair<std::string, const toml::node*>> entries;
  for (const auto& [key, node] : root) entries.emplace_back(key.str(), &node);
  for (std::size_t next = 0; next < entries.size(); ++next) {
    const auto [name, node] = entries[next];
    if (const toml::array* array = node->as_array(); array != nullptr && !array->empty()) {
      for (const toml::node& element : *array) entries.emplace_back(name, &element);
      continue;
    }
    const std::string place = " " + path + ":" + std::to_string(node->source().begin.line) + "\n";
    lines.append("key ").append(name).append(place);
    if (const std::string value = node->value_or(std::string()); could_be_keyword(value))
      lines.append("value ").append(name).append("=").append(value).append(place);
    if (const toml::table* table = node->as_table()) {
      for (const auto& [key, child] : *table)
        entries.emplace_back(name + "." + std::string(key.str()), &child);
    }
  }
  return lines;
}

// An attempt counts too, because it may have become active on other nodes. The result is 0 if the
// record names no member set.
Format highest_format_in(const Record& record) {
  Format format = record.set ? record.set->format : 0;
  for (const Attempt& attempt : record.attempts) {
    if (attempt.basis && attempt.basis->set) format = std::max(format, attempt.basis->set->format);
  }
  return format;
}

}  // namespace

base::Result<std::string, std::string> inventory_of_configuration(const std::string& path) {
  try {
    return inventory_of_tables(toml::parse_file(path), path);
  } catch (const toml::parse_error& error) {
    return base::error(path + ": cannot be read: " + std::string(error.description()));
  }
}

base::Result<std::string, std::string> inventory_of_state(const Config& config) {
  std::string lines = "directory state " + config.state_dir + "\n";
  // Until a recovered cluster has formed, its settings are only in the inherited record.
  for (const char* name : {kRecordFile, kInheritanceFile}) {
    const std::string path = config.state_dir + name;
    const auto content = read_content(path);
    if (!content) return base::error(read_failure(path, content.error()));
    auto found = choose_set_record(content->bytes);
    if (!found) found = decode_set_record(content->bytes);
    if (!found || highest_format_in(found->record) == 0) continue;
    return lines.append("format ")
        .append(std::to_string(highest_format_in(found->record)))
        .append(" " + path + "\n");
  }
  return lines;
}

}  // namespace lockd
