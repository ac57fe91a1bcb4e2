// group_crowd SOCKET MEMBERS UID: enters one group many times as that user, with a small state.
//
// It prints the seconds until all members have the complete view, and the seconds until all have
// received one message from each. It then waits to be killed.
#include <liblock/group.h>
#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <latch>
#include <string>
#include <thread>
#include <vector>

namespace {

[[noreturn]] void fail(const char* why) {
  std::cerr << std::string("group_crowd: ") + why + '\n';
  std::_Exit(1);
}

void check(int result) {
  if (result >= 0) return;
  char advice[512] = "";
  lock_group_advice(advice, sizeof advice);
  fail(advice);
}

struct Participant {
  lock_group* group = nullptr;
  std::size_t members = 0;
  std::size_t messages = 0;  // This is the state.

  static Participant& of(void* arg) { return *static_cast<Participant*>(arg); }

  void enter(const char* socket) {
    lock_group_options options{};
    options.size = sizeof options;
    options.socket_path = socket;
    options.arg = this;
    options.save = [](lock_group*, lock_group_writer* writer, void* arg) {
      return lock_group_write(writer, &of(arg).messages, sizeof messages);
    };
    options.load = [](lock_group*, lock_group_reader* reader, void* arg) {
      return lock_group_read(reader, &of(arg).messages, sizeof messages) == sizeof messages ? 0
                                                                                            : -1;
    };
    options.view = [](lock_group*, const lock_group_view* view, void* arg) {
      of(arg).members = view->members_len;
    };
    options.message = [](lock_group*, const lock_group_message*, void* arg) { ++of(arg).messages; };
    check(lock_group_enter("crowd", &options, &group));
  }

  void run(std::size_t count, std::latch& entered, std::latch& received) const {
    while (members < count) check(lock_group_dispatch(group, 0, -1));
    entered.count_down();
    while (messages < count) check(lock_group_dispatch(group, 0, -1));
    received.count_down();
  }
};

}  // namespace

int main(int argc, char** argv) {
  using Clock = std::chrono::steady_clock;
  using Seconds = std::chrono::duration<double>;
  const long count = argc == 4 ? std::atol(argv[2]) : 0;
  if (count < 1) fail("expected the arguments SOCKET MEMBERS UID");
  if (setuid(static_cast<uid_t>(std::atol(argv[3]))) != 0)
    fail("only root can become another user");

  std::vector<Participant> all(static_cast<std::size_t>(count));
  std::latch entered(count);
  std::latch received(count);
  const auto start = Clock::now();
  for (Participant& one : all) {
    one.enter(argv[1]);
    std::thread([&, self = &one] { self->run(all.size(), entered, received); }).detach();
  }
  entered.wait();
  const auto complete = Clock::now();
  for (const Participant& one : all)
    check(lock_group_send(one.group, nullptr, LOCK_EVS_SAFE, "hello", 5, nullptr));
  received.wait();
  std::cout << Seconds(complete - start).count() << ' ' << Seconds(Clock::now() - complete).count()
            << '\n'
            << std::flush;
  for (;;) pause();
}
