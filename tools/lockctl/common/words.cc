#include "tools/lockctl/common/words.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/near_word.h"
#include "base/result.h"
#include "liblock/reports/name.h"
#include "tools/lockctl/common/help.h"
#include "tools/lockctl/common/using_reports.h"

namespace tools::lockctl {
namespace {

// Newer versions of CLI11 unpack a word in brackets whatever the option says, so such a word takes
// the place of a plain one.
void add_as_typed(CLI::Option& option, const std::string& word) {
  const bool has_bracket = word.starts_with('[');
  option.add_result(has_bracket ? std::string("word") : word);
  if (has_bracket) const_cast<CLI::results_t&>(option.results()).back() = word;
}

using Done = base::Result<void, std::string>;

// ---- What a person may have meant ----

// The word that other programs use for it.
struct Synonym {
  std::string_view theirs;
  std::string_view ours;
};

constexpr Synonym kVerbs[] = {
    {"acquire", "lock"}, {"add", "lock"},        {"barriers", "ls"},       {"check", "held"},
    {"del", "unlock"},   {"delete", "unlock"},   {"downgrade", "convert"}, {"events", "watch"},
    {"exec", "run"},     {"free", "unlock"},     {"genkey", "keygen"},     {"get", "lock"},
    {"health", "ready"}, {"holders", "show"},    {"info", "status"},       {"list", "ls"},
    {"locks", "ls"},     {"log", "ring-log"},    {"monitor", "watch"},     {"nodes", "members"},
    {"ps", "ls"},        {"release", "unlock"},  {"remove", "unlock"},     {"rm", "unlock"},
    {"start", "run"},    {"take", "lock"},       {"test", "held"},         {"top", "watch"},
    {"try", "lock"},     {"upgrade", "convert"}, {"wait", "barrier"},      {"who", "show"},
    {"with", "run"},
};

// Also those of flock.
constexpr Synonym kOptions[] = {
    {"--conflict-exit-code", "--busy-code"},
    {"--no-wait", "--try"},
    {"--nonblock", "--try"},
    {"--nb", "--try"},
    {"--nowait", "--try"},
    {"--silent", "--quiet"},
    {"--timeout", "--wait"},
};

std::string near(std::string_view typed, std::span<const Synonym> synonyms,
                 const std::vector<std::string>& known) {
  for (const Synonym& synonym : synonyms) {
    if (synonym.theirs == typed && std::ranges::contains(known, synonym.ours)) {
      return std::string(synonym.ours);
    }
  }
  for (const std::string& word : known) {
    if (typed.size() >= 3 && word.starts_with(typed)) return word;
  }
  return base::near_word(typed, known);
}

std::string near_verb(std::string_view typed, const std::vector<std::string>& known) {
  return near(typed, kVerbs, known);
}

std::string near_option(std::string_view typed, const std::vector<std::string>& known) {
  return near(typed, kOptions, known);
}

// ---- Reading ----

std::string in_quotes(std::string_view word) {
  return '"' + printable(word) + '"';
}

std::string hint(const std::string& near) {
  return near.empty() ? std::string() : " Did you mean \"" + near + "\"?";
}

bool is_flag(const CLI::Option& option) {
  return option.get_items_expected_max() == 0;
}

bool takes_many(const CLI::Option& option) {
  return option.get_items_expected_max() > 1;
}

std::vector<std::string> subcommands(const CLI::App& app) {
  std::vector<std::string> names;
  for (const CLI::App* sub : app.get_subcommands([](const CLI::App*) { return true; })) {
    names.push_back(sub->get_name());
  }
  return names;
}

std::string joined(const std::vector<std::string>& words) {
  std::string out;
  for (const std::string& word : words) out += (out.empty() ? "" : ", ") + word;
  return out;
}

class Reader {
 public:
  Reader(CLI::App& app, std::span<const char* const> words) : words_(words), left_(words) {
    typed_.verb = &app;
  }

  Typed read() {
    read_words();
    const bool needs_one = verb().get_require_subcommand_min() > 0;
    if (typed_.error.empty() && needs_one && !subcommands(verb()).empty()) {
      typed_.error = "a command is missing; expected one of " + joined(subcommands(verb()));
    }
    return typed_;
  }

  NextWord read_up_to_next() {
    read_words();
    NextWord next;
    next.verb = &verb();
    next.option = without_value_;
    next.only_text = only_text_;
    next.known = typed_.error.empty() || without_value_ != nullptr;
    next.argument = free_argument();
    if (verb().get_prefix_command() && next.argument != nullptr && takes_many(*next.argument)) {
      next.command = command_.value_or(words_.size());
    }
    return next;
  }

 private:
  void read_words() {
    while (!left_.empty() && typed_.error.empty()) {
      if (const Done done = read_word(next()); !done) typed_.error = done.error();
    }
  }

  std::string next() {
    std::string word = left_.front();
    left_ = left_.subspan(1);
    return word;
  }

  Done read_word(const std::string& word) {
    if (only_text_ || word.size() < 2 || word[0] != '-') return read_text(word);
    if (word == "--") return begin_text();
    if (word.starts_with("--")) return read_long(word);
    const bool number = std::isdigit(static_cast<unsigned char>(word[1])) != 0;
    return number ? read_text(word) : read_short(word);
  }

  Done begin_text() {
    only_text_ = true;
    if (!verb().get_prefix_command()) return {};
    CLI::Option* const argument = free_argument();
    if (argument != nullptr && !takes_many(*argument)) {
      return base::error("there is no " + argument->get_name(true) +
                         " before \"--\". Is a variable empty? Write: " + full_name(verb()) +
                         " NAME -- COMMAND");
    }
    return {};
  }

  Done read_text(const std::string& word) {
    CLI::Option* const argument = free_argument();
    if (next_is_verb(word, argument)) return read_verb(word);
    if (argument == nullptr) {
      return base::error(in_quotes(word) + " is an unexpected argument for \"" + full_name(verb()) +
                         "\"");
    }
    add_as_typed(*argument, word);
    if (verb().get_prefix_command() && takes_many(*argument)) {
      command_ = words_.size() - left_.size() - 1;
      while (!left_.empty()) add_as_typed(*argument, next());
    }
    return {};
  }

  // Some commands have both: "setup agent" is one, "setup -- agent" has the argument of "setup".
  bool next_is_verb(const std::string& word, const CLI::Option* argument) const {
    const std::vector<std::string> known = subcommands(*typed_.verb);
    if (argument == nullptr) return !known.empty();
    return !only_text_ && argument->count() == 0 && std::ranges::contains(known, word);
  }

  Done read_verb(const std::string& word) {
    for (CLI::App* sub : verb().get_subcommands([](CLI::App*) { return true; })) {
      if (sub->get_name() != word) continue;
      typed_.verbs.push_back(word);
      typed_.verb = sub;
      return {};
    }
    return base::error("unknown command " + in_quotes(word) + "." +
                       hint(near_verb(word, subcommands(verb()))));
  }

  Done read_long(const std::string& word) {
    const std::size_t equals = word.find('=');
    const std::string name = word.substr(0, equals);
    CLI::Option* const option = find(name);
    if (option == nullptr) return unknown(name);
    std::optional<std::string> value;
    if (equals != std::string::npos) value = word.substr(equals + 1);
    return set(*option, name, value);
  }

  // One or several: "-nw5" is "-n -w 5".
  Done read_short(const std::string& word) {
    for (std::size_t at = 1; at < word.size(); ++at) {
      const std::string name = {'-', word[at]};
      CLI::Option* const option = find(name);
      if (option == nullptr) return unknown(word);
      std::optional<std::string> value;
      if (!is_flag(*option) && at + 1 < word.size()) value = word.substr(at + 1);
      Done done = set(*option, name, value);
      if (!done || !is_flag(*option)) return done;
    }
    return {};
  }

  Done set(CLI::Option& option, const std::string& name, std::optional<std::string> value) {
    if (&option == verb().get_help_ptr()) {
      typed_.help = true;
      return {};
    }
    if (is_flag(option)) {
      if (option.count() == 0) {
        option.add_result(option.get_flag_value(name.substr(name.find_first_not_of('-')),
                                                value.value_or(std::string())));
      }
      return {};
    }
    if (option.count() > 0 && !takes_many(option)) {
      return base::error(name + " was given twice");
    }
    if (!value && left_.empty()) {
      without_value_ = &option;
      return base::error(name + " needs a value");
    }
    add_as_typed(option, value ? *value : next());
    return {};
  }

  Done unknown(const std::string& name) {
    std::string text = "unknown option " + in_quotes(name) + ".";
    for (const CLI::App* sub : verb().get_subcommands([](CLI::App*) { return true; })) {
      if (sub->get_option_no_throw(name) == nullptr) continue;
      return base::error(text + " Put it after the command: " + full_name(*sub) + " " + name);
    }
    std::vector<std::string> known;
    for (CLI::App* app = &verb(); app != nullptr; app = app->get_parent()) {
      for (const CLI::Option* option : app->get_options()) {
        for (const std::string& long_name : option->get_lnames()) known.push_back("--" + long_name);
      }
    }
    text += hint(near_option(name, known));
    if (verb().get_prefix_command()) {
      text += " Options for the command to run must follow its name.";
    } else if (free_argument() != nullptr) {
      text += " An argument that begins with \"-\" must come after \"--\".";
    }
    return base::error(text);
  }

  // Of the verb, or of those around it.
  CLI::Option* find(const std::string& name) {
    for (CLI::App* app = &verb(); app != nullptr; app = app->get_parent()) {
      if (CLI::Option* const option = app->get_option_no_throw(name)) return option;
    }
    return nullptr;
  }

  // The argument that the next text is for.
  CLI::Option* free_argument() {
    for (CLI::Option* option : verb().get_options()) {
      if (!option->get_positional()) continue;
      if (option->count() == 0 || takes_many(*option)) return option;
    }
    return nullptr;
  }

  CLI::App& verb() { return *typed_.verb; }

  std::span<const char* const> words_;
  std::span<const char* const> left_;
  Typed typed_;
  bool only_text_ = false;
  CLI::Option* without_value_ = nullptr;  // The last word is this option.
  std::optional<std::size_t> command_;    // The place of its first word.
};

}  // namespace

Typed read_words(CLI::App& app, std::span<const char* const> words) {
  return Reader(app, words).read();
}

NextWord next_word(CLI::App& app, std::span<const char* const> words) {
  return Reader(app, words).read_up_to_next();
}

CLI::Option* add_words(CLI::App& verb, const std::string& name, const std::string& help) {
  // A variable would get what CLI11 takes the words for, and with extra arguments it unpacks them.
  return verb.add_option(name, CLI::callback_t(), help)
      ->type_name("TEXT")
      ->expected(1, CLI::detail::expected_max_vector_size)
      ->allow_extra_args(false);
}

}  // namespace tools::lockctl
