#include "tools/lockctl/complete_cursor.h"

#include <algorithm>
#include <cctype>
#include <string_view>
#include <utility>

#include "tools/lockctl/common/words.h"

namespace tools::lockctl {
namespace {

using Kind = Cursor::Kind;

bool every(const CLI::App*) {
  return true;
}

// Of the verb, or of those around it; null: there is none.
CLI::Option* find(CLI::App* verb, const std::string& name) {
  for (; verb != nullptr; verb = verb->get_parent()) {
    if (CLI::Option* const option = verb->get_option_no_throw(name)) return option;
  }
  return nullptr;
}

std::string value_of(CLI::App* verb, const std::string& name) {
  const CLI::Option* const option = find(verb, name);
  return option == nullptr || option->results().empty() ? std::string() : option->results().back();
}

// What its help calls the value: "NAME".
std::string value_name(const CLI::Option& option) {
  if (option.get_positional()) return option.get_name(true);
  const std::string type = option.get_type_name();
  return type.substr(0, type.find(':'));
}

// CLI11 describes what it checks behind the name of the value: "HOW:{term,kill,freeze}".
std::vector<Candidate> choices_of(const CLI::Option& option) {
  std::vector<Candidate> choices;
  const std::string type = option.get_type_name();
  const std::size_t begin = type.find(":{");
  const std::size_t end = type.find('}', begin);
  if (begin == std::string::npos || end == std::string::npos) return choices;
  for (std::string& word : CLI::detail::split(type.substr(begin + 2, end - begin - 2), ',')) {
    choices.push_back({std::move(word), {}});
  }
  return choices;
}

Kind kind_of_value(CLI::App* verb, const CLI::Option& option) {
  const std::string name = value_name(option);
  const std::string& of = verb->get_name();
  const bool barriers = of == "barrier" || !value_of(verb, "--barriers").empty();
  if (name == "FILE" || name == "PATH" || name == "DIR") return Kind::files;
  if (option.check_lname("lockspace") || name == "LOCKSPACE") return Kind::lockspaces;
  if (name == "FAILURE") return Kind::failures;
  if (of == "fenced" && name == "NODE") return Kind::members;
  if (of == "fenced" && name == "AGENT") return Kind::failed_agents;
  // No daemon knows a new name.
  if (of == "agent" || (of == "set-name" && name == "NAME")) return Kind::words;
  if (name == "PREFIX" || (name == "NAME" && (option.get_positional() || of == "watch"))) {
    return barriers ? Kind::barriers : Kind::locks;
  }
  if (name == "GROUP") return of == "groups" || of == "give-up" ? Kind::states : Kind::groups;
  if (name == "COPY") return Kind::copies;
  if (name == "ID" && of == "keys") return Kind::keys;
  if (name == "ID" && option.get_positional()) return of == "add" ? Kind::strangers : Kind::members;
  return Kind::words;
}

class CursorReader {
 public:
  CursorReader(CLI::App& app, std::span<const char* const> words)
      : place_(words.size() - 1), next_(next_word(app, words.first(place_))) {
    cursor_.typed = words.back();
  }

  Cursor read() {
    const std::string& typed = cursor_.typed;
    if (!next_.known) return cursor_;
    cursor_.socket = value_of(next_.verb, "--socket");
    cursor_.lockspace = value_of(next_.verb, "--lockspace");
    cursor_.key_file = value_of(next_.verb, "FILE");
    cursor_.group = value_of(next_.verb, "GROUP");
    const bool begins_text = next_.only_text || (!typed.empty() && typed[0] != '-');
    if (next_.option != nullptr) {
      read_value(*next_.option);
    } else if (next_.command && (*next_.command < place_ || begins_text)) {
      cursor_.kind = Kind::command;
      cursor_.command = *next_.command;
    } else if (!begins_text && typed.starts_with("--") && typed.contains('=')) {
      read_value_behind_equals();
    } else if (!begins_text && !typed.empty()) {
      add_options();
    } else if (next_.argument != nullptr && !next_.command) {
      cursor_.any_text = next_.only_text;
      read_names(*next_.argument);
      if (next_.argument->count() == 0) add_verbs();
    } else if (!next_.verb->get_subcommands(every).empty()) {
      add_verbs();
    } else if (!begins_text) {
      if (next_.command) add("--", "The command to run follows");
      add_options();
    }
    return cursor_;
  }

 private:
  void add(const std::string& word, const std::string& help) {
    if (word.starts_with(cursor_.typed)) cursor_.words.push_back({word, help});
  }

  void add_verbs() {
    for (const CLI::App* verb : next_.verb->get_subcommands(every)) {
      add(verb->get_name(), verb->get_description());
    }
  }

  // Those that may still be given.
  void add_options() {
    for (const CLI::App* app = next_.verb; app != nullptr; app = app->get_parent()) {
      for (const CLI::Option* option : app->get_options()) {
        const auto excluded = option->get_excludes();
        const auto given = [](const CLI::Option* other) { return other->count() > 0; };
        const bool again = option->get_items_expected_max() > 1;
        if (option->get_lnames().empty() || (given(option) && !again)) continue;
        if (app != next_.verb && option == app->get_help_ptr()) continue;
        if (std::ranges::any_of(excluded, given)) continue;
        add("--" + option->get_lnames().front(), option->get_description());
      }
    }
  }

  void read_value_behind_equals() {
    const std::size_t length = cursor_.typed.find('=');
    const CLI::Option* const option = find(next_.verb, cursor_.typed.substr(0, length));
    if (option == nullptr || option->get_items_expected_max() == 0) return;
    cursor_.kept = cursor_.typed.substr(0, length + 1);
    cursor_.typed.erase(0, length + 1);
    read_value(*option);
  }

  void read_value(const CLI::Option& option) {
    cursor_.any_text = true;
    read_names(option);
  }

  void read_names(const CLI::Option& option) {
    const char delimiter = option.get_delimiter();
    if (delimiter != '\0' && cursor_.typed.contains(delimiter)) {
      const std::size_t length = cursor_.typed.rfind(delimiter) + 1;
      cursor_.kept += cursor_.typed.substr(0, length);
      cursor_.typed.erase(0, length);
    }
    cursor_.kind = kind_of_value(next_.verb, option);
    // Who only looks on sees all lockspaces.
    if (cursor_.lockspace.empty() && value_name(option) == "NAME" && option.get_positional()) {
      cursor_.lockspace = "default";
    }
    for (const Candidate& choice : choices_of(option)) add(choice.word, choice.help);
  }

  std::size_t place_;  // Of the word at the cursor.
  NextWord next_;
  Cursor cursor_;
};

}  // namespace

Cursor read_cursor(CLI::App& app, std::span<const char* const> words) {
  return CursorReader(app, words).read();
}

namespace {

bool is_in(char character, std::string_view set) {
  return set.contains(character);
}

// Means itself wherever it stands in a word; so do all bytes of characters that are not ASCII.
bool is_plain(char character) {
  const auto byte = static_cast<unsigned char>(character);
  return byte >= 0x80 || std::isalnum(byte) != 0 || is_in(character, "_-./,:=@%+");
}

}  // namespace

BashWord read_bash_word(std::string_view word, std::string_view breaks) {
  BashWord read;
  std::size_t opened = 0;
  for (std::size_t at = 0; at < word.size(); ++at) {
    const char character = word[at];
    const bool last = at + 1 == word.size();
    if (read.quote == '\'' ? character == '\'' : read.quote == '"' && character == '"') {
      read.quote = '\0';
    } else if (read.quote == '\'') {
      read.text += character;
    } else if (character == '\\' &&
               (read.quote == '\0' || (!last && is_in(word[at + 1], "$`\"\\")))) {
      if (!last) read.text += word[++at];
    } else if (read.quote == '\0' && is_in(character, "'\"")) {
      read.quote = character;
      opened = read.text.size();
    } else {
      read.expands = read.expands || is_in(character, "$`");
      read.text += character;
      if (read.quote == '\0' && is_in(character, breaks)) read.replaced = read.text.size();
    }
  }
  if (read.quote != '\0') read.replaced = opened;
  return read;
}

std::optional<std::string> bash_word_of(std::string_view text, char quote) {
  std::string word;
  for (const char character : text) {
    if (quote == '\'') {
      word += character == '\'' ? "'\\''" : std::string(1, character);
      continue;
    }
    // In double quotes it recalls a command, and with a backslash it would keep that.
    if (quote == '"' && character == '!') return std::nullopt;
    if (quote == '"' ? is_in(character, "$`\"\\") : !is_plain(character)) word += '\\';
    word += character;
  }
  return word;
}

}  // namespace tools::lockctl
