#include "lockd/shell/config_table.h"

#include <sys/un.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <sstream>

#include "base/near_word.h"

namespace lockd {

namespace {

using std::chrono::milliseconds;

constexpr std::size_t kErrorsMax = 20;

// Keys of other cluster software that would let both halves of a split work on.
constexpr std::array<std::string_view, 7> kSplitBrainKeys = {
    "two_node",     "auto_tie_breaker", "last_man_standing", "expected_votes",
    "wait_for_all", "quorum",           "allow_downscale"};

const char* name_of(toml::node_type type) {
  switch (type) {
    case toml::node_type::table:
      return "a table";
    case toml::node_type::array:
      return "an array";
    case toml::node_type::string:
      return "a string";
    case toml::node_type::integer:
      return "a whole number";
    case toml::node_type::floating_point:
      return "a floating-point number";
    case toml::node_type::boolean:
      return "true or false";
    default:
      return "a date or time";
  }
}

std::string toml_string(std::string_view text) {
  std::ostringstream out;
  out << toml::value<std::string>(std::string(text));
  return out.str();
}

std::string print(const toml::node& node) {
  std::ostringstream out;
  node.visit([&](const auto& n) { out << n; });
  return out.str();
}

std::string bracketed(const std::string& table) {
  return table == "node" ? "[[node]]" : "[" + table + "]";
}

}  // namespace

std::string shown(std::string_view text) {
  std::string safe;
  for (const char c : text.substr(0, 64)) safe += c >= ' ' && c <= '~' ? c : '?';
  return safe;
}

std::string Complaints::at(const toml::source_position& place, const std::string& what) const {
  return source_ + ":" + std::to_string(std::max(place.line, 1u)) + ":" +
         std::to_string(std::max(place.column, 1u)) + ": " + what;
}

void Complaints::add(const toml::source_position& place, const std::string& what) {
  if (errors_.size() < kErrorsMax) errors_.push_back({place, at(place, what)});
}

std::string Complaints::text() const {
  auto sorted = errors_;
  std::stable_sort(sorted.begin(), sorted.end(), [](const auto& a, const auto& b) {
    return std::pair(a.first.line, a.first.column) < std::pair(b.first.line, b.first.column);
  });
  std::string all;
  for (const auto& [place, error] : sorted) all += (all.empty() ? "" : "\n") + error;
  return all;
}

TableReader::TableReader(const toml::table* table, std::string name, toml::source_position place,
                         Complaints& complaints, std::vector<Setting>& settings)
    : table_(table),
      name_(std::move(name)),
      place_(place),
      complaints_(complaints),
      settings_(settings) {}

std::uint64_t TableReader::number(std::string_view key, std::uint64_t low, std::uint64_t high,
                                  std::optional<std::uint64_t> otherwise) {
  const toml::node* node = take(key);
  const std::string range = "from " + std::to_string(low) + " to " + std::to_string(high);
  std::uint64_t value = otherwise.value_or(low);
  if (node == nullptr) {
    if (!otherwise) wrong(key, "is missing; it must be a whole number " + range);
  } else if (const auto* integer = node->as_integer(); integer == nullptr) {
    wrong(key, "must be a whole number " + range + ", not " + name_of(node->type()));
  } else if (integer->get() < 0 || static_cast<std::uint64_t>(integer->get()) < low ||
             static_cast<std::uint64_t>(integer->get()) > high) {
    wrong(key, "is " + std::to_string(integer->get()) + "; it must be " + range);
  } else {
    value = static_cast<std::uint64_t>(integer->get());
  }
  note(key, std::to_string(value), node);
  return value;
}

milliseconds TableReader::duration(std::string_view key, milliseconds low, milliseconds high,
                                   milliseconds otherwise) {
  const auto count = [](milliseconds d) { return static_cast<std::uint64_t>(d.count()); };
  return milliseconds(number(key, count(low), count(high), count(otherwise)));
}

bool TableReader::flag(std::string_view key, bool otherwise) {
  const toml::node* node = take(key);
  bool value = otherwise;
  if (node != nullptr && node->is_boolean()) value = node->as_boolean()->get();
  if (node != nullptr && !node->is_boolean()) {
    wrong(key, std::string("must be true or false, not ") + name_of(node->type()));
  }
  note(key, value ? "true" : "false", node);
  return value;
}

std::string TableReader::text(std::string_view key, const std::string& what,
                              const std::optional<std::string>& otherwise) {
  const toml::node* node = take(key);
  std::string value = otherwise.value_or("");
  if (node == nullptr) {
    if (!otherwise) wrong(key, "is missing; it must be " + what);
  } else if (!node->is_string()) {
    wrong(key, "must be " + what + " (a string), not " + name_of(node->type()));
  } else if (node->as_string()->get().empty()) {
    wrong(key, "is empty; it must be " + what);
  } else if (node->as_string()->get().find('\0') != std::string::npos) {
    wrong(key, "contains a NUL byte; it must be " + what);
  } else {
    value = node->as_string()->get();
  }
  note(key, toml_string(value), node);
  return value;
}

std::string TableReader::text_if_there(std::string_view key, const std::string& what) {
  if (has(key)) return text(key, what);
  known_.emplace_back(key);
  return "";
}

const toml::array* TableReader::array(std::string_view key, const std::string& what,
                                      bool may_be_missing) {
  const toml::node* node = take(key);
  if (node == nullptr && may_be_missing) {
    note(key, "[]", nullptr);
    return nullptr;
  }
  if (node == nullptr) {
    wrong(key, "is missing; it must be " + what);
    return nullptr;
  }
  if (!node->is_array()) {
    wrong(key, "must be " + what + ", not " + name_of(node->type()));
    return nullptr;
  }
  note(key, print(*node), node);
  return node->as_array();
}

const toml::table* TableReader::table(std::string_view key) {
  const toml::node* node = take(key);
  if (node != nullptr && !node->is_table()) {
    wrong(key,
          std::string("must be a table, [") + std::string(key) + "], not " + name_of(node->type()));
  }
  return node == nullptr ? nullptr : node->as_table();
}

const toml::array* TableReader::tables(std::string_view key) {
  const toml::node* node = take(key);
  const bool right = node != nullptr && node->is_array_of_tables();
  if (node != nullptr && !right) {
    wrong(key, "must be a list of entries that each begin with [[" + std::string(key) + "]]");
  }
  return right ? node->as_array() : nullptr;
}

void TableReader::finish(const std::map<std::string, std::string>& keys_elsewhere) {
  if (table_ == nullptr) return;
  for (const auto& entry : *table_) {
    const toml::key& key = entry.first;
    if (std::find(known_.begin(), known_.end(), key.str()) != known_.end()) continue;
    complaints_.add(key.source().begin,
                    full(shown(key.str())) + ": " + advice(key.str(), keys_elsewhere));
  }
}

void TableReader::override_with(std::string_view key, std::string value, std::string origin) {
  if (std::find(known_.begin(), known_.end(), key) == known_.end()) {
    known_.emplace_back(key);
    note(key, "", nullptr);
  }
  const auto setting = std::find_if(settings_.rbegin(), settings_.rend(), [&](const Setting& one) {
    return one.table == name_ && one.key == key;
  });
  if (setting == settings_.rend()) return;
  setting->value = std::move(value);
  setting->origin = std::move(origin);
}

void TableReader::wrong(std::string_view key, const std::string& what) {
  complaints_.add(place(key), full(key) + " " + what);
}

void TableReader::check_socket(const std::string& path) {
  if (path.size() < sizeof(sockaddr_un::sun_path)) return;
  wrong("socket",
        "is " + std::to_string(path.size()) + " bytes long as a full path; the system allows 107");
}

toml::source_position TableReader::place(std::string_view key) const {
  const toml::node* node = peek(key);
  return node == nullptr ? place_ : node->source().begin;
}

std::string TableReader::full(std::string_view key) const {
  return (name_.empty() ? "" : "[" + name_ + "] ") + std::string(key);
}

const toml::node* TableReader::peek(std::string_view key) const {
  return table_ == nullptr ? nullptr : table_->get(key);
}

const toml::node* TableReader::take(std::string_view key) {
  known_.emplace_back(key);
  return peek(key);
}

void TableReader::note(std::string_view key, std::string value, const toml::node* node) {
  const std::size_t line = node == nullptr ? 0 : node->source().begin.line;
  settings_.push_back({name_, std::string(key), std::move(value), line, ""});
}

std::string TableReader::advice(std::string_view key,
                                const std::map<std::string, std::string>& keys_elsewhere) const {
  if (std::find(kSplitBrainKeys.begin(), kSplitBrainKeys.end(), key) != kSplitBrainKeys.end()) {
    return "refused: granting locks always requires more than half of all votes, because otherwise "
           "both sides of a network partition could grant the same lock; if you have two nodes, "
           "add a third with witness = true";
  }
  const auto elsewhere = keys_elsewhere.find(std::string(key));
  if (elsewhere != keys_elsewhere.end()) {
    return "unknown key here; it belongs " + (elsewhere->second.empty()
                                                  ? "before the first table"
                                                  : "in " + bracketed(elsewhere->second));
  }
  const std::string nearest = base::near_word(key, known_);
  if (!nearest.empty()) return "unknown key; did you mean \"" + nearest + "\"?";
  std::string all;
  for (const std::string& candidate : known_) all += (all.empty() ? "" : ", ") + candidate;
  return "unknown key; the valid keys are " + all;
}

unsigned read_socket_mode(TableReader& table) {
  const std::string what = "permissions in octal, such as \"0660\"";
  const std::string text = table.text("socket_mode", what, "0660");
  unsigned mode = 0;
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, mode, 8);
  if (error != std::errc{} || stop != end || mode > 0777) {
    table.wrong("socket_mode", "is \"" + shown(text) + "\"; it must be " + what);
  }
  return mode;
}

LogLevel read_log_level(TableReader& table) {
  return table.choice<LogLevel>("level",
                                {{"error", LogLevel::error},
                                 {"warning", LogLevel::warning},
                                 {"info", LogLevel::info},
                                 {"debug", LogLevel::debug}},
                                LogLevel::info);
}

LogFormat read_log_format(TableReader& table) {
  return table.choice<LogFormat>("format", {{"text", LogFormat::text}, {"json", LogFormat::json}},
                                 LogFormat::text);
}

}  // namespace lockd
