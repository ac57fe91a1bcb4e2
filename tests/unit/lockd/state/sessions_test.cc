#include <doctest/doctest.h>
#include <string>

#include "lockd/state/session_table.h"
#include "tests/unit/lockd/state/state_fixture.h"

// The sessions' table by itself: digest, indices, and what a snapshot of it may hold.
namespace lockd {
namespace {

Session session(std::uint64_t id, Processor at = daemon(1)) {
  Session made;
  made.id = SessionId{id};
  made.secret = secret(1);
  made.instance = instance(2);
  made.at = at;
  made.generation = Generation{1};
  made.opened_by = at;
  made.number = OpenNumber{id};
  made.uid = 1000;
  made.pid = 7;
  made.program = "prog";
  made.groups = {20, 30};
  return made;
}

base::Buffer image_of(const SessionTable& table) {
  base::Buffer bytes;
  base::ByteWriter writer(bytes);
  base::finish(table.write_image(writer));
  return bytes;
}

std::optional<SessionTable> table_of(base::Bytes image, const SessionLimits& limits = {}) {
  base::ByteReader in(image);
  SessionTable table(limits);
  base::finish(table.read_image(in));
  if (!in.finish()) return std::nullopt;
  return table;
}

// A table with each kind of session, and the replies 5 and 7 of one.
SessionTable sample() {
  SessionTable table(SessionLimits{});
  table.count_open(daemon(1), OpenNumber{3});
  table.count_open(daemon(2), OpenNumber{1});
  for (const std::uint64_t id : {10u, 20u, 30u}) table.add(session(id));
  table.acknowledge(SessionId{10}, RequestId{4});
  table.remember(SessionId{10}, {RequestId{7}, Status::busy, dlm::Mode::pr, Token{}});
  table.remember(SessionId{10}, {RequestId{5}, Status::granted, dlm::Mode::ex, Token{9}});
  table.orphan(SessionId{20}, ring(5));
  table.kill(SessionId{30}, dlm::Ending::closed);
  return table;
}

TEST_CASE("the digest tells every field of a session apart") {
  const auto digest = [](auto change) {
    SessionTable table(SessionLimits{});
    Session changed = session(10);
    change(changed);
    table.add(changed);
    return table.digest();
  };
  const std::vector<std::uint64_t> digests = {
      digest([](Session&) {}),
      digest([](Session& s) { s.id = SessionId{11}; }),
      digest([](Session& s) { s.secret = secret(9); }),
      digest([](Session& s) { s.instance = instance(9); }),
      digest([](Session& s) { s.at = daemon(1, 2); }),
      digest([](Session& s) { s.at = daemon(2); }),
      digest([](Session& s) { s.generation = Generation{2}; }),
      digest([](Session& s) { s.standing = Orphaned{ring(1)}; }),
      digest([](Session& s) { s.standing = Orphaned{ring(2)}; }),
      digest([](Session& s) { s.standing = Dead{}; }),
      digest([](Session& s) { s.opened_by = daemon(2); }),
      digest([](Session& s) { s.number = OpenNumber{99}; }),
      digest([](Session& s) { s.uid = 1; }),
      digest([](Session& s) { s.pid = 1; }),
      digest([](Session& s) { s.program = "other"; }),
      digest([](Session& s) {
        s.groups = {21, 30};
      }),
      digest([](Session& s) { s.acknowledged = RequestId{1}; }),
      digest([](Session& s) {
        s.replies = {{RequestId{1}, {}, {}, {}}};
      }),
      digest([](Session& s) {
        s.replies = {{RequestId{2}, {}, {}, {}}};
      }),
      digest([](Session& s) {
        s.replies = {{RequestId{1}, Status::busy, {}, {}}};
      }),
      digest([](Session& s) {
        s.replies = {{RequestId{1}, {}, dlm::Mode::pr, {}}};
      }),
      digest([](Session& s) {
        s.replies = {{RequestId{1}, {}, {}, Token{1}}};
      }),
  };
  for (std::size_t i = 0; i < digests.size(); ++i) {
    for (std::size_t j = 0; j < i; ++j) CHECK(digests[i] != digests[j]);
  }
}

TEST_CASE("the digest depends on what the table is, not on how it came about") {
  SessionTable one(SessionLimits{});
  SessionTable other(SessionLimits{});
  const std::uint64_t empty = one.digest();
  one.add(session(10));
  one.add(session(20));
  one.count_open(daemon(1), OpenNumber{5});
  other.count_open(daemon(1, 2), OpenNumber{2});
  other.add(session(20));
  other.add(session(5));
  other.add(session(10));
  other.remember(SessionId{10}, {RequestId{1}, Status::busy, {}, {}});
  other.acknowledge(SessionId{10}, RequestId{3});
  CHECK(one.digest() != other.digest());
  one.acknowledge(SessionId{10}, RequestId{3});
  other.kill(SessionId{5}, dlm::Ending::closed);
  other.remove(SessionId{5});
  other.count_open(daemon(1), OpenNumber{5});
  CHECK(one.digest() == other.digest());
  CHECK(one.digest() != empty);
}

TEST_CASE("the acknowledged mark forgets replies up to it and never falls") {
  SessionTable table = sample();
  table.acknowledge(SessionId{10}, RequestId{5});
  CHECK(table.find(SessionId{10})->reply(RequestId{5}) == nullptr);
  CHECK(table.find(SessionId{10})->reply(RequestId{7})->status == Status::busy);
  table.acknowledge(SessionId{10}, RequestId{1});
  CHECK(table.find(SessionId{10})->acknowledged == RequestId{5});
}

TEST_CASE("a table is read back with its digest and its indices") {
  const SessionTable table = sample();
  const auto back = table_of(image_of(table));
  REQUIRE(back.has_value());
  CHECK(back->digest() == table.digest());
  CHECK(image_of(*back) == image_of(table));
  CHECK(back->orphans() == std::set<SessionId>{SessionId{20}});
  CHECK(back->dead() == std::set<SessionId>{SessionId{30}});
  CHECK(back->highest_open(daemon(1)) == OpenNumber{3});
  CHECK(back->find(SessionId{20})->mark() == Mark{SessionId{20}, Generation{1}, ring(5)});
}

TEST_CASE("the image of a table that is cut short is refused") {
  const base::Buffer image = image_of(sample());
  for (std::size_t size = 0; size < image.size(); ++size) {
    CHECK_FALSE(table_of(base::Bytes(image).first(size)).has_value());
  }
}

TEST_CASE("the image of a table with a bit flipped is refused, or is of another table") {
  const SessionTable table = sample();
  base::Buffer image = image_of(table);
  for (std::size_t bit = 0; bit < 8 * image.size(); ++bit) {
    image[bit / 8] ^= std::byte{1} << (bit % 8);
    if (const auto other = table_of(image)) {
      CHECK(image_of(*other) == image);
      CHECK(other->digest() != table.digest());
    }
    image[bit / 8] ^= std::byte{1} << (bit % 8);
  }
}

TEST_CASE("an image over the limits, or one that contradicts itself, is refused") {
  SessionLimits small;
  small.sessions_max = 2;
  CHECK_FALSE(table_of(image_of(sample()), small).has_value());
  small = {};
  small.daemons_max = 1;
  CHECK_FALSE(table_of(image_of(sample()), small).has_value());
  small = {};
  small.unacknowledged_max = 2;  // Reply 7 is 3 above the mark.
  CHECK_FALSE(table_of(image_of(sample()), small).has_value());

  const auto image_with = [](auto change) {
    SessionTable table(SessionLimits{});
    Session changed = session(10);
    change(changed);
    table.add(changed);
    return image_of(table);
  };
  const Reply reply{RequestId{5}, Status::busy, dlm::Mode::ex, Token{}};
  CHECK(table_of(image_with([&](Session& s) { s.replies = {reply}; })).has_value());
  CHECK_FALSE(table_of(image_with([&](Session& s) { s.replies = {reply, reply}; })).has_value());
  CHECK_FALSE(table_of(image_with([&](Session& s) {
                s.replies = {reply};
                s.acknowledged = RequestId{5};
              })).has_value());
  CHECK_FALSE(table_of(image_with([&](Session& s) {
                s.replies = {reply};
                s.standing = Dead{};
              })).has_value());
  CHECK_FALSE(
      table_of(image_with([](Session& s) { s.program = std::string(131, 'p'); })).has_value());
  CHECK_FALSE(table_of(image_with([](Session& s) { s.id = SessionId{0}; })).has_value());
}

TEST_CASE("a table knows whose sessions are orphans, by life of the node") {
  const Processor first = daemon(1, 1);
  const Processor second = daemon(1, 2);
  SessionTable table(SessionLimits{});
  table.add(session(10, first));
  table.add(session(20, first));
  CHECK_FALSE(table.has_orphans_of(first));
  table.orphan(SessionId{10}, ring(5));
  table.orphan(SessionId{20}, ring(5));
  CHECK(table.has_orphans_of(first));
  CHECK_FALSE(table.has_orphans_of(second));
  CHECK(table_of(image_of(table))->has_orphans_of(first));

  table.attach(SessionId{10}, second, Generation{2});
  CHECK(table.has_orphans_of(first));
  CHECK(table.has_orphans_of(first, ring(6)));
  CHECK_FALSE(table.has_orphans_of(first, ring(5)));
  table.kill(SessionId{20}, dlm::Ending::node_gone);
  CHECK_FALSE(table.has_orphans_of(first));
  CHECK_FALSE(table.has_orphans_of(second));
}

// What the table keeps for each user.

namespace flag = base::lock_flag;

constexpr std::uint32_t kGreedy = 1000;
constexpr std::uint32_t kModest = 1001;

StateLimits small() {
  StateLimits limits;
  limits.locks.locks = limits.locks.resources = 128;
  limits.sessions.sessions_max = 64;
  limits.sessions.sessions_per_user_max = 10;
  return limits;
}

// How many locks it gets before it is refused.
std::size_t take_all(Bench& bench, Client& c, const std::string& prefix) {
  for (std::size_t i = 0;; ++i) {
    if (bench.acquire(c, prefix + std::to_string(i)).status != Status::granted) return i;
    c.acknowledged = c.next - 1;
  }
}

Reply acquire_in(Bench& bench, Client& c, const std::string& lockspace, const std::string& name,
                 dlm::LockFlags flags = 0) {
  const Request request = c.request(c.next++);
  return Bench::reply(
      bench.apply(c.at, Acquire{request, lockspace, name, dlm::Mode::ex, flags, {}, 0}));
}

}  // namespace

TEST_CASE("who takes all locks that he can leaves some to others, and to root") {
  Bench bench(small());
  Client greedy = bench.client(kOne, 1, kGreedy);
  Client again = bench.client(kOne, 2, kGreedy);
  Client modest = bench.client(kOne, 3, kModest);
  Client root = bench.client(kTwo, 1, 0);
  const std::size_t most = take_all(bench, greedy, "a");
  CHECK(most >= 95);
  CHECK(most <= 110);
  CHECK(take_all(bench, again, "b") == 0);
  CHECK(take_all(bench, modest, "c") >= 10);
  CHECK(bench.acquire(root, "for root").status == Status::granted);
  CHECK(bench.state.counts().locks < 128);
}

TEST_CASE("a semaphore admits as many holders as it has slots") {
  Bench bench(small());
  for (std::uint64_t number = 1; number <= 3; ++number) {
    Client c = bench.client(kOne, number, kModest);
    Acquire slot{c.request(c.next++), "default", "gpu", dlm::Mode::ex, 0, {}, 0};
    slot.slots = 2;
    CHECK(Bench::reply(bench.apply(c.at, slot)).status ==
          (number < 3 ? Status::granted : Status::queued));
  }
}

TEST_CASE("a request for several counts each lock") {
  Bench bench(small());
  Client greedy = bench.client(kOne, 1, kGreedy);
  take_all(bench, greedy, "a");
  Client modest = bench.client(kOne, 2, kModest);
  AcquireAll all{modest.request(1), 0, {}, 0, {}};
  for (int i = 0; i < 60; ++i) all.parts.push_back({"default", std::to_string(i), dlm::Mode::ex});
  CHECK(Bench::reply(bench.apply(kOne, all)).status == Status::too_many_locks);
}

TEST_CASE("sessions of one user at a node have a limit that the cluster sets") {
  Bench bench(small());
  const auto open_all = [&](std::uint32_t uid, std::uint64_t from) {
    std::uint64_t number = from;
    while (bench.open(kOne, number, uid).outcome == Opened::Outcome::opened) ++number;
    return number - from;
  };
  CHECK(open_all(kGreedy, 1) == 10);
  ClusterSettings settings;
  settings.sessions_per_user = 1000;
  bench.use(kOldestFormat, settings);
  CHECK(bench.state.sessions_per_user() == 1000);
  const std::uint64_t more = open_all(kGreedy, 100);
  CHECK(more >= 35);
  CHECK(more <= 45);
  CHECK(open_all(kModest, 200) >= 5);
  CHECK(bench.open(kOne, 300, 0).outcome == Opened::Outcome::opened);
}

TEST_CASE("a machine outside the ring has as many sessions as many users") {
  StateLimits limits = small();
  limits.sessions.sessions_max = 10'000;
  Bench bench(limits);
  CHECK(bench.state.sessions_per_user(kGreedy) == 10);
  CHECK(bench.state.sessions_per_user(kFirstUidOfAgents + 7) == 10 * kUsersOfAgent);
}

TEST_CASE("nobody can use up the lockspaces") {
  Bench bench;
  Client a = bench.client(kOne, 1);
  for (int i = 0; i < 2000; ++i) {
    REQUIRE(acquire_in(bench, a, "space" + std::to_string(i), "x").status == Status::granted);
    a.acknowledged = a.next - 1;
  }
  CHECK(bench.reload());
}

TEST_CASE("whoever is in the group of a lockspace may use it, if the group may") {
  Bench bench;
  Client root = bench.client(kOne, 1, 0);
  const auto open = [&](std::uint64_t number, std::vector<std::uint32_t> groups) {
    const Open command{OpenNumber{number}, secret(1), instance(1), kGreedy, 50, 7, "p",
                       std::move(groups)};
    const Opened opened = only<Opened>(bench.apply(kOne, command)).at(0);
    return Client{kOne, opened.session, opened.generation};
  };
  Client member = open(2, {20, 0});
  Client stranger = open(3, {20});
  bench.apply(kOne,
              JoinLockspace{root.request(root.next++), JoinLockspace::Kind::create, 0660, "space"});
  REQUIRE(bench.reload());
  CHECK(acquire_in(bench, member, "space", "x").status == Status::granted);
  CHECK(acquire_in(bench, stranger, "space", "y").status == Status::not_permitted);
}

TEST_CASE("orphans of one lockspace are dropped, step by step, and the others stay") {
  StateLimits limits;
  limits.purge_step = 8;
  Bench bench(limits);
  Client a = bench.client(kOne, 1);
  std::vector<Reply> kept;
  for (int i = 0; i < 20; ++i) {
    acquire_in(bench, a, "gone", std::to_string(i), flag::persistent);
    kept.push_back(acquire_in(bench, a, "kept", std::to_string(i), flag::persistent));
  }
  bench.apply(kOne, Close{a.session, a.generation});
  while (bench.state.purge_pending()) bench.apply(kOne, Purge{});
  REQUIRE(bench.state.counts().locks == 40);

  Client b = bench.client(kOne, 2);
  const DropOrphans drop{b.request(b.next++), kOne.node, 0, "gone"};
  CHECK(Bench::reply(bench.apply(kOne, drop)).status == Status::done);
  CHECK(bench.state.purge_pending());
  REQUIRE(bench.reload(limits));
  while (bench.state.purge_pending()) bench.apply(kOne, Purge{});
  CHECK(bench.state.counts().locks == 20);
  for (const Reply& reply : kept) CHECK(bench.state.find_lock(a.session, reply.request));

  const DropOrphans rest{b.request(b.next++), kOne.node, 0, "kept"};
  bench.apply(kOne, rest);
  while (bench.state.purge_pending()) bench.apply(kOne, Purge{});
  CHECK(bench.state.find(a.session) == nullptr);
}

namespace {

// Two clients, of which each has what the other one waits for, with a search that looks at nothing.
struct LongDeadlock {
  static StateLimits limits() {
    StateLimits limits;
    limits.looks = 1;
    return limits;
  }

  LongDeadlock() : bench(limits()) {
    a = bench.client(kOne, 1);
    b = bench.client(kTwo, 1);
    want(a, "x");
    want(b, "y");
    want(a, "y");
    closing = want(b, "x");
  }

  Effects want(Client& c, const std::string& name) {
    const Request request = c.request(c.next++);
    return bench.apply(c.at, Acquire{request, "default", name, dlm::Mode::ex, 0, dlm::Owner{1}, 0});
  }

  Bench bench;
  Client a;
  Client b;
  Effects closing;
};

}  // namespace

TEST_CASE("a deadlock that takes long to find is told to the daemon, which ends it by command") {
  LongDeadlock pair;
  CHECK(Bench::reply(pair.closing).status == Status::queued);
  const auto unsearched = only<Unsearched>(pair.closing);
  REQUIRE(unsearched.size() == 1);
  CHECK(unsearched[0].at == kTwo);
  dlm::Deadlock found;
  std::size_t looks = 100;
  REQUIRE(pair.bench.state.locks().search(unsearched[0].wait, looks, found) ==
          dlm::Searched::deadlock);
  EndDeadlock end{found.victim.session, Generation{1}, found.victim.acquired_by, found.request, {}};
  for (const dlm::DeadlockStep& step : found.steps) end.ring.push_back({step.waits, step.blocker});

  CHECK(pair.bench.apply(kOne, end).empty());  // Not the daemon that serves it.
  const Effects ended = pair.bench.apply(kTwo, end);
  const auto settled = only<Settled>(ended);
  REQUIRE(settled.size() == 1);
  CHECK(settled[0].reply.status == Status::deadlock);
  REQUIRE(only<Deadlocked>(ended).size() == 1);
  CHECK(only<Deadlocked>(ended)[0].deadlock == found);
  CHECK(pair.bench.state.counts().waiting == 1);
  CHECK(pair.bench.apply(kTwo, end).empty());
}

TEST_CASE("who hears of a deadlock that is over already ends nobody") {
  LongDeadlock pair;
  const EndDeadlock end{pair.b.session,
                        Generation{1},
                        RequestId{2},
                        RequestId{2},
                        {{{pair.b.session, RequestId{2}}, {pair.a.session, RequestId{1}}},
                         {{pair.a.session, RequestId{2}}, {pair.b.session, RequestId{1}}}}};
  pair.bench.apply(kOne, Cancel{pair.a.request(pair.a.next++), RequestId{2}});
  CHECK(pair.bench.apply(kTwo, end).empty());
  CHECK(pair.bench.state.counts().waiting == 1);
}

}  // namespace lockd
