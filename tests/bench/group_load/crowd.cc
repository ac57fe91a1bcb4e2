// group_crowd MEMBERS UID SOCKET...: enters one group many times as that user, with a small state.
// The members use the sockets in turn.
//
// It prints the seconds until all members have the complete view, and the seconds until all have
// received one message from each. It then expects a restart of the first socket's daemon, and
// prints "back" when all members have rejoined with their state and received a confirmed message.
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

struct Stages {
  explicit Stages(long count)
      : entered(count), received(count), returned(count), confirmed(count) {}

  std::latch entered;
  std::latch received;
  std::latch returned;
  std::latch confirmed;
};

struct Participant {
  lock_group* group = nullptr;
  std::size_t members = 0;  // It is 0 while the member has no settled view with a quorum.
  std::size_t last_confirmed = 0;
  bool awaits_restart = false;
  std::size_t messages = 0;  // This is the state.

  static Participant& of(void* arg) { return *static_cast<Participant*>(arg); }

  void enter(const char* socket) {
    lock_group_options options{};
    options.size = sizeof options;
    options.socket_path = socket;
    options.rejoin = 1;
    options.arg = this;
    options.save = [](lock_group*, lock_group_writer* writer, void* arg) {
      return lock_group_write(writer, &of(arg).messages, sizeof messages);
    };
    options.load = [](lock_group*, lock_group_reader* reader, void* arg) {
      return lock_group_read(reader, &of(arg).messages, sizeof messages) == sizeof messages ? 0
                                                                                            : -1;
    };
    options.view = [](lock_group*, const lock_group_view* view, void* arg) {
      of(arg).members = view->quorate && !view->transitional ? view->members_len : 0;
    };
    options.message = [](lock_group*, const lock_group_message* message, void* arg) {
      ++of(arg).messages;
      if (message->confirmed) of(arg).last_confirmed = of(arg).messages;
    };
    options.disconnected = [](lock_group*, int, const char*, void* arg) {
      of(arg).members = 0;
      of(arg).awaits_restart = false;
    };
    check(lock_group_enter("crowd", &options, &group));
  }

  void send() const { check(lock_group_send(group, nullptr, LOCK_EVS_SAFE, "hello", 5, nullptr)); }
  void dispatch() const { check(lock_group_dispatch(group, 0, -1)); }

  void run(std::size_t count, Stages& stages) const {
    while (members < count) dispatch();
    stages.entered.count_down();
    while (messages < count) dispatch();
    stages.received.count_down();
    while (awaits_restart || members < count) dispatch();
    if (messages < count) fail("a member has lost its state");
    stages.returned.count_down();
    while (messages == count) dispatch();
    if (last_confirmed != count + 1) fail("the message after the restart was not confirmed");
    stages.confirmed.count_down();
    for (;;) dispatch();
  }
};

}  // namespace

int main(int argc, char** argv) {
  using Clock = std::chrono::steady_clock;
  using Seconds = std::chrono::duration<double>;
  const long count = argc >= 4 ? std::atol(argv[1]) : 0;
  if (count < 1) fail("expected the arguments MEMBERS UID SOCKET...");
  if (setuid(static_cast<uid_t>(std::atol(argv[2]))) != 0)
    fail("only root can become another user");

  std::vector<Participant> all(static_cast<std::size_t>(count));
  const std::vector<const char*> sockets(argv + 3, argv + argc);
  Stages stages(count);
  const auto start = Clock::now();
  for (std::size_t at = 0; at < all.size(); ++at) {
    all[at].awaits_restart = at % sockets.size() == 0;
    all[at].enter(sockets[at % sockets.size()]);
    std::thread([&, at] { all[at].run(all.size(), stages); }).detach();
  }
  stages.entered.wait();
  const auto complete = Clock::now();
  for (const Participant& one : all) one.send();
  stages.received.wait();
  std::cout << Seconds(complete - start).count() << ' ' << Seconds(Clock::now() - complete).count()
            << '\n'
            << std::flush;
  stages.returned.wait();
  all.front().send();
  stages.confirmed.wait();
  std::cout << "back\n" << std::flush;
  for (;;) pause();
}
