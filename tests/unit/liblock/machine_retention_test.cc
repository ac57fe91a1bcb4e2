// What the client machine tells its daemon about lost locks [safety rules 102, 105].
#include "tests/unit/liblock/machine_wire.h"

namespace liblock_test {
namespace {

struct LosingWire : Wire {
  LosingWire() {
    connect();
    welcome();
  }

  void advance(Duration time) {
    pass(time);
    tick();
  }
  void reach_deadline() { advance(kLease); }
  void end_margin() { advance(1s); }

  RequestId request(bool adopts) {
    LockRequest wanted{"default", "a", Mode::ex};
    if (adopts) wanted.adopts = {base::SessionId{3}, RequestId{4}};
    const RequestId id = *machine.acquire(now, wanted);
    drain();
    return id;
  }

  bool release_says_lost() {
    drain();
    return (only_sent<protocol::Release>().flags & base::lock_flag::lost) != 0;
  }
  bool close_says_lost() {
    machine.close(now);
    drain();
    return only_sent<protocol::Close>().lost;
  }
};

TEST_CASE("the release of a lost lock and the close before its answer say so [safety rule 102]") {
  LosingWire wire;
  wire.hold("a", 1);
  wire.reach_deadline();
  wire.end_margin();
  CHECK(wire.release_says_lost());
  CHECK(wire.close_says_lost());
}

// The state that the last updates leave in the note.
std::optional<base::NoteState> stated(LosingWire& wire) {
  std::optional<base::NoteState> state;
  while (const auto update = wire.machine.notes().poll_update()) state = update->second;
  return state;
}

TEST_CASE("a library states that it has stopped only if it has lost nothing [safety rule 132]") {
  using base::NoteState;
  LosingWire wire;
  const auto take_note = [&] {
    CHECK_FALSE(wire.machine.take_note({base::SessionId{8}, "default"}));
    REQUIRE(wire.machine.take_note({*wire.machine.session(), "default"}));
    CHECK(stated(wire) == NoteState::ends_at_exit);
  };
  const RequestId lock = wire.hold("a", 1);
  std::optional<NoteState> at_close;
  std::optional<NoteState> declared = NoteState::stopped;
  SUBCASE("with a valid lock") {
    take_note();
    at_close = NoteState::stopped;
    declared.reset();
  }
  SUBCASE("after a loss") {
    take_note();
    wire.reach_deadline();
  }
  SUBCASE("after a loss before the note") {
    wire.reach_deadline();
    take_note();
  }
  SUBCASE("after a request to retain the lock") {
    take_note();
    REQUIRE(wire.machine.release(wire.now, lock, base::lock_flag::lost));
  }
  SUBCASE("as a wrapper that has given up") {
    take_note();
    wire.machine.notes().withhold_exit();
    CHECK(stated(wire) == NoteState::received);
    wire.machine.report_loss(wire.now);
  }
  SUBCASE("after a persistent request") {
    take_note();
    REQUIRE(
        wire.machine.acquire(wire.now, {"default", "b", Mode::ex, base::lock_flag::persistent}));
    CHECK(stated(wire) == NoteState::received);
    declared.reset();
  }
  wire.machine.close(wire.now);
  CHECK(stated(wire) == at_close);
  wire.machine.notes().declare(NoteState::stopped);
  CHECK(stated(wire) == declared);
}

std::vector<base::LockFlags> flags_of_releases(LosingWire& wire) {
  wire.drain();
  std::vector<base::LockFlags> found;
  for (const auto& release : wire.all_sent<protocol::Release>())
    found.push_back(release.flags & (base::lock_flag::of_whole_failures | base::lock_flag::lost));
  return found;
}

TEST_CASE("each release of a lost lock but the last says that more follow [safety rule 126]") {
  using namespace base::lock_flag;
  LosingWire wire;
  for (const char* name : {"a", "b", "c"}) wire.hold(name, 1);
  wire.reach_deadline();
  wire.end_margin();
  const base::LockFlags early = lost | more;
  CHECK(flags_of_releases(wire) == std::vector{early, early, lost});
}

TEST_CASE("after an abort, releases say that more follow until its lockspace's locks are gone") {
  using namespace base::lock_flag;
  LosingWire wire;
  const RequestId elsewhere = *wire.machine.acquire(wire.now, LockRequest{"other", "a", Mode::ex});
  wire.drain();
  wire.say(protocol::Reply{elsewhere, Answer::granted, Mode::ex, Token{1}, 0, {}, wire.note(), ""});
  const RequestId journal = wire.hold("journal", 2);
  REQUIRE(wire.machine.release(wire.now, wire.hold("block", 3), aborted, {}));
  CHECK(flags_of_releases(wire) == std::vector{aborted | more});
  const RequestId later = wire.hold("later", 4);
  for (const RequestId lock : {wire.hold("brief", 5), elsewhere, journal, later})
    REQUIRE(wire.machine.release(wire.now, lock, 0, {}));
  CHECK(flags_of_releases(wire) == std::vector<base::LockFlags>{more, 0, 0, 0});
  CHECK_FALSE(wire.close_says_lost());
}

TEST_CASE("a lock that was cached before the mark belongs to its holder's failure") {
  using namespace base::lock_flag;
  for (const bool aborts_cached : {false, true}) {
    LosingWire wire;
    const RequestId cached = wire.acquire("cached");
    wire.say(protocol::Reply{cached,
                             Answer::granted,
                             Mode::ex,
                             Token{1},
                             base::grant_note::under_right,
                             {},
                             wire.note(),
                             ""});
    const RequestId plain = wire.hold("plain", 2);
    REQUIRE(wire.machine.release(wire.now, aborts_cached ? cached : plain, aborted, {}));
    REQUIRE(wire.machine.release(wire.now, aborts_cached ? plain : cached, 0, {}));
    CHECK(flags_of_releases(wire) == std::vector<base::LockFlags>{aborted | more, 0});
  }
}

TEST_CASE("a withdrawn request does not complete a failure") {
  using namespace base::lock_flag;
  LosingWire wire;
  const RequestId journal = wire.hold("journal", 1);
  const RequestId block = wire.hold("block", 2);
  const RequestId waiting = wire.request(false);
  wire.reply(waiting, Answer::queued);
  REQUIRE(wire.machine.release(wire.now, block, aborted, {}));
  REQUIRE(wire.machine.release(wire.now, waiting, force, {}));
  REQUIRE(wire.machine.release(wire.now, journal, 0, {}));
  CHECK(flags_of_releases(wire) == std::vector<base::LockFlags>{aborted | more, more, 0});
}

TEST_CASE("a close that overtakes an aborted release says that locks are lost") {
  LosingWire wire;
  std::vector<RequestId> locks;
  for (std::uint64_t i = 0; i <= protocol::kRequestWindow; ++i)
    locks.push_back(wire.hold(std::to_string(i), 1));
  for (const RequestId lock : locks)
    REQUIRE(wire.machine.release(wire.now, lock, base::lock_flag::aborted, {}));
  CHECK(wire.close_says_lost());
}

TEST_CASE("a close notices a deadline that has just passed") {
  LosingWire wire;
  wire.hold("a", 1);
  wire.pass(kLease);
  CHECK(wire.close_says_lost());
}

TEST_CASE("a loss is reported again after a resume, and withdrawn once the lock is released") {
  LosingWire wire;
  wire.hold("a", 1);
  wire.reach_deadline();
  wire.disconnect();
  wire.reconnect();
  wire.welcome(true);
  CHECK(wire.only_sent<protocol::LocksLost>().count == 1);
  const RequestId release = wire.only_sent<protocol::Release>().request;
  wire.clear();
  wire.reply(release, Answer::released);
  CHECK(wire.only_sent<protocol::LocksLost>().count == 0);
  CHECK_FALSE(wire.close_says_lost());
}

TEST_CASE("a program that stops its work before the deadline has lost its locks") {
  LosingWire wire;
  const RequestId lock = wire.hold("a", 1);
  wire.machine.report_loss(wire.now);
  wire.reply(*wire.machine.convert(wire.now, lock, {Mode::ex, 0, 0, {}}), Answer::granted, 2);
  SUBCASE("it closes") {
    CHECK(wire.close_says_lost());
  }
  SUBCASE("it releases") {
    const RequestId release = *wire.machine.release(wire.now, lock);
    CHECK(wire.release_says_lost());
    wire.reply(release, Answer::released);
    CHECK_FALSE(wire.close_says_lost());
  }
}

TEST_CASE("a lock that is given up behind a full window is reported at once [safety rule 102]") {
  for (const bool is_full : {false, true}) {
    LosingWire wire;
    const RequestId lock = wire.hold("a", 1);
    for (std::size_t i = 0; is_full && i < protocol::kInFlightMax; ++i) wire.request(false);
    REQUIRE(wire.machine.release(wire.now, lock, base::lock_flag::lost).has_value());
    wire.drain();
    CHECK(wire.all_sent<protocol::Release>().size() == (is_full ? 0 : 1));
    CHECK(wire.all_sent<protocol::LocksLost>().size() == (is_full ? 1 : 0));
  }
}

TEST_CASE("a grant that arrives too late is retained only if it is an adoption [safety rule 105]") {
  for (const bool adopts : {false, true}) {
    LosingWire wire;
    const RequestId lock = wire.request(adopts);
    wire.pass(kLease);
    wire.reply(lock, Answer::granted, 1);
    CHECK(wire.release_says_lost() == adopts);
  }
}

TEST_CASE("a request that the program does not see succeed is retained only if it is an adoption") {
  enum class End { forgotten, forced, forgotten_after_grant, lost_unreported };
  for (const bool adopts : {false, true}) {
    for (const End end :
         {End::forgotten, End::forced, End::forgotten_after_grant, End::lost_unreported}) {
      LosingWire wire;
      const RequestId lock = wire.request(adopts);
      if (end >= End::forgotten_after_grant) wire.reply(lock, Answer::granted, 1);
      if (end == End::forced) {
        REQUIRE(wire.machine.release(wire.now, lock, base::lock_flag::force).has_value());
      } else if (end == End::lost_unreported) {
        wire.reach_deadline();
        wire.machine.note_unreported(lock);
        wire.end_margin();
      } else {
        wire.machine.forget(wire.now, lock);
      }
      CHECK(wire.release_says_lost() == adopts);
      // The table retains an adopted lock at any close, so only a real loss is reported.
      CHECK(wire.close_says_lost() == (adopts && end == End::lost_unreported));
    }
  }
}

TEST_CASE("a new request follows the releases of all lost locks, however many there are") {
  constexpr std::size_t kLocks = protocol::kRequestWindow + 100;
  LosingWire wire;
  for (std::size_t i = 0; i < kLocks; ++i) wire.hold("a", i + 1);
  wire.reach_deadline();
  CHECK(wire.all_events<GrantLost>().size() == kLocks);
  wire.acquire("a");
  wire.end_margin();
  std::size_t released = 0;
  for (std::size_t i = 0; !std::holds_alternative<protocol::Acquire>(wire.sent.at(i)); ++i) {
    const auto* release = std::get_if<protocol::Release>(&wire.sent[i]);
    if (release == nullptr) continue;
    REQUIRE(release->token == Token{++released});
    REQUIRE(release->acknowledged < release->request);
    wire.reply(release->request, Answer::released);
  }
  CHECK(released == kLocks);
}

TEST_CASE("a statement about a failure is not repeated in a new session") {
  LosingWire wire;
  REQUIRE(wire.machine.recover(wire.now, {"default", base::SessionId{3}}).has_value());
  REQUIRE(wire.machine.confirm_fencing(wire.now, {base::NodeId{2}, "", 9}).has_value());
  wire.say(protocol::Lost{});
  REQUIRE(wire.all_events<Done>().size() == 2);
  CHECK(wire.all_events<Done>().back().failure == Failure::lost);
  CHECK_FALSE(wire.machine.relied_on());
}

}  // namespace
}  // namespace liblock_test
