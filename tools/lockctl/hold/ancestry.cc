#include "tools/lockctl/hold/ancestry.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <tuple>

namespace tools::lockctl {
namespace {

// They run one command in a session of its own, and what they leave behind is nobody's.
constexpr std::array<std::string_view, 9> kSessionStarters = {
    "sshd", "sshd-session", "dropbear", "cron", "crond", "CRON", "atd", "su", "runuser"};

std::string_view file_name(std::string_view path) {
  return path.substr(path.rfind('/') + 1);
}

// "bash" of "-bash", "sshd" of "sshd: root@pts/0".
std::string_view program(const Process& process) {
  if (process.command.empty()) return {};
  std::string_view name = process.command.front();
  name = file_name(name.substr(0, name.find_first_of(": ")));
  if (name.starts_with('-')) name.remove_prefix(1);
  return name;
}

// A process inherits its session, or begins one of its own. So the parent of another session is
// none that has started it: it was given to that one when its own had ended. And what process 1 has
// started in a session of its own can not be told from that.
bool was_adopted(const Process& child, const Process& parent) {
  return child.session != parent.session && (child.session != child.pid || parent.pid == 1);
}

// Whether a word of a command line is a command line itself that runs `name`, and nothing else.
bool is_line_of(std::string_view word, std::string_view name) {
  if (word.find_first_of(";&|\n") != std::string_view::npos) return false;
  // Variables may be set for it.
  for (std::size_t blank = 0; (blank = word.find(' ')) != std::string_view::npos;) {
    const std::string_view first = word.substr(0, blank);
    if (!first.contains('=')) return file_name(first) == name;
    word.remove_prefix(blank + 1);
  }
  return false;
}

// Whether the process was told to run the command, by words of its own command line: all of them
// (timeout 5 lockctl lock jobs), the first ones (xargs lockctl lock), or in one word (su -c).
bool runs(const Process& process, const Process& command) {
  const std::string_view name = program(command);
  const auto& words = process.command;
  for (std::size_t i = 1; i < words.size(); ++i) {
    if (is_line_of(words[i], name)) return true;
    if (file_name(words[i]) != name) continue;
    if (i + 1 == words.size()) return true;
    if (command.command.size() > 1 && words[i + 1] == command.command[1]) return true;
  }
  return false;
}

bool only_starts_commands(const Process& process, const Process& child) {
  return child.session == child.pid && std::ranges::contains(kSessionStarters, program(process));
}

// make runs each line of a recipe by a shell of its own: sh -c LINE.
bool is_recipe_of(const Process& make, const Process& shell) {
  return program(make).ends_with("make") && is_shell(shell) && shell.command.size() > 2 &&
         shell.command[1].starts_with('-') && shell.command[1].ends_with('c');
}

// What a process is of its parent: nothing, a part that the rest waits for, or one that works
// beside the rest.
enum class Part { none, waited_for, unclear, apart };

// No shell says whether it waits for a subshell, but each has to treat it accordingly.
Part part_of_shell(const Process& shell, const Process& subshell) {
  // With job control, one in the background has a group of its own, without the terminal.
  if (subshell.group != shell.group) {
    const bool is_apart = subshell.foreground > 0 && subshell.foreground != subshell.group;
    return is_apart ? Part::apart : Part::waited_for;
  }
  // Without, it is deaf to the keyboard. (A function in the background of bash hears SIGINT.)
  if (!subshell.ignores_quit) return Part::waited_for;
  if (!shell.ignores_interrupt) return Part::apart;
  // So is the whole script. Then most of them have the keyboard taken away.
  return subshell.null_input ? Part::apart : Part::unclear;
}

Part part_of(const Process& parent, const Process& process) {
  if (was_adopted(process, parent)) return Part::none;
  if (is_recipe_of(parent, process)) return Part::apart;
  if (!process.copied || process.command != parent.command) return Part::none;
  return is_shell(process) ? part_of_shell(parent, process) : Part::apart;
}

}  // namespace

bool is_shell(const Process& process) {
  std::string_view name = program(process);
  if (name == "busybox" && process.command.size() > 1) name = process.command[1];
  name = name.substr(0, name.find_last_not_of("0123456789.-") + 1);
  return name.ends_with("sh");
}

std::string id_of(const Process& process) {
  return std::to_string(process.pid) + "." + std::to_string(process.started);
}

bool began_before(const Process& one, const Process& other) {
  // Numbers are given in a row; that they begin anew within one tick is not to be expected.
  return std::tie(one.started, one.pid) < std::tie(other.started, other.pid);
}

base::Result<Callers, Nobody> callers_of(const std::vector<Process>& line) {
  if (line.empty()) return base::error(Nobody::no_shell);
  if (line.front().pid == 1) return base::error(Nobody::ends_with_us);
  Callers callers;
  callers.passed.push_back(line.front());
  for (std::size_t i = 1; i < line.size(); ++i) {
    const Process& process = line[i];
    const Process& child = line[i - 1];
    if (was_adopted(child, process)) return base::error(Nobody::starter_ended);
    if (runs(process, line.front())) {
      if (process.pid == 1) return base::error(Nobody::ends_with_us);
      callers.passed.push_back(process);
      continue;
    }
    if (only_starts_commands(process, child)) return base::error(Nobody::no_shell);
    const Part part = i + 1 < line.size() ? part_of(line[i + 1], process) : Part::none;
    if (part == Part::none || part == Part::apart) callers.owners.push_back(process);
    if (part == Part::none) return callers;
    callers.parts.push_back(process);
    if (part != Part::waited_for) callers.beside.push_back(process);
  }
  return base::error(Nobody::no_shell);
}

}  // namespace tools::lockctl
