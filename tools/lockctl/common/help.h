// What `lockctl --help` prints: how a verb is written, its options in two columns, and the verb's
// own text with examples and exit codes.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

namespace tools::lockctl {

class HelpFormatter : public CLI::Formatter {
 public:
  HelpFormatter() { label("Positionals", "Arguments"); }
  std::string make_usage(const CLI::App* app, std::string name) const override;
  std::string make_option(const CLI::Option* option, bool is_positional) const override;
};

// All of it.
std::string help_of(const CLI::App& verb);

// "lockctl evs send".
std::string full_name(const CLI::App& verb);

}  // namespace tools::lockctl
