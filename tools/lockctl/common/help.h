// Formats `lockctl --help`: a subcommand's usage line, its options in two columns, and its footer
// with examples and exit codes.
#pragma once

#include <CLI/CLI.hpp>
#include <string>

#include "base/help_layout.h"

namespace tools::lockctl {

inline constexpr const char* kRangeTypeName = "START:END";

class HelpFormatter : public base::HelpLayout {
 public:
  std::string make_usage(const CLI::App* app, std::string name) const override;
  std::string make_option(const CLI::Option* option, bool is_positional) const override;
};

// Returns the complete help text.
std::string help_of(const CLI::App& verb);

// For example, "lockctl evs send".
std::string full_name(const CLI::App& verb);

// The heading under which `lockctl --help` lists this command.
const char* heading_of(const std::string& command);

}  // namespace tools::lockctl
