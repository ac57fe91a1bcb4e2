// The signals that come for this program, and what a command has to start with so that they find it
// as if it stood in our place. They are blocked, not handled: so none is lost, and dispositions
// reach the command untouched.
#pragma once

#include <sys/types.h>

#include <csignal>
#include <cstdint>
#include <optional>
#include <span>

namespace tools::lockctl {

struct Signal {
  int number = 0;
  int code = 0;  // As si_code of sigaction(2): how it was sent.
  pid_t sender = 0;
  uid_t user = 0;
  std::uint64_t value = 0;  // With SI_QUEUE.
};

// What a process inherits of signals, apart from those that are ignored.
class SignalState {
 public:
  // Of the calling process.
  static SignalState current();

  // Makes it that of the calling process.
  void restore() const;

 private:
  sigset_t mask_{};
  bool ignores_children_ = false;
};

// Ctrl-C and Ctrl-\ send these.
inline bool is_from_keyboard(int signal) {
  return signal == SIGINT || signal == SIGQUIT;
}

class Signals {
 public:
  // Those that ask us to end.
  static const std::span<const int> kToEnd;

  // Blocks all of them, also the ignored ones: the command may see that otherwise.
  Signals();

  // Blocks these, unless they are ignored.
  explicit Signals(std::span<const int> wanted);

  ~Signals();
  Signals(const Signals&) = delete;
  Signals& operator=(const Signals&) = delete;

  int fd() const { return fd_; }

  // The next signal that came, without waiting. Not those that this process caused itself.
  std::optional<Signal> next();

  // With which the command has to start.
  const SignalState& original() const { return original_; }

 private:
  void block(const sigset_t& watched);

  int fd_ = -1;
  SignalState original_;
};

// Ends this process by the signal, as if it had never been blocked: a shell goes on with its script
// unless it sees that ^C has ended what it waits for. `whom` gets it too; 0: our whole group.
void die_of(int signal, pid_t whom);

}  // namespace tools::lockctl
