#include <doctest/doctest.h>

#include <string>

#include "liblock/client/busy_check.h"
#include "liblock/client/succession.h"

namespace liblock {
namespace {

using protocol::ShowLock;
using protocol::WatchedEvent;

ShowLock program(std::uint32_t id) {
  ShowLock lock;
  lock.granted = true;
  lock.mode = protocol::Mode::ex;
  lock.token = protocol::Token{id};
  lock.session = protocol::SessionId{id};
  lock.pid = id;
  lock.command = std::to_string(id);
  return lock;
}

protocol::ShowPage page_with(const ShowLock& lock, bool stale = false) {
  protocol::ShowPage page;
  page.locks = {lock};
  page.stale = stale;
  return page;
}

protocol::LockWatched event_of(WatchedEvent kind, const ShowLock& lock) {
  protocol::LockWatched event;
  event.event = kind;
  event.mode = lock.mode;
  event.token = lock.token;
  event.session = lock.session;
  event.pid = lock.pid;
  event.command = lock.command;
  return event;
}

std::string after(Succession& succession, const auto& input, bool has_lease = true) {
  succession.take(input);
  const Leadership& now = succession.evaluate(has_lease);
  if (now.leader) return now.leader->value();
  return now.unknown ? "unknown" : "none";
}

TEST_CASE("only a program leads, and only a program or a minimum hold has a job") {
  ShowLock lock = program(1);
  bool leads = false;
  bool busy = false;
  SUBCASE("a program") {
    leads = busy = true;
  }
  SUBCASE("a program in another PID namespace") {
    lock.pid = 0;
    leads = busy = true;
  }
  SUBCASE("a program with the daemon's label") {
    lock.command = "lockd";
    leads = busy = true;
  }
  SUBCASE("a program with the label of a hold") {
    lock.command = "minimum hold";
    leads = busy = true;
  }
  SUBCASE("a program on a failed node") {
    lock.orphaned = leads = true;
  }
  SUBCASE("a reader") {
    lock.mode = protocol::Mode::pr;
    busy = true;
  }
  SUBCASE("an NL lock") {
    lock.mode = protocol::Mode::nl;
  }
  SUBCASE("a waiter") {
    lock.granted = false;
  }
  SUBCASE("a placeholder or a cached lock") {
    lock.pid = 0;
    lock.command = "lockd";
  }
  SUBCASE("a reservation") {
    lock.pid = 0;
    lock.command.clear();
  }
  SUBCASE("a minimum hold") {
    lock.command = "minimum hold";
    lock.flags = base::lock_flag::head_of_queue;
    busy = true;
  }
  Succession succession;
  CHECK(after(succession, page_with(lock, true)) == "unknown");
  CHECK(after(succession, page_with(lock), false) == "unknown");
  CHECK(after(succession, page_with(lock)) == (leads ? lock.command : "none"));
  CHECK(BusyCheck().is_busy(page_with(lock)) == busy);
  CHECK_FALSE(BusyCheck().is_busy(page_with(lock, true)));
}

TEST_CASE("a waiter does not take its own late grant for a running job") {
  CHECK_FALSE(BusyCheck(program(1).session).is_busy(page_with(program(1))));
  CHECK(BusyCheck(program(2).session).is_busy(page_with(program(1))));
}

TEST_CASE("an unreadable lock is busy only between two reports of a settled cluster") {
  protocol::Status settled;
  settled.primary = true;
  protocol::Status unsettled = settled;
  SUBCASE("a cold start") {
    unsettled.state = "cold";
  }
  SUBCASE("a failed node") {
    unsettled.orphaned = 1;
  }
  SUBCASE("no quorum") {
    unsettled.primary = false;
  }
  BusyCheck check;
  for (const auto& status : {settled, unsettled, unsettled, settled})
    CHECK_FALSE(check.is_busy(status));
  CHECK(check.is_busy(settled));
}

TEST_CASE("the next page is needed only after a page of NL locks") {
  protocol::ShowPage page = page_with(program(1));
  page.more = true;
  CHECK_FALSE(holders_follow(page));
  page.locks.front().mode = protocol::Mode::nl;
  CHECK(holders_follow(page));
  page.more = false;
  CHECK_FALSE(holders_follow(page));
}

TEST_CASE("a succession has each leader in turn, and ignores events from before its snapshot") {
  Succession succession;
  CHECK(after(succession, page_with(program(2))) == "2");
  CHECK(after(succession, event_of(WatchedEvent::granted, program(1))) == "2");
  CHECK(after(succession, event_of(WatchedEvent::released, program(1))) == "2");
  CHECK(after(succession, event_of(WatchedEvent::released, program(2))) == "none");
  CHECK(after(succession, event_of(WatchedEvent::granted, program(3))) == "3");
  ShowLock reader = program(3);
  reader.mode = protocol::Mode::pr;
  CHECK(after(succession, event_of(WatchedEvent::converted, reader)) == "none");
}

TEST_CASE("without a quorum a watch names no new leader, and drops the old one with the lease") {
  Succession succession;
  CHECK(after(succession, page_with(program(1))) == "1");
  CHECK(after(succession, protocol::QuorumWatched{}) == "1");
  CHECK(succession.evaluate(true).stale);
  CHECK(after(succession, page_with(program(2), true)) == "1");
  CHECK(after(succession, page_with(program(2), true), false) == "unknown");
  CHECK(after(succession, event_of(WatchedEvent::granted, program(3))) == "unknown");
  CHECK(after(succession, page_with(program(3))) == "3");
}

}  // namespace
}  // namespace liblock
