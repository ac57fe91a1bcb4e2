// Calls the C++ interface for ranges and recovery, in the lockspace "default". It reads one command
// per line, and answers with one line. library_shell.py starts it.
#include <liblock/query.h>
#include <liblock/lock.hpp>
#include <liblock/recovery.hpp>

#include <iostream>
#include <map>
#include <memory>
#include <mutex>
#include <sstream>
#include <stdexcept>

namespace {

using ringlock::byte_range;
using std::to_string;

std::string text_of(const byte_range& range) {
  return to_string(range.start) + ":" + (range.end == LOCK_RANGE_END ? "" : to_string(range.end));
}

class Shell {
 public:
  std::string run(const std::string& line) {
    words_ = std::istringstream(line);
    try {
      const std::string verb = word();
      auto answer = on_locks(verb);
      return answer ? *answer : on_failures(verb);
    } catch (const std::system_error& error) {
      return "error " + to_string(error.code().value()) + " " + error.what();
    }
  }

 private:
  std::string word() {
    std::string next;
    words_ >> next;
    return next;
  }
  std::uint64_t number() { return std::stoull("0" + word()); }
  std::chrono::milliseconds timeout() { return std::chrono::milliseconds(number()); }

  // It is written as START:END, START: or "-" for none.
  std::optional<byte_range> range() {
    const std::string text = word();
    if (text == "-") return std::nullopt;
    const std::string end = text.substr(text.find(':') + 1);
    return byte_range{std::stoull(text), end.empty() ? LOCK_RANGE_END : std::stoull(end)};
  }

  // Reads RANGE FLAGS. LOCK_FLAG_NOTIFY asks for notifications.
  ringlock::terms terms() {
    ringlock::terms on;
    on.range = range();
    on.flags = static_cast<unsigned>(number());
    if ((on.flags & LOCK_FLAG_NOTIFY) != 0)
      on.notify_range = [this](ringlock::mode, byte_range wanted) { wanted_ = text_of(wanted); };
    return on;
  }

  // A lock is identified by its first token.
  std::string keep(std::optional<ringlock::held> lock) {
    if (!lock) return "none";
    const std::uint64_t token = lock->token();
    locks_[token] = std::move(*lock);
    return to_string(token);
  }

  std::optional<std::string> on_locks(const std::string& verb) {
    if (verb == "lock" || verb == "share") {
      const std::string name = word();
      const ringlock::terms on = terms();
      return keep(client_.acquire_for(
          name, timeout(), verb == "lock" ? ringlock::mode::ex : ringlock::mode::pr, on));
    }
    if (verb == "all") {
      std::vector<ringlock::resource> parts;
      for (std::string name = word(); !name.empty(); name = word())
        parts.emplace_back(name, *range());
      std::string tokens;
      for (ringlock::held& lock : client_.acquire_all(parts)) tokens += keep(std::move(lock)) + " ";
      return tokens;
    }
    if (verb == "convert") {
      ringlock::held& lock = locks_.at(number());
      return lock.try_convert(lock.how(), terms()) ? text_of(lock.range()) : "none";
    }
    if (verb == "range") return text_of(locks_.at(number()).range());
    if (verb == "release") return to_string(locks_.at(number()).release().value());
    if (verb == "release-nowait") {
      ringlock::held& lock = locks_.at(number());
      const ringlock::value_block value{static_cast<unsigned char>(number())};
      return to_string(
          (value[0] == 0 ? lock.release_nowait() : lock.release_nowait(value)).value());
    }
    if (verb == "scopes") {
      const std::string name = word();
      for (auto left = number(); left > 0; --left) client_.acquire(name);
      return "done";
    }
    if (verb == "abandon") return to_string(locks_.at(number()).abandon().value());
    if (verb == "destroy") return to_string(locks_.erase(number()));
    if (verb == "throw") return throw_under_locks();
    if (verb == "show") return show(word());
    if (verb != "wanted") return std::nullopt;
    client_.dispatch();
    return std::exchange(wanted_, "");
  }

  // A lock that a destructor takes and releases during the unwinding is not affected.
  std::string throw_under_locks() {
    const auto clean_up = [](ringlock::client* client) {
      const ringlock::held brief = client->acquire("clean-up");
    };
    try {
      const std::unique_ptr<ringlock::client, decltype(clean_up)> at_end(&client_);
      ringlock::mutex journal(client_, "journal");
      const std::scoped_lock guard(journal);
      const ringlock::held block = client_.acquire("block");
      throw std::range_error("caught");
    } catch (const std::range_error& error) {
      return error.what();
    }
  }

  std::string show(const std::string& name) {
    std::string text;
    const auto add = [](const lock_show_item* item, const lock_range* held,
                        const lock_range* wanted, void* to) {
      *static_cast<std::string*>(to) +=
          (item->granted ? text_of(*held) : "?" + text_of(*wanted)) + " ";
      return 0;
    };
    ringlock::check(
        lock_show_ranges(client_.native_handle(), nullptr, name.data(), name.size(), add, &text),
        "show");
    return text;
  }

  static std::string list(const std::vector<ringlock::retained_lock>& locks) {
    std::string text;
    for (const auto& lock : locks) text += lock.name + "@" + text_of(lock.range) + " ";
    return text;
  }

  std::string on_failures(const std::string& verb) {
    if (verb == "await") {
      const auto stage = static_cast<lock_failure_stage>(number());
      const auto failure = recovery_.await_failure(timeout(), stage);
      return failure ? to_string(failure->id) + " " + to_string(failure->cause) : "none";
    }
    if (verb == "repair" || verb == "try-repair") {
      repair_ =
          verb == "repair" ? recovery_.next_repair_for(timeout()) : recovery_.try_repair(number());
      if (!repair_) return "none";
      return repair_->is_cold_start() ? "cold" : list(repair_->locks());
    }
    if (verb == "commit" || verb == "give-up") {
      auto repair = std::exchange(repair_, std::nullopt);
      if (verb == "commit") repair.value().commit();
      return "done";
    }
    if (verb == "stopped-repair") {
      std::stop_source stop;
      const std::jthread stopper([&stop] { stop.request_stop(); });
      return to_string(recovery_.next_repair(stop.get_token()).has_value());
    }
    if (verb == "fenced") {
      const auto node = static_cast<std::uint32_t>(number());
      return to_string(recovery_.confirm_node_fenced(node, number()));
    }
    if (verb == "retains") return to_string(recovery_.retention().retains);
    if (verb == "failures") return to_string(recovery_.failures().size());
    if (verb == "locks") return list(recovery_.locks_of(number()));
    if (verb == "adopt") return keep(recovery_.adopt(recovery_.locks_of(number()).at(0)));
    if (verb == "confirm") return to_string(recovery_.confirm(number(), LOCK_PROOF_HOLDER_STOPPED));
    if (verb == "recovered") return to_string(recovery_.declare_recovered(number()));
    if (verb == "ticket") return to_string(recovery_.fencing_ticket());
    throw std::invalid_argument("unknown command: " + verb);
  }

  ringlock::client client_;
  ringlock::recovery recovery_{client_, "default"};
  std::map<std::uint64_t, ringlock::held> locks_;
  std::optional<ringlock::repair> repair_;
  std::istringstream words_;
  std::string wanted_;
};

}  // namespace

int main() {
  Shell shell;
  for (std::string line; std::getline(std::cin, line);)
    std::cout << shell.run(line) << '\n' << std::flush;
}
