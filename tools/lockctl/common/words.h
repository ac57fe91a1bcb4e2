// Reads the words of a command line into the options of a CLI11 app, each word as it was typed.
// CLI11 alone would unpack "[a,b]", and look for options of its own among the words of a command.
#pragma once

#include <CLI/CLI.hpp>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace tools::lockctl {

struct Typed {
  CLI::App* verb = nullptr;        // The innermost one; the app itself if none was typed.
  std::vector<std::string> verbs;  // Their names, from the outermost on.
  bool help = false;               // It was asked for; nothing else counts then.
  std::string error;               // What does not fit, in a sentence; empty if all does.
};

// Words behind "--" are text. In a verb with prefix_command() they are a command, which also begins
// with the first word that no other argument takes; from there on nothing is read. App::parse()
// then checks and converts what the options have got, if it is given the verbs alone.
Typed read_words(CLI::App& app, std::span<const char* const> words);

// What the next word would be of a line that is not finished.
struct NextWord {
  CLI::App* verb = nullptr;            // As in Typed.
  CLI::Option* option = nullptr;       // Whose value it is; null: no option's.
  CLI::Option* argument = nullptr;     // Whose text it is, if it is a text; null: none is free.
  bool only_text = false;              // "--" was there: it is no option.
  std::optional<std::size_t> command;  // Which word begins the command that it is part of: one that
                                       // is there, or itself if it is a text.
  bool known = true;                   // False: the words before it make no sense.
};

NextWord next_word(CLI::App& app, std::span<const char* const> words);

// An option or argument for any number of texts: its results() are the words as they were typed.
CLI::Option* add_words(CLI::App& verb, const std::string& name, const std::string& help);

}  // namespace tools::lockctl
