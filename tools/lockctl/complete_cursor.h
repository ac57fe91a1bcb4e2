// Finds the completions at a shell's cursor, with their help texts, from the tree of subcommands
// and options. Names that only a daemon knows are left to tools/lockctl/complete.h.
#pragma once

#include <CLI/CLI.hpp>

#include <cstddef>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace tools::lockctl {

struct Candidate {
  std::string word;
  std::string help;
};

struct Cursor {
  enum class Kind {
    words,    // The candidates are in `words`.
    files,    // The shell completes file names.
    command,  // The shell completes a wrapped command that starts at index `command`.
    locks,    // This and the following kinds are names that must be looked up.
    barriers,
    lockspaces,
    failures,
    failed_agents,
    members,
    groups,     // Process groups.
    states,     // Groups that `lockctl groups` lists.
    copies,     // The absent copies of `group`.
    strangers,  // Nodes that are not members.
    keys        // The key ids in `key_file`.
  };
  Kind kind = Kind::words;
  std::vector<Candidate> words;
  std::size_t command = 0;

  std::string kept;       // A prefix of each candidate that is not part of a name: "--name=".
  std::string typed;      // The text typed after that prefix.
  bool any_text = false;  // A leading "-" does not make it an option.

  std::string socket;  // This and the following fields come from the command line.
  std::string lockspace;
  std::string key_file;
  std::string group;
};

// The last argument ends at the cursor, and may be empty.
Cursor read_cursor(CLI::App& app, std::span<const char* const> words);

// Quoting and unquoting for bash, which leaves both to the completion function. zsh and fish handle
// them themselves.

// A word up to the cursor.
struct BashWord {
  std::string text;          // The unquoted text.
  char quote = '\0';         // The quote that is open at the cursor.
  std::size_t replaced = 0;  // The offset from which bash replaces the text.
  bool expands = false;      // It contains an expansion such as "$x".
};

// `breaks` is COMP_WORDBREAKS: characters that split a word for completion only.
BashWord read_bash_word(std::string_view word, std::string_view breaks);

// Quotes `text` so that bash reads it literally after the open `quote`. Returns nothing if that is
// impossible. `text` must not contain control characters.
std::optional<std::string> bash_word_of(std::string_view text, char quote);

}  // namespace tools::lockctl
