#include "tools/lockctl/common/help.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

namespace tools::lockctl {
namespace {

constexpr std::size_t kIndent = 30;
constexpr std::size_t kWidth = 100;

// The text, from the second column on; `at` is where the line stands.
std::string wrapped(std::string_view text, std::size_t at) {
  std::string out;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(text.size(), word.size() + 1));
    if (at < kIndent) {
      out += std::string(kIndent - at, ' ');
      at = kIndent;
    } else if (at + 1 + word.size() > kWidth || (out.empty() && at > kIndent)) {
      out += "\n" + std::string(kIndent, ' ');
      at = kIndent;
    } else if (!out.empty()) {
      out += ' ';
      ++at;
    }
    out += word;
    at += word.size();
  }
  return out + "\n";
}

}  // namespace

std::string HelpFormatter::make_usage(const CLI::App* app, std::string name) const {
  std::string out = "Usage: " + name;
  for (const CLI::Option* option : app->get_options()) {
    if (!option->get_positional()) continue;
    const bool many = option->get_items_expected_max() > 1;
    const std::string text = option->get_name(true) + (many ? "..." : "");
    if (many && app->get_prefix_command()) {
      out += " [OPTIONS] -- " + text;
    } else {
      out += option->get_required() ? " " + text : " [" + text + "]";
    }
  }
  if (!app->get_prefix_command()) out += " [OPTIONS]";
  if (!app->get_subcommands([](const CLI::App*) { return true; }).empty())
    out += app->get_require_subcommand_min() > 0 ? " COMMAND" : " [COMMAND]";
  return out + "\n";
}

std::string HelpFormatter::make_option(const CLI::Option* option, bool is_positional) const {
  std::string names = "  " + option->get_name(is_positional, !is_positional);
  // Behind ':' stands what is checked; the text says it better.
  const std::string type = option->get_type_name();
  if (!is_positional && option->get_items_expected_max() > 0 && !type.empty()) {
    names += " " + (type == kRangeTypeName ? type : type.substr(0, type.find(':')));
  }
  return names + wrapped(option->get_description(), names.size());
}

std::string help_of(const CLI::App& verb) {
  return verb.help(verb.get_parent() == nullptr ? "" : full_name(*verb.get_parent()));
}

const char* heading_of(const std::string& command) {
  const auto is_among = [&](std::initializer_list<std::string_view> names) {
    return std::ranges::contains(names, std::string_view(command));
  };
  if (is_among({"run", "elect", "leader", "lock", "convert", "unlock", "held", "barrier", "groups",
                "evs"}))
    return "Commands for locks, barriers and groups";
  if (is_among({"ls", "show", "status", "ready", "ring-log", "why", "deadlocks", "doctor", "top",
                "watch"}))
    return "Commands for inspection";
  return is_among({"import", "corosync"}) ? "Commands for corosync" : "Commands for administration";
}

std::string full_name(const CLI::App& verb) {
  if (verb.get_parent() == nullptr) return verb.get_name();
  return full_name(*verb.get_parent()) + " " + verb.get_name();
}

}  // namespace tools::lockctl
