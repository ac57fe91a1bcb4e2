// Reads command-line arguments verbatim into the options of a CLI11 app. CLI11 itself would unpack
// "[a,b]", and would look for its own options among the arguments of a wrapped command.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace tools::lockctl {

struct Typed {
  CLI::App* verb = nullptr;        // The innermost subcommand, or the app if there is none.
  std::vector<std::string> verbs;  // The subcommand names, outermost first.
  bool help = false;               // Help was requested, which overrides everything else.
  std::string error;               // The error message, or empty on success.
};

// Arguments after "--" are positional. In a subcommand with prefix_command(), they form the wrapped
// command, which can also start at the first argument that nothing else takes; parsing stops there.
// Afterwards, call App::parse() with only the subcommand names to validate and convert the values.
Typed read_words(CLI::App& app, std::span<const char* const> words);

// The role of the next argument on an unfinished command line.
struct NextWord {
  CLI::App* verb = nullptr;            // As in Typed.
  CLI::Option* option = nullptr;       // The option that takes it as a value, or null.
  CLI::Option* argument = nullptr;     // The next free positional argument, or null.
  bool only_text = false;              // It follows "--", so it is not an option.
  std::optional<std::size_t> command;  // The index at which the wrapped command starts: an
                                       // earlier argument, or this one if it is positional.
  bool known = true;                   // False if the preceding arguments are invalid.
};

NextWord next_word(CLI::App& app, std::span<const char* const> words);

// Adds an option or positional that takes any number of values. Its results() are verbatim.
CLI::Option* add_words(CLI::App& verb, const std::string& name, const std::string& help);

}  // namespace tools::lockctl
