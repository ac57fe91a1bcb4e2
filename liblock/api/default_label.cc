#include "liblock/api/default_label.h"

#include <sys/stat.h>

#include <algorithm>
#include <fstream>
#include <string_view>
#include <vector>

#include "liblock/protocol/messages.h"

namespace liblock {
namespace {

struct Interpreter {
  std::string_view name;           // Without a version, as in python3.15.
  std::string_view code_letters;   // With one of these options, there is no script.
  std::string_view module_option;  // Its value replaces the script.
};

constexpr Interpreter kInterpreters[] = {
    {"ash", "cs", ""},   {"bash", "cs", ""},  {"bun", "ep", ""},     {"csh", "cs", ""},
    {"dash", "cs", ""},  {"fish", "c", ""},   {"java", "", "-jar"},  {"ksh", "cs", ""},
    {"lua", "e", ""},    {"node", "ep", ""},  {"nodejs", "ep", ""},  {"perl", "eE", ""},
    {"php", "rRBE", ""}, {"pypy", "c", "-m"}, {"python", "c", "-m"}, {"Rscript", "e", ""},
    {"ruby", "e", ""},   {"sh", "cs", ""},    {"tclsh", "", ""},     {"tcsh", "cs", ""},
    {"zsh", "cs", ""}};

constexpr std::string_view kCodeOptions[] = {"-", "--command", "--eval", "--print", "--run"};

// No interpreter has more options before its script.
constexpr std::size_t kWordsMax = 256;

std::string_view file_name(std::string_view path) {
  return path.substr(path.rfind('/') + 1);
}

bool is_file(const std::string& path, const std::string& base) {
  struct stat status {};
  const std::string whole = path.starts_with('/') ? path : base + "/" + path;
  return ::stat(whole.c_str(), &status) == 0 && S_ISREG(status.st_mode);
}

const Interpreter* find_interpreter(std::string_view program) {
  const std::string_view name = program.substr(0, program.find_first_of("0123456789"));
  const auto* found = std::ranges::find(kInterpreters, name, &Interpreter::name);
  return found == std::ranges::end(kInterpreters) ? nullptr : found;
}

bool gives_code(const Interpreter& interpreter, std::string_view option) {
  if (std::ranges::contains(kCodeOptions, option.substr(0, option.find('=')))) return true;
  if (option.starts_with("--")) return false;
  const auto letters = option.substr(0, option.find_first_of("=:'\" "));
  return letters.find_first_of(interpreter.code_letters) != std::string_view::npos;
}

// A word after an option may be that option's value, so it counts only if it names a file.
// Otherwise the search ends, because the word may also be the script, which its arguments follow.
std::string_view find_script(const Interpreter& interpreter, std::span<const std::string> words,
                             const std::string& base) {
  std::string_view option;
  for (const std::string& word : words) {
    if (word.starts_with('-') || word.starts_with('+')) {
      if (gives_code(interpreter, word)) return {};
      option = word;
    } else if (option.empty() || option == interpreter.module_option || is_file(word, base)) {
      return file_name(word);
    } else {
      break;
    }
  }
  return {};
}

}  // namespace

std::string default_label(std::span<const std::string> command, const std::string& base) {
  if (command.empty()) return {};

  // A process that sets its title often puts its whole command line into the first word.
  const std::string_view path = command.front();
  std::string label(
      file_name(is_file(command.front(), base) ? path : path.substr(0, path.find(' '))));
  if (const Interpreter* interpreter = find_interpreter(label)) {
    const std::string_view script = find_script(*interpreter, command.subspan(1), base);
    if (!script.empty()) label.append(" ").append(script);
  }
  return label.substr(0, protocol::kCommandBytesMax);
}

std::string default_label() {
  std::ifstream file("/proc/self/cmdline", std::ios::binary);
  std::vector<std::string> command;
  for (std::string word; command.size() < kWordsMax && std::getline(file, word, '\0');)
    command.push_back(word);
  return default_label(command);
}

}  // namespace liblock
