#include "tools/lockctl/ask/settings.h"

#include <algorithm>
#include <array>
#include <limits>
#include <stdexcept>
#include <string_view>

#include "base/ids.h"
#include "liblock/reports/columns.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {
namespace {

constexpr std::uint32_t kExportVersion = 1;

// A file states the lowest version that covers its content.
constexpr std::uint32_t kExportVersionWithMarks = 2;
constexpr std::uint32_t kExportVersionWithMoreOptions = 3;

constexpr std::uint32_t kExportedIdMax = std::numeric_limits<std::uint32_t>::max();
constexpr std::uint32_t kExportedSessionsMax = 16384;

// In the order of the enumerations.
constexpr std::array kWhoWords = {"everyone", "user", "group", "agent", "user_at_agent"};
constexpr std::array kWhatWords = {"lock", "read", "administer", "everything"};

// A JSON string cannot hold all bytes, so other names are lists of numbers.
Json export_bytes(const std::string& bytes) {
  if (is_utf8(bytes)) return bytes;
  return std::vector<std::uint8_t>(bytes.begin(), bytes.end());
}

// The functions that import throw std::exception if the file is wrong.

std::uint32_t import_number(const Json& value, const std::string& key, std::uint32_t most) {
  if (!value.is_number_unsigned() || value.get<std::uint64_t>() > most)
    throw std::invalid_argument(key + " must be a whole number up to " + std::to_string(most));
  return value.get<std::uint32_t>();
}

std::string import_bytes(const Json& object, const std::string& key, std::size_t most) {
  const Json& value = object.at(key);
  std::string bytes = value.is_array() ? "" : value.get<std::string>();
  for (std::size_t i = 0; value.is_array() && i < value.size(); ++i)
    bytes += static_cast<char>(import_number(value[i], key, 255));
  if (bytes.size() > most)
    throw std::invalid_argument(key + " is longer than " + std::to_string(most) + " bytes");
  return bytes;
}

template <typename Enum>
Enum import_word(const Json& object, const std::string& key, const auto& words) {
  const auto word = object.at(key).get<std::string>();
  const auto found = std::find(words.begin(), words.end(), word);
  if (found == words.end()) throw std::invalid_argument(key + " cannot be \"" + word + "\"");
  return static_cast<Enum>(found - words.begin());
}

const Json& import_list(const Json& object, const char* key) {
  if (!object.at(key).is_array()) throw std::invalid_argument(std::string(key) + " must be a list");
  return object.at(key);
}

base::AccessRule import_rule(const Json& object) {
  using Rule = base::AccessRule;
  Rule rule;
  rule.allow = object.at("allow").get<bool>();
  rule.who = import_word<Rule::Who>(object, "who", kWhoWords);
  rule.id = import_number(object.at("id"), "id", kExportedIdMax);
  rule.agent = import_bytes(object, "agent", Rule::kAgentBytesMax);
  rule.what = import_word<base::Access>(object, "what", kWhatWords);
  rule.lockspace = import_bytes(object, "lockspace", Rule::kLockspaceBytesMax);
  rule.name = import_bytes(object, "name", Rule::kNameBytesMax);
  if (rule.name.empty()) throw std::invalid_argument("the name in a rule is empty");
  return rule;
}

std::vector<base::RetainingLockspace> import_marks(const Json& file) {
  std::vector<base::RetainingLockspace> marks;
  for (const Json& mark : import_list(file, "retaining_lockspaces")) {
    marks.push_back({import_bytes(mark, "name", base::AccessRule::kLockspaceBytesMax),
                     mark.at("dead_writers").get<bool>(), mark.at("repair").get<bool>(),
                     mark.value("exceptions", false), mark.value("trust_exits", false),
                     mark.value("members_only", false)});
    if (marks.back().name.empty()) throw std::invalid_argument("the name of a lockspace is empty");
  }
  if (marks.size() > base::kRetainingLockspacesMax)
    throw std::invalid_argument("it has more than " +
                                std::to_string(base::kRetainingLockspacesMax) +
                                " retaining lockspaces");
  return marks;
}

std::vector<base::CallerToken> import_tokens(const Json& file) {
  base::LockApiChange change;
  for (const Json& one : import_list(file, "callers")) {
    base::CallerToken& token = change.added.emplace_back();
    token.caller = one.at("name").get<std::string>();
    const auto digits = one.at("token_hash").get<std::string>();
    if (digits.size() != 2 * token.hash.size() ||
        digits.find_first_not_of("0123456789abcdef") != std::string::npos)
      throw std::invalid_argument("a token_hash must have 32 hexadecimal digits");
    for (std::size_t i = 0; i < token.hash.size(); ++i)
      token.hash[i] = static_cast<std::byte>(std::stoi(digits.substr(2 * i, 2), nullptr, 16));
  }
  const auto api = base::changed({}, change);
  if (!api) throw std::invalid_argument(api.error());
  return api->tokens;
}

Settings import_settings(const Json& file) {
  const auto version = import_number(file.at("ringlock_export"), "ringlock_export", kExportedIdMax);
  if (version < kExportVersion || version > kExportVersionWithMoreOptions)
    throw std::invalid_argument("it was written by a newer version");
  Settings settings;
  settings.cluster = file.at("cluster").get<std::string>();
  for (const Json& rule : import_list(file, "rules")) settings.rules.push_back(import_rule(rule));
  if (settings.rules.size() > base::kAccessRulesMax)
    throw std::invalid_argument("it has more than " + std::to_string(base::kAccessRulesMax) +
                                " rules");
  if (base::bytes_of(settings.rules) > base::kAccessRulesBytesMax)
    throw std::invalid_argument("its rules take more than " +
                                std::to_string(base::kAccessRulesBytesMax) + " bytes");
  for (const Json& member : import_list(file, "names")) {
    const auto name = member.at("name").get<std::string>();
    if (!base::is_node_name(name))
      throw std::invalid_argument("\"" + name + "\" is not a valid node name");
    settings.names[import_number(member.at("node"), "node", kExportedIdMax)] = name;
  }
  settings.sessions_per_user =
      import_number(file.at("sessions_per_user"), "sessions_per_user", kExportedSessionsMax);
  if (version >= kExportVersionWithMarks || file.contains("retaining_lockspaces"))
    settings.retaining = import_marks(file);
  if (file.contains("callers")) settings.tokens = import_tokens(file);
  if (!file.contains("banned_agents")) return settings;
  for (const Json& name : import_list(file, "banned_agents")) {
    settings.bans.push_back({name.get<std::string>()});
    if (!base::is_agent_name(settings.bans.back().name))
      throw std::invalid_argument(name.dump() + " is not a valid agent name");
  }
  if (settings.bans.size() > base::kAgentBansMax)
    throw std::invalid_argument("it has more than " + std::to_string(base::kAgentBansMax) +
                                " bans");
  return settings;
}

}  // namespace

std::string file_of(const Settings& settings) {
  Json rules = Json::array();
  for (const base::AccessRule& rule : settings.rules) {
    rules.push_back({{"allow", rule.allow},
                     {"who", kWhoWords.at(static_cast<std::size_t>(rule.who))},
                     {"id", rule.id},
                     {"agent", export_bytes(rule.agent)},
                     {"what", kWhatWords.at(static_cast<std::size_t>(rule.what))},
                     {"lockspace", export_bytes(rule.lockspace)},
                     {"name", export_bytes(rule.name)}});
  }
  Json names = Json::array();
  for (const auto& [node, name] : settings.names) names.push_back({{"node", node}, {"name", name}});
  Json bans = Json::array();
  for (const base::AgentBan& ban : settings.bans) bans.push_back(ban.name);
  Json file = {
      {"ringlock_export", settings.retaining.empty() ? kExportVersion : kExportVersionWithMarks},
      {"cluster", settings.cluster},
      {"rules", rules},
      {"names", names},
      {"banned_agents", bans},
      {"sessions_per_user", settings.sessions_per_user}};
  for (const base::RetainingLockspace& mark : settings.retaining) {
    file["retaining_lockspaces"].push_back({{"name", export_bytes(mark.name)},
                                            {"dead_writers", mark.dead_writers},
                                            {"repair", mark.repair}});
    if (!mark.grown()) continue;
    file["retaining_lockspaces"].back().update({{"exceptions", mark.exceptions},
                                                {"trust_exits", mark.trust_exits},
                                                {"members_only", mark.members_only}});
    file["ringlock_export"] = kExportVersionWithMoreOptions;
  }
  for (const base::CallerToken& token : settings.tokens)
    file["callers"].push_back({{"name", token.caller}, {"token_hash", token.digits()}});
  return file.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

base::Result<Settings, std::string> settings_in(const std::string& file) {
  try {
    return import_settings(Json::parse(file));
  } catch (const std::exception& error) {
    std::string_view why = error.what();
    if (why.starts_with("[json.")) why.remove_prefix(why.find("] ") + 2);
    return base::error(printable(why));
  }
}

}  // namespace tools::lockctl
