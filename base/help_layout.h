// Gives --help the same layout with every version of CLI11. From version 2.5 on, the library's own
// layout reflows tables and examples, and tools/man/ cannot make manual pages from it.
#pragma once

#include <CLI/CLI.hpp>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace base {

class HelpLayout : public CLI::Formatter {
 public:
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    const std::string commands =
        CLI::detail::find_and_replace(make_subcommands(app, mode), "SUBCOMMANDS:", "Subcommands:");
    return as_line(app->get_description()) + make_usage(app, std::move(name)) +
           make_positionals(app) + make_groups(app, mode) + commands + "\n" +
           as_line(app->get_footer());
  }

  std::string make_usage(const CLI::App* app, std::string name) const override {
    std::string usage = CLI::detail::trim_copy(Formatter::make_usage(app, std::move(name)));
    if (!usage.starts_with("Usage: ")) usage.insert(0, "Usage: ");
    return as_line(usage);
  }

  std::string make_group(std::string heading, bool is_positional,
                         std::vector<const CLI::Option*> options) const override {
    if (is_positional) heading = "Arguments";
    if (heading == "OPTIONS") heading = "Options";
    return Formatter::make_group(std::move(heading), is_positional, std::move(options));
  }

  std::string make_option(const CLI::Option* option, bool is_positional) const override {
    const std::string names =
        "  " + make_option_name(option, is_positional) + make_option_opts(option);
    const std::size_t column = get_column_width();
    const std::string gap = names.size() < column ? std::string(column - names.size(), ' ')
                                                  : "\n" + std::string(column, ' ');
    return names + gap + option->get_description() + "\n";
  }

 private:
  static std::string as_line(const std::string& text) { return text.empty() ? text : text + "\n"; }
};

}  // namespace base
