#include "tools/lockctl/top/screen.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "tests/unit/has.h"

namespace tools::lockctl {
namespace {

ShownLock lock(const std::string& command, bool granted) {
  ShownLock lock;
  lock.granted = granted;
  lock.waiting = !granted;
  lock.mode = protocol::Mode::ex;
  lock.node = protocol::NodeId{2};
  lock.command = command;
  lock.since = 1000;
  lock.now = 1090;
  return lock;
}

TopView view() {
  TopView view;
  view.status.cluster = "prod 0123";
  view.status.node = protocol::NodeId{1};
  view.found = 1;
  view.locks = {{"default", "backup", {lock("tar", true), lock("rsync", false)}}};
  return view;
}

std::string all(const TopView& view, std::size_t height = 30) {
  std::string text;
  for (const Line& line : lines_of(view, height)) text += line.text + "\n";
  return text;
}

TEST_CASE("the screen says how it stands, who holds what, and what has happened") {
  TopView seen = view();
  seen.happenings = {{1, 0, Weight::trouble, "Node 3 left the ring"}};
  const std::string text = all(seen);
  CHECK(has(text, "Ringlock prod, node 1: locks are granted\n"));
  CHECK(has(text, "backup  EX    1m30s     1        tar on node 2\n"));
  CHECK(has(text, "Node 3 left the ring\n"));
  seen.why_not_ready = "no quorum";
  CHECK(lines_of(seen, 30)[0].look == Line::Look::alarm);
  seen.silence = "no daemon";
  CHECK(all(seen) == "no daemon\n");
}

TEST_CASE("the screen gives the lease of a holder, and says if it is revoked") {
  TopView seen = view();
  std::vector<ShownLock>& locks = seen.locks[0].locks;
  locks[0].lease = std::chrono::seconds(15);
  CHECK(has(all(seen), "WAITING  LEASE  HOLDER\n"));
  CHECK(has(all(seen), "1        15s    tar on node 2\n"));
  locks[0].revoked = true;
  CHECK(has(all(seen), "15s, revoked  tar on node 2\n"));
  locks.insert(locks.begin(), lock("cat", true));
  CHECK(has(all(seen), "-, 1 revoked  cat on node 2 and 1 more\n"));
}

TEST_CASE("it has as many lines as the terminal, however many locks there are") {
  TopView seen = view();
  seen.locks.assign(500, seen.locks[0]);
  seen.found = 100'000;
  seen.happenings.assign(50, {1, 0, Weight::news, "x"});
  for (const std::size_t height : {1U, 5U, 24U, 200U})
    CHECK(lines_of(seen, height).size() == height);
  CHECK(has(all(seen, 24), "1 to " + std::to_string(room_for_locks(24)) + " of 100000 locks"));
}

TEST_CASE("names can not write to the terminal") {
  TopView seen = view();
  seen.locks[0].name = "\x1b[2J\n";
  seen.locks[0].locks[0].command = "\x1b]0;x";
  seen.choice.search = "\x1b";
  CHECK(std::ranges::count(all(seen), '\x1b') == 0);
}

}  // namespace
}  // namespace tools::lockctl
