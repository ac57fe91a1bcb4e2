// Tests liblock/group.h, liblock/group.hpp and the entered groups of liblock/evs.hpp against real
// daemons. evs_members_test.py passes the name of a case and the sockets, and carries out the
// faults that the case prints.
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <iostream>
#include <liblock/group.hpp>
#include <sstream>
#include <thread>

#define EXPECT(...) expect(static_cast<bool>(__VA_ARGS__), #__VA_ARGS__, __LINE__)
#define AWAIT(...) await([&] { return static_cast<bool>(__VA_ARGS__); }, #__VA_ARGS__, __LINE__)

namespace {

using namespace std::chrono_literals;
using ringlock::errc;
using ringlock::guarantee;
using ringlock::state_reader;
using ringlock::state_writer;

constexpr std::size_t kMiB = std::size_t{1024} * 1024;
constexpr std::size_t kWindow = 4 * kMiB;  // A joiner starts to load when it has this much.

std::string group_name;
std::vector<std::string> sockets;

void expect(bool holds, const char* what, int line) {
  if (holds) return;
  std::cerr << "line " << line << ": expected " << what << "\n";
  std::_Exit(1);
}

void start_fault(const char* what) {
  std::cout << what << "\n" << std::flush;
}

void await_fault() {
  EXPECT(std::cin.get() == '\n');
}

void fault(const char* what) {
  start_fault(what);
  await_fault();
}

struct Failure {
  std::error_code code;
  std::string text;

  bool says(const char* part) const { return text.find(part) != std::string::npos; }
};

Failure failure_of(const std::function<void()>& call) {
  try {
    call();
  } catch (const std::system_error& error) {
    return {error.code(), error.what()};
  } catch (const std::exception& error) {
    return {{}, error.what()};
  }
  return {};
}

// AWAIT dispatches each of these, but only when its descriptor is readable.
struct Program {
  static inline std::vector<Program*> all;

  Program() { all.push_back(this); }
  Program(const Program&) = delete;
  virtual ~Program() { std::erase(all, this); }
  virtual int fd() = 0;
  virtual void dispatch() = 0;

  bool is_dispatched = true;
  Failure end;
  std::string thrown;
};

void await(const std::function<bool()>& done, const char* what, int line) {
  const auto deadline = std::chrono::steady_clock::now() + 30s;
  while (!done()) {
    expect(std::chrono::steady_clock::now() < deadline, what, line);
    std::vector<pollfd> fds;
    fds.reserve(Program::all.size());
    for (Program* one : Program::all)
      fds.push_back({one->is_dispatched && !one->end.code ? one->fd() : -1, POLLIN, 0});
    poll(fds.data(), fds.size(), 10);
    for (std::size_t i = 0; i < fds.size(); ++i) {
      if (fds[i].revents == 0) continue;
      Program& one = *Program::all[i];
      one.is_dispatched = false;  // A callback may wait for the others.
      const Failure failure = failure_of([&] { one.dispatch(); });
      one.is_dispatched = true;
      if (failure.code) {
        one.end = failure;
        std::cerr << "program " << i << " has ended: " << failure.text << "\n";
      } else {
        one.thrown += failure.text;
      }
    }
  }
}

// A member whose state is the concatenation of the group's messages.
struct Log : Program {
  explicit Log(ringlock::group_options options = {}, std::string initial = {})
      : state(std::move(initial)) {
    if (options.socket_path.empty()) options.socket_path = sockets[0];
    if (!options.save) options.save = [this](std::ostream& out) { out << state; };
    if (!options.load) options.load = [this](std::istream& in) { load(in); };
    if (!options.message) {
      options.message = [this](const ringlock::group_message& message) {
        (message.direct ? direct : state) += message.data;
        last = message;
      };
    }
    options.view = [this](const ringlock::group_view& next) {
      EXPECT(view.id < next.id || view.self != next.self);
      view = next;
    };
    options.save_failed = [this](const ringlock::group_error& error) {
      save_failure = {error.code(), error.what()};
    };
    member.emplace(group_name, std::move(options));
  }

  // This mixes buffered and direct reads.
  void load(std::istream& in) {
    state.clear();
    std::string part(100000, '\0');
    while (in.peek() != EOF) {
      in.read(part.data(), std::ssize(part));
      state.append(part, 0, static_cast<std::size_t>(in.gcount()));
    }
  }

  int fd() override { return member ? member->fd() : -1; }
  void dispatch() override {
    if (member) member->dispatch();
  }
  std::size_t size() const { return view.members.size(); }
  int try_send() {
    return lock_group_send(member->get(), nullptr, LOCK_EVS_AGREED, "", 0, nullptr);
  }

  std::string state;
  std::string direct;
  ringlock::group_view view;
  ringlock::group_message last;
  Failure save_failure;
  std::optional<ringlock::group_member> member;
};

// An instance of liblock/evs.hpp that has entered the group.
struct Instance : Program {
  explicit Instance(ringlock::evs_options options = {}) {
    if (options.socket_path.empty()) options.socket_path = sockets[0];
    options.see = [this](const ringlock::view& next) { view = next; };
    evs.emplace(std::move(options)).enter(group_name);
  }

  int fd() override { return evs->fd(); }
  void dispatch() override { evs->dispatch(); }

  ringlock::view view;
  std::optional<ringlock::evs> evs;
};

std::string numbered_text(std::size_t bytes) {
  std::string text;
  while (text.size() < bytes) text += std::to_string(text.size()) + std::string(997, '\xff');
  return text;
}

// ---- Messages and views ----

void messages_name_their_senders() {
  Log a({.name = "a"});
  AWAIT(a.size() == 1);  // Otherwise the other daemon could order its member first.
  Log b({.socket_path = sockets[1], .name = "b"});
  const ringlock::member_id id = b.member->self();
  AWAIT(a.size() == 2 && b.size() == 2);
  EXPECT(a.view.id == b.view.id && a.view.quorate && a.view.sides == 2 && b.view.self == id);
  EXPECT(a.view.joined.at(0).name == "b" && a.view.joined[0].shares_state && a.view.self < id);
  EXPECT(b.member->send("1", guarantee::safe) == 1);
  AWAIT(a.state == "1" && b.state == "1");
  EXPECT(a.last.sender == id && a.last.confirmed && a.last.number == 0 && b.last.number == 1);
  a.member->send_to(id, "private");
  a.member->send("2");
  AWAIT(a.state == "12" && b.state == "12");
  EXPECT(b.direct == "private" && a.direct.empty() && !b.last.confirmed);
  b.member->leave();
  AWAIT(a.size() == 1 && b.end.code == errc::not_joined);
  EXPECT(a.view.cause == ringlock::view_cause::left && a.view.left.at(0).id == id);
  EXPECT(failure_of([&] { a.member->send_to(id, ""); }).code == errc::not_found);
  EXPECT(ringlock::member_id(lock_group_member_id{2, 0xabc, 7}).text() == "2:0000000000000abc/7");
  EXPECT(ringlock::view_id(lock_group_view_id{{8, 1, ~0ULL}, 3, 2}).text() == "8.1:ffff/3+2");
}

void bad_arguments_have_advice() {
  const auto enter = [](const std::string& name, ringlock::group_options options) {
    if (options.socket_path.empty()) options.socket_path = sockets[0];
    return failure_of([&] { const ringlock::group_member member(name, options); });
  };
  EXPECT(enter("", {}).says("32 bytes") && enter(std::string(33, 'g'), {}).code == errc::invalid);
  EXPECT(enter("g", {.name = std::string(65, 'n')}).says("64 bytes"));
  EXPECT(enter("g", {.transfer_timeout = -1s}).code == errc::invalid);
  EXPECT(enter("g", {.save = [](std::ostream&) {}}).says("both"));
  EXPECT(enter("g", {.rank = [](const auto&) { return 1U; }}).code == errc::invalid);
  const Failure absent = enter("g", {.socket_path = sockets[0] + ".absent", .rejoin = true});
  EXPECT(absent.code == errc::no_daemon && absent.says(".absent"));
  Log a;
  EXPECT(failure_of([&] { a.member->send(std::string(kMiB + 1, 'x')); }).code == errc::invalid);
  EXPECT(lock_group_send(a.member->get(), nullptr, LOCK_EVS_SAFE, nullptr, 1, nullptr) < 0);
  EXPECT(lock_group_dispatch(nullptr, 0, 0) == LOCK_ERROR_INVALID);
  char advice[4];
  EXPECT(lock_group_advice(advice, sizeof advice) == 3);
}

void a_full_buffer_becomes_writable() {
  bool is_writable = false;
  Log a({.writable = [&] { is_writable = true; }});
  const std::string message(kMiB, 'x');
  std::size_t sent = 0;
  // Nothing is dispatched, so the library stops reading and must resume later.
  a.is_dispatched = false;
  while (sent < 10 * kMiB) {
    AWAIT(a.member->try_send(message));
    sent += kMiB;
  }
  while (a.member->try_send(message)) sent += kMiB;
  AWAIT(a.member->buffered_bytes() >= 8 * kMiB);
  a.is_dispatched = true;
  AWAIT(is_writable && a.state.size() == sent && a.member->buffered_bytes() == 0);
}

void a_callback_can_throw_and_leave() {
  Log a;
  int calls = 0;
  Log b({.message = [&](const auto&) {
    if (++calls == 1) throw std::runtime_error("first");
    EXPECT(b.thrown == "first" && b.member->wait_and_dispatch() == 0);
    for (int i = 0; i < 100; ++i) b.member->send("b");
    b.member->leave();
  }});
  AWAIT(b.size() == 2);
  for (int i = 0; i < 3; ++i) a.member->send("a");
  AWAIT(b.end.code == errc::not_joined && a.state.size() == 103 && a.size() == 1);
  EXPECT(calls == 2);
}

void leaving_wakes_dispatching_threads() {
  Log a;
  AWAIT(a.size() == 1);
  EXPECT(a.member->wait_and_dispatch(1ms) == 0);
  const auto wait = [&] {
    EXPECT(lock_group_dispatch(a.member->get(), 0, -1) == LOCK_ERROR_NOT_JOINED);
  };
  std::thread first(wait);
  std::thread second(wait);
  a.member->leave();
  first.join();
  second.join();
}

void a_child_can_only_close() {
  Log a;
  Log b;
  AWAIT(b.size() == 2);
  const pid_t child = fork();
  if (child == 0) {
    EXPECT(a.try_send() == LOCK_ERROR_FORKED);
    a.member.reset();
    close(STDOUT_FILENO);
    raise(SIGSTOP);
    std::_Exit(0);
  }
  int status = 0;
  EXPECT(waitpid(child, &status, WUNTRACED) == child && WIFSTOPPED(status));
  b.member.reset();  // The child still has this socket.
  a.member->send("alive");
  AWAIT(a.state == "alive" && a.view.cause == ringlock::view_cause::ended);
  kill(child, SIGKILL);
  waitpid(child, &status, 0);
}

void a_member_is_unobtrusive() {
  const auto descriptors = [] {
    return std::distance(std::filesystem::directory_iterator("/proc/self/fd"), {});
  };
  const auto before = descriptors();
  Log a;
  EXPECT(descriptors() <= before + 3);
  // The signal would end the process if the background thread accepted it.
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGUSR1);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  kill(getpid(), SIGUSR1);
  AWAIT(a.size() == 1);
  a.member.reset();
  EXPECT(descriptors() == before);
}

// ---- State transfer ----

void a_snapshot_is_saved_meanwhile() {
  std::unique_ptr<state_writer> kept;
  const std::string snapshot = numbered_text(2 * kWindow);
  Log a({.save =
             [&](state_writer& out) {
               out << "head";
               kept = out.keep();
             }},
        "head" + snapshot);
  Log b({.socket_path = sockets[1]});
  AWAIT(kept);
  a.member->send("later");
  AWAIT(a.state.ends_with("later"));
  std::thread writer([&] {
    for (const char letter : snapshot.substr(0, 20000)) kept->put(letter);
    *kept << snapshot.substr(20000);
    EXPECT(kept->finish());
  });
  AWAIT(b.state == a.state);
  writer.join();
}

void a_broken_stream_is_not_complete() {
  std::unique_ptr<state_writer> kept;
  Log* donor = nullptr;
  bool breaks = false;
  const auto save = [&](Log& log, state_writer& out) {
    out << (breaks ? std::string(kWindow, 'x') : log.state);
    if (!std::exchange(breaks, false)) return;
    kept = out.keep();
    donor = &log;
  };
  Log a({.save = [&](state_writer& out) { save(a, out); }}, numbered_text(kMiB));
  Log b({.save = [&](state_writer& out) { save(b, out); }});
  AWAIT(b.size() == 2);
  breaks = true;
  int loads = 0;
  Log c({.load = [&](state_reader& in) {
    EXPECT(c.size() == 0);
    if (++loads > 1) return c.load(in);
    donor->member.reset();
    std::ostringstream swallows;
    swallows << in.rdbuf();
    EXPECT(failure_of([&] { in.get(); }).code == errc::cancelled && !in.eof());
  }});
  AWAIT(c.size() == 2);
  EXPECT(loads == 2 && c.state == a.state);
  *kept << "The member has been closed.";
  EXPECT(!kept->finish());
}

void failed_saves_end_the_joiner() {
  std::function<void(state_writer&)> save;
  Log a({.save = [&](state_writer& out) { save(out); }});
  const auto fails = [&](std::function<void(state_writer&)> next) {
    save = std::move(next);
    a.save_failure = {};
    Log b;
    AWAIT(b.end.code && a.save_failure.code == errc::transfer && a.size() == 1);
    return b.end.code == errc::transfer && b.size() == 0 && a.thrown.empty();
  };
  EXPECT(fails([](state_writer&) { throw std::runtime_error("disk full"); }));
  EXPECT(a.save_failure.says("disk full"));
  EXPECT(fails([](state_writer& out) { out.setstate(std::ios::failbit); }));
  EXPECT(fails([](state_writer& out) { *out.keep() << "unfinished"; }));
}

void a_hung_save_ends_the_joiner() {
  std::optional<Log> b;
  Log a({.transfer_timeout = 300ms, .save = [&](state_writer& out) {
           AWAIT(b->end.code);
           out << "late";
         }});
  b.emplace();
  AWAIT(a.save_failure.code && a.size() == 1);
  EXPECT(a.save_failure.says("in time") && b->end.code == errc::transfer && b->size() == 0);
}

void failed_loads_end_the_joiner() {
  Log a({}, "text");
  Log throws({.load = [](std::istream&) { throw std::runtime_error("corrupt"); }});
  AWAIT(throws.end.code && a.size() == 1);
  EXPECT(throws.thrown == "corrupt");
  int number = 0;
  Log misreads({.load = [&](std::istream& in) { in >> number; }});
  AWAIT(misreads.end.code && a.size() == 1);
  Log hangs({.transfer_timeout = 500ms,
             .load = [&](std::istream&) { AWAIT(hangs.try_send() == LOCK_ERROR_TRANSFER); }});
  AWAIT(hangs.end.code && a.size() == 1);
  for (const Log* log : {&throws, &misreads, &hangs})
    EXPECT(log->end.code == errc::transfer && log->size() == 0);
}

void c_cannot_ignore_stream_errors() {
  lock_group_options options{};
  options.size = sizeof options;
  options.socket_path = sockets[0].c_str();
  options.save = [](lock_group*, lock_group_writer* writer, void*) {
    EXPECT(lock_group_finish_writer(writer, 0) == LOCK_ERROR_INVALID);
    EXPECT(lock_group_write(writer, nullptr, 1) == LOCK_ERROR_INVALID);
    return 0;
  };
  options.load = [](lock_group*, lock_group_reader* reader, void*) {
    char byte = 0;
    EXPECT(lock_group_read(reader, &byte, 0) < 0 && lock_group_read(reader, &byte, 1) < 0);
    return 0;
  };
  lock_group* group = nullptr;
  EXPECT(lock_group_enter(group_name.c_str(), &options, &group) == 0);
  Log joiner;
  AWAIT(lock_group_dispatch(group, 0, 0) >= 0 && joiner.end.code == errc::transfer);
  lock_group_close(group);
  group_name = "c_load";
  Log donor;
  EXPECT(lock_group_enter(group_name.c_str(), &options, &group) == 0);
  AWAIT(lock_group_dispatch(group, 0, 0) == LOCK_ERROR_TRANSFER);
  lock_group_close(group);
}

// ---- Faults ----

void ranks_decide_a_merge() {
  bool is_split = false;
  std::string superseded;
  const auto low = [](const ringlock::group_candidate&) { return 1U; };
  Log loses({.rank = low, .superseded = [&](const auto&) { superseded = loses.state; }});
  Log wins({.socket_path = sockets[1],
            .answer_timeout = 30s,
            .rank = [](const ringlock::group_candidate& own) { return 1 + own.side.size(); }});
  group_name = "rank_throws";
  Log first({.socket_path = sockets[1], .answer_timeout = 30s, .rank = low});
  Log throws(
      {.rank = [&](const auto&) { return is_split ? throw std::runtime_error("rank") : 0U; }});
  group_name = "rank_hangs";
  Log hangs({.transfer_timeout = 500ms, .rank = [&](const auto&) {
               AWAIT(!is_split || hangs.try_send() == LOCK_ERROR_TRANSFER);
               return 0U;
             }});
  Log second({.socket_path = sockets[1], .answer_timeout = 30s, .rank = low});
  AWAIT(wins.size() == 2 && throws.size() == 2 && second.size() == 2);
  fault("pause 2");
  AWAIT(loses.size() == 1 && !loses.view.transitional);
  loses.member->send("lost", guarantee::safe);
  AWAIT(loses.state == "lost");
  EXPECT(!loses.view.quorate && !loses.last.confirmed);
  is_split = true;
  fault("resume 2");
  AWAIT(loses.size() == 2 && throws.end.code && hangs.end.code);
  EXPECT(superseded == "lost" && loses.state.empty() && throws.thrown == "rank");
  EXPECT(throws.end.code == errc::transfer && throws.end.says("rank") &&
         hangs.end.code == errc::transfer);
  first.member->send("1");
  second.member->send("2");
  AWAIT(first.state == "1" && second.state == "2");
}

void a_direct_message_can_be_late() {
  std::uint64_t returned = 0;
  Log donor({.socket_path = sockets[1]});
  AWAIT(donor.size() == 1);
  // The joiner's message waits for a state that comes only after the recipient has left.
  ringlock::group_member recipient(group_name, {.socket_path = sockets[0]});
  Log a({.undeliverable = [&](std::uint64_t number, const ringlock::member_id& to) {
    if (to == recipient.self()) returned = number;
  }});
  const std::uint64_t number = a.member->send_to(recipient.self(), "late");
  recipient.leave();
  AWAIT(returned == number);
}

void a_hung_daemon_is_reported() {
  std::uint64_t unknown = 0;
  std::error_code cause;
  Log stays;
  Log rejoins({.socket_path = sockets[1],
               .answer_timeout = 700ms,
               .rejoin = true,
               .unknown_outcome = [&](auto numbers) { unknown = numbers.front(); },
               .disconnected = [&](const auto& error) { cause = error.code(); }});
  Log leaves({.socket_path = sockets[1], .answer_timeout = 700ms});
  Instance entered({.socket_path = sockets[1], .answer_timeout = 700ms});
  Instance healthy({.answer_timeout = 700ms});
  AWAIT(rejoins.size() == 5 && leaves.size() == 5);
  const ringlock::member_id before = rejoins.member->self();
  fault("pause 2");
  const std::uint64_t number = rejoins.member->send("unknown");
  leaves.member->send("unsent");
  EXPECT(failure_of([&] { leaves.member->leave(0ms); }).code == errc::timeout);
  AWAIT(entered.end.code && leaves.end.code && cause == errc::daemon_gone && unknown == number);
  EXPECT(entered.end.code == errc::daemon_gone && entered.end.says("stopped responding"));
  EXPECT(failure_of([&] { leaves.member->leave(); }).code == errc::daemon_gone);
  stays.member->send("missed");
  AWAIT(stays.state == "missed");
  fault("kill 2");
  fault("start 2");
  AWAIT(rejoins.state == "missed" && rejoins.size() == 3);
  EXPECT(rejoins.member->self() != before && !healthy.end.code);
}

void an_agent_moves() {
  Log stays({.socket_path = sockets[1]}, "state");
  Log rejoins({.rejoin = true});
  Log ends;
  Instance entered;
  AWAIT(rejoins.size() == 4 && ends.size() == 4);
  const ringlock::member_id before = rejoins.view.self;
  start_fault(("stop " + std::to_string(before.node)).c_str());
  AWAIT(ends.end.code && entered.end.code && rejoins.view.self != before);
  await_fault();
  EXPECT(ends.end.says("agent") && entered.end.says("agent") && rejoins.state == "state");
  EXPECT(!entered.end.says("lockd is running"));
}

// ---- liblock/evs.h ----

void instances_can_share_a_pid() {
  Instance a;
  Instance b;
  AWAIT(a.view.members.size() == 2 && b.view.members.size() == 2);
  EXPECT(a.view.self && b.view.self && a.view.self != b.view.self);
  EXPECT(failure_of([&] { a.evs->enter(group_name); }).says("already in the group"));
  a.evs->exit(group_name);
  AWAIT(a.view.members.size() == 1 && b.view.members.size() == 1);
  EXPECT(!a.view.self && b.view.self);
}

// A fault need not catch a message in flight, so it is repeated until it does.
void transitional_is_marked() {
  ringlock::configuration ring;
  int marked = 0;
  int delivered = 0;
  const std::string message(10000, 'x');
  Instance a({.deliver =
                  [&](const ringlock::delivery& what) {
                    EXPECT((what.transitional != 0) ==
                           (ring.transitional || what.ring.nonce != ring.ring.nonce));
                    marked += what.transitional;
                    ++delivered;
                    a.evs->multicast(group_name, message, guarantee::safe);
                  },
              .configure = [&](const ringlock::configuration& next) { ring = next; }});
  for (int i = 0; i < 80; ++i) a.evs->multicast(group_name, message, guarantee::safe);
  for (int round = 0; round < 30 && marked == 0; ++round) {
    delivered = 0;
    AWAIT(delivered > 100);
    start_fault("pause 2");
    AWAIT(ring.members.size() == 1 && !ring.transitional);
    await_fault();
    fault("resume 2");
    AWAIT(ring.members.size() == 2);
  }
  EXPECT(marked > 0);
}

#define CASE(name) std::pair(std::string_view(#name), &(name))
constexpr std::array kCases{
    CASE(messages_name_their_senders),
    CASE(bad_arguments_have_advice),
    CASE(a_full_buffer_becomes_writable),
    CASE(a_callback_can_throw_and_leave),
    CASE(leaving_wakes_dispatching_threads),
    CASE(a_child_can_only_close),
    CASE(a_member_is_unobtrusive),
    CASE(a_snapshot_is_saved_meanwhile),
    CASE(a_broken_stream_is_not_complete),
    CASE(failed_saves_end_the_joiner),
    CASE(a_hung_save_ends_the_joiner),
    CASE(failed_loads_end_the_joiner),
    CASE(c_cannot_ignore_stream_errors),
    CASE(ranks_decide_a_merge),
    CASE(a_direct_message_can_be_late),
    CASE(a_hung_daemon_is_reported),
    CASE(an_agent_moves),
    CASE(instances_can_share_a_pid),
    CASE(transitional_is_marked),
};

}  // namespace

int main(int argc, char** argv) {
  EXPECT(argc == 4);
  group_name = std::string(argv[1]).substr(0, 32);
  sockets.assign(argv + 2, argv + argc);
  alarm(120);
  for (const auto& [name, run] : kCases) {
    if (name != argv[1]) continue;
    run();
    return 0;
  }
  return 2;
}
