#include "tools/lockctl/complete.h"

#include <liblock/barrier.h>
#include <liblock/members.h>
#include <liblock/query.h>
#include <sys/time.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <iterator>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/lock_flags.h"
#include "liblock/reports/client.h"
#include "liblock/reports/failure.h"
#include "liblock/reports/name.h"
#include "liblock/reports/query.h"
#include "tools/lockctl/command_line.h"
#include "tools/lockctl/common/options.h"
#include "tools/lockctl/complete_cursor.h"
#include "tools/lockctl/setup/keys.h"

namespace tools::lockctl {
namespace {

using Kind = Cursor::Kind;

constexpr std::size_t kSeenMax = 10000;
constexpr std::size_t kNamesMax = 300;
constexpr int kPatienceMs = 500;

// Names that fit: the first ones, and the last. So what these have in common, all have, and a shell
// can add it to what was typed.
class Names {
 public:
  explicit Names(const Cursor& cursor) : cursor_(cursor) {}

  // Answers whether that is enough, as callbacks of liblock do.
  int add(std::string_view name, const std::string& help) {
    if (++seen_ > kSeenMax) return kEnough;
    // Who takes a name from here cannot mean an option, and must be able to type it.
    const bool like_option = name.starts_with('-') && !cursor_.any_text;
    if (!name.starts_with(cursor_.typed) || like_option || !check_name(name)) return 0;
    names_.try_emplace(std::string(name), help);
    if (names_.size() > kNamesMax) {
      names_.erase(std::prev(names_.end(), 2));
      ++left_out_;
    }
    return 0;
  }

  std::vector<Candidate> all() const {
    std::vector<Candidate> all;
    all.reserve(names_.size());
    for (const auto& [name, help] : names_) all.push_back({name, help});
    if (left_out_ > 0) {
      all.back().help = std::to_string(left_out_) + " earlier names are not shown";
    }
    // Nobody has looked at the others, so what was typed is all that they have in common.
    if (seen_ > kSeenMax) all.push_back({cursor_.typed, "More names exist; keep typing"});
    return all;
  }

  static constexpr int kEnough = 1;

 private:
  const Cursor& cursor_;
  std::map<std::string, std::string> names_;
  std::size_t seen_ = 0;
  std::size_t left_out_ = 0;
};

std::string_view view_of(const lock_bytes& bytes) {
  return {bytes.data, bytes.len};
}

// "EX on node 2: ./backup.sh; 3 waiting"
std::string state_of(const lock_list_item& lock) {
  std::string help;
  if (lock.granted > 0) {
    help += base::to_string(static_cast<base::LockMode>(lock.mode));
    help += " on node " + std::to_string(lock.node) + ": " + printable(view_of(lock.command));
  }
  if (lock.waiting > 0) {
    help += (help.empty() ? "" : "; ") + std::to_string(lock.waiting) + " waiting";
  }
  return help;
}

std::string state_of(const lock_barrier_item& barrier) {
  return std::to_string(barrier.entering.arrived) + " arrived, " +
         std::to_string(barrier.entering.missing) + " missing";
}

int add_lock(const lock_list_item* lock, void* names) {
  return static_cast<Names*>(names)->add(view_of(lock->name), state_of(*lock));
}

int add_lockspace_of(const lock_list_item* lock, void* names) {
  return static_cast<Names*>(names)->add(view_of(lock->lockspace), {});
}

int add_lockspace(const lock_lockspace_item* lockspace, void* names) {
  return static_cast<Names*>(names)->add(view_of(lockspace->name), {});
}

int add_barrier(const lock_barrier_item* barrier, void* names) {
  const lock_barrier& about = barrier->about;
  return static_cast<Names*>(names)->add({static_cast<const char*>(about.name), about.name_len},
                                         state_of(*barrier));
}

int add_member(const lock_member* member, void* names) {
  return static_cast<Names*>(names)->add(std::to_string(member->node),
                                         printable(view_of(member->address)));
}

void add_strangers(lock_client* client, Names& names) {
  lock_cluster_info info{};
  info.size = sizeof info;
  if (lock_cluster(client, &info) != 0) return;
  for (std::size_t i = 0; i < info.nodes_len; ++i) {
    const lock_cluster_node& node = info.nodes[i];
    if (node.member == 0) {
      names.add(std::to_string(node.node), printable(view_of(node.address)));
    }
  }
}

void add_groups(const std::string& socket, Names& names) {
  auto query = Query::connect(socket, kPatienceMs);
  if (!query) return;
  const auto groups = query->groups();
  if (!groups) return;
  for (const std::string& group : *groups) names.add(group, {});
}

void add_copies(const std::string& socket, const Cursor& cursor, Names& names) {
  for (const Candidate& verb : cursor.words) names.add(verb.word, verb.help);
  const auto query = Query::connect(socket, kPatienceMs);
  if (!query) return;
  const auto copies = query->copies(cursor.kind == Kind::copies ? cursor.group : "");
  if (!copies) return;
  for (const protocol::ListedCopy& one : *copies) {
    if (cursor.kind == Kind::states) {
      names.add(group_name(one.group), {});
    } else if (one.state == protocol::CopyState::absent) {
      names.add(hexadecimal(one.copy),
                printable(one.name) + " on node " + base::to_string(one.member.node.node));
    }
  }
}

void add_names_of_retention(const std::string& socket, const Cursor& cursor, Names& names) {
  const auto query = Query::connect(socket, kPatienceMs);
  if (!query) return;
  const bool wants_marks = cursor.kind == Kind::lockspaces;
  const auto list = query->failures(cursor.lockspace, {}, wants_marks ? 0 : kSeenMax + 1);
  if (!list) return;
  if (wants_marks) {
    for (const protocol::RetentionMark& mark : list->marks) names.add(mark.lockspace.name, {});
    return;
  }
  for (const ShownFailure& one : list->failures) {
    if (cursor.kind == Kind::failures) {
      names.add(std::to_string(value(one.id)),
                std::string(to_string(one.stage)) + ": " + printable(one.label));
    } else if (!one.is_http()) {
      names.add(one.agent, {});
    }
  }
}

// Whatever the daemon does not say in time is left out.
std::vector<Candidate> names_of(const Cursor& cursor) {
  Names names(cursor);
  if (cursor.kind == Kind::keys) {
    const auto keys = list_keys(cursor.key_file);
    if (!keys) return {};
    for (const std::uint16_t id : keys->ids) names.add(std::to_string(id), {});
    return names.all();
  }
  const std::string socket = socket_in_use(cursor.socket);
  if (cursor.kind == Kind::groups) {
    add_groups(socket, names);
    return names.all();
  }
  if (cursor.kind == Kind::states || cursor.kind == Kind::copies) {
    add_copies(socket, cursor, names);
    return names.all();
  }
  if (cursor.kind == Kind::failures || cursor.kind == Kind::failed_agents) {
    add_names_of_retention(socket, cursor, names);
    return names.all();
  }
  lock_options options{};
  options.size = sizeof options;
  options.socket_path = socket.c_str();
  options.query_only = 1;
  options.answer_timeout_ms = kPatienceMs;
  lock_client* connected = nullptr;
  if (lock_connect(&options, &connected) != 0) return {};
  const Client client(connected);
  const char* lockspace = cursor.lockspace.empty() ? nullptr : cursor.lockspace.c_str();
  int error = 0;
  if (cursor.kind == Kind::locks) {
    error = lock_list(client.get(), lockspace, cursor.typed.data(), cursor.typed.size(), add_lock,
                      &names);
  } else if (cursor.kind == Kind::barriers) {
    error = lock_barriers(client.get(), lockspace, add_barrier, &names);
  } else if (cursor.kind == Kind::lockspaces) {
    add_names_of_retention(socket, cursor, names);
    error = lock_lockspaces(client.get(), add_lockspace, &names);
    if (error == 0) error = lock_list(client.get(), nullptr, nullptr, 0, add_lockspace_of, &names);
  } else if (cursor.kind == Kind::members) {
    error = lock_members(client.get(), add_member, &names);
  } else {
    add_strangers(client.get(), names);
  }
  if (error != 0 && error != Names::kEnough) return {};
  return names.all();
}

// No daemon, disk or name service may keep a shell waiting. What is not written by then is not.
void end_in_a_second() {
  std::signal(SIGALRM, [](int) { _exit(kOk); });
  const itimerval second{{0, 0}, {1, 0}};
  setitimer(ITIMER_REAL, &second, nullptr);
}

std::string answer_at(const Cursor& cursor, const BashWord* bash) {
  if (cursor.kind == Kind::files) return "files\n";
  if (cursor.kind == Kind::command) return "command " + std::to_string(cursor.command) + "\n";
  std::string answer = "words\n";
  for (const auto& [word, help] : cursor.kind == Kind::words ? cursor.words : names_of(cursor)) {
    std::string whole = cursor.kept + word;
    if (bash != nullptr) {
      const auto quoted = bash_word_of(whole.substr(bash->replaced), bash->quote);
      if (!quoted) continue;
      whole = *quoted;
    }
    answer += whole + "\t" + help + "\n";
  }
  return answer;
}

}  // namespace

int complete(std::span<const char* const> arguments) {
  const bool in_bash = arguments.size() > 2 && std::string_view(arguments[0]) == "--bash";
  const std::string_view breaks = in_bash ? arguments[1] : "";
  if (in_bash) arguments = arguments.subspan(2);
  if (arguments.size() < 2 || std::string_view(arguments[0]) != "--") return kUsage;
  end_in_a_second();
  std::vector<BashWord> read;
  std::vector<const char*> words(arguments.begin() + 1, arguments.end());
  if (in_bash) {
    for (const char* word : words) read.push_back(read_bash_word(word, breaks));
    for (std::size_t i = 0; i < words.size(); ++i) words[i] = read[i].text.c_str();
    if (read.back().expands) return kOk;
  }
  const std::string answer = answer_at(cursor_at(words), in_bash ? &read.back() : nullptr);
  std::fwrite(answer.data(), 1, answer.size(), stdout);
  return kOk;
}

}  // namespace tools::lockctl
