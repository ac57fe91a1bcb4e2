#include "tests/bench/worst_shapes.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "lockd/state/image_loader.h"
#include "lockd/state/image_writer.h"

namespace bench {
namespace {

namespace flag = base::lock_flag;
using Client = ShapedState::Client;
using dlm::Mode;
using lockd::Reply;
using std::to_string;

// The size of the chunks in which a daemon sends a snapshot.
constexpr std::size_t kImagePieceBytes = std::size_t{16} * 1024;

std::vector<Client> fill_name(ShapedState& s, std::size_t size, Mode mode, dlm::LockFlags flags) {
  return s.fill(size, [&](Client& c, std::size_t) { s.acquire({}, c, "x", mode, flags); });
}

void close_all(ShapedState& s, const std::vector<Client>& clients) {
  for (const Client& client : clients) s.close(client);
  s.purge();
}

void copy_image(ShapedState& s) {
  std::optional<lockd::State::Writer> writer;
  s.observe("begin image", [&] { writer.emplace(s.state()); });
  s.run_steps("begin image", writer->write_head(s.state()));
  lockd::State::Loader loader(s.state().limits());
  for (bool more = true; more;) {
    base::Buffer piece;
    base::ByteWriter out(piece);
    s.observe("write image", [&] { more = writer->write_some(out, kImagePieceBytes); });
    s.observe("load image", [&] { loader.add(piece); });
  }
  std::optional<lockd::State> loaded;
  s.run_steps("load image", loader.read_rest(loaded));
  CHECK(loaded && loaded->digest() == s.state().digest());
}

// The last page of `lockctl show`.
void show_end(ShapedState& s, std::size_t size) {
  const dlm::ResourceName name{base::bytes_of("default"), base::bytes_of("x")};
  s.observe("show", [&] { s.state().locks().visit_locks(name, size - 1, 64, [](const auto&) {}); });
}

// Many readers, of which one wants notifications, and a writer that waits.
void readers(ShapedState& s, std::size_t size) {
  const std::vector<Client> clients = fill_name(s, size, Mode::pr, 0);
  Client other = s.open(1);
  const Reply listener = s.acquire("acquire", other, "x", Mode::pr, flag::notify);
  const Reply reader = s.acquire("acquire", other, "x", Mode::pr);
  s.acquire("try", other, "x", Mode::ex, flag::no_queue | flag::no_queue_notify);
  const Reply writer = s.acquire("acquire", other, "x", Mode::ex, 0, 1);
  s.ask("cancel", other, lockd::Cancel{other.next(), writer.request});
  s.acquire("acquire", other, "x", Mode::ex);
  s.convert("convert", other, listener.request, Mode::cr, flag::notify);
  s.release("release", other, reader);
  show_end(s, size);
  copy_image(s);
  close_all(s, clients);
}

// All readers want notifications. CW is the mode of which PR holders hear most often.
void listeners(ShapedState& s, std::size_t size) {
  Client other = s.open(1);
  const Reply reader = s.acquire({}, other, "x", Mode::pr);
  fill_name(s, size, Mode::pr, flag::notify);
  s.acquire("try", other, "x", Mode::cw, flag::no_queue | flag::no_queue_notify);
  s.acquire("acquire", other, "x", Mode::cw);
  copy_image(s);
  s.purge();
  s.release("release", other, reader);
  s.acquire("acquire", other, "x", Mode::ex);
  s.purge();
  s.fail_node();
  s.purge();
}

// One release makes the whole queue grantable.
void queue(ShapedState& s, std::size_t size) {
  Client other = s.open(1);
  const Reply writer = s.acquire({}, other, "x", Mode::ex);
  fill_name(s, size, Mode::pr, 0);
  const Reply last = s.acquire("acquire", other, "x", Mode::pr);
  s.observe("find", [&] { CHECK(s.state().find_lock(other.session, last.request)); });
  show_end(s, size);
  s.release("release", other, writer);
  s.purge();
  CHECK(s.state().counts().waiting == 0);
}

// Each grant goes to an ended session, and so at once to the next in the queue. The last request
// may overtake the queue.
void dead_queue(ShapedState& s, std::size_t size) {
  Client other = s.open(1);
  const Reply writer = s.acquire({}, other, "x", Mode::ex);
  fill_name(s, size, Mode::ex, 0);
  s.fail_node();
  s.release("release", other, writer);
  s.purge();
  const Reply again = s.acquire({}, other, "x", Mode::ex);
  const std::vector<Client> clients = fill_name(s, size, Mode::ex, 0);
  s.acquire("acquire", other, "x", Mode::ex, flag::no_order);
  s.release("release", other, again);
  close_all(s, clients);
}

// All holders wait to convert, with every mixture of modes and flags.
void conversions(ShapedState& s, std::size_t size) {
  base::Random random(1);
  Client other = s.open(1);
  const Reply writer = s.acquire({}, other, "x", Mode::pw);
  std::vector<Client> clients = s.fill(size, [&](Client& c, std::size_t) {
    s.acquire({}, c, "x", random.chance(1, 2) ? Mode::nl : Mode::cr);
  });
  constexpr dlm::LockFlags kFlags = flag::no_order | flag::demote_on_deadlock |
                                    flag::no_deadlock_wait | flag::or_pr | flag::or_cw |
                                    flag::notify;
  for (Client& client : clients) {
    for (std::uint64_t lock = client.requests; lock > 0; --lock) {
      s.convert(lock == 1 ? "convert" : "", client, base::RequestId{lock},
                static_cast<Mode>(random.between(2, 5)),
                static_cast<dlm::LockFlags>(random.u64()) & kFlags);
    }
  }
  s.purge();
  s.release("release", other, writer);
  s.purge();
  close_all(s, clients);
}

// Tries wait for a right whose node fails, which refuses all of them.
void tries(ShapedState& s, std::size_t size) {
  Client other = s.open(3);
  s.release({}, other, s.acquire({}, other, "x", Mode::ex), flag::keep);
  fill_name(s, size, Mode::ex, flag::no_queue);
  s.depart(3);
  s.purge();
  CHECK(s.state().counts().waiting == 0);
}

// The holder that allows the fewest slots leaves, again and again.
void semaphore(ShapedState& s, std::size_t size) {
  const std::size_t holders = std::min(size, ShapedState::kLocksOfSession);
  close_all(s, s.fill(holders, [&](Client& c, std::size_t i) {
    const auto slots = static_cast<std::uint16_t>(std::min<std::size_t>(holders + i, 65'535));
    s.ask(i + 1 == holders ? "acquire" : "", c,
          lockd::Acquire{c.next(), "default", "x", Mode::ex, 0, {}, 0, slots});
  }));
}

// Full sessions whose locks have a name and a lockspace each, on a node that is a member of a
// lockspace and fails.
void full_sessions(ShapedState& s, std::size_t size) {
  std::vector<Client> clients = s.fill(size, [&](Client& c, std::size_t i) {
    s.ask({}, c, lockd::Acquire{c.next(), to_string(i), "x", Mode::ex, 0, {}, 0});
  });
  Client& first = clients.front();
  s.ask("join", first,
        lockd::JoinLockspace{first.next(), lockd::JoinLockspace::Kind::create, 0, "0"});
  copy_image(s);
  s.depart(2);
  s.apply("resume", ShapedState::daemon(1),
          lockd::Resume{first.session, lockd::Generation{2}, {}, {}});
  s.fail_node();
  s.purge();
}

// The names are asked for while the table is cold. It takes as many as one session may lock.
void cold(ShapedState& s, std::size_t size) {
  s.start_cold();
  s.fill(size, [&](Client& c, std::size_t i) { s.acquire({}, c, to_string(i), Mode::ex); });
  s.apply("cold end", ShapedState::daemon(1), lockd::ColdEnd{ShapedState::kRing});
  s.purge();
}

// Many small sessions leave orphans on one name.
void orphans(ShapedState& s, std::size_t size) {
  std::vector<Client> clients;
  for (std::size_t i = 0; i < size; ++i) {
    if (i % 4000 == 0) clients.push_back(s.open(2));
    s.acquire({}, clients.back(), "x", Mode::pr, flag::persistent);
  }
  close_all(s, clients);
  Client other = s.open(2);
  s.acquire("adopt", other, "x", Mode::cr, flag::adopt_orphan);
  CHECK(s.acquire("adopt", other, "x", Mode::pr, flag::adopt_orphan).status ==
        lockd::Status::granted);
  s.ask({}, other, lockd::Acquire{other.next(), "other", "x", Mode::ex, 0, {}, 0});
  for (const char* lockspace : {"other", "default"}) {
    s.ask("drop orphans", other, lockd::DropOrphans{other.next(), base::NodeId{2}, 0, lockspace});
    s.purge();
  }
}

// A node has as many rights as a daemon keeps. The holds under them are older than all other locks
// of their session, and than all other holders of one name.
void rights(ShapedState& s, std::size_t size) {
  Client keeper = s.open(2);
  const std::size_t rights = std::min<std::size_t>(size, 16'384);
  for (std::size_t i = 0; i < rights; ++i) {
    s.release({}, keeper, s.acquire({}, keeper, i == 0 ? "x" : to_string(i), Mode::pr), flag::keep);
  }
  const std::vector<Client> clients = fill_name(s, size, Mode::pr, 0);
  s.observe("counts", [&] { CHECK(s.state().counts().rights == rights); });
  const base::SessionId house = *s.state().houses().begin();
  std::uint64_t id = ShapedState::kLocksOfSession;
  const auto publish = [&](base::SessionId holder, std::size_t holds_of_right) {
    lockd::Publish command{house, {}};
    for (const dlm::LockView& right : s.state().locks_of(house, lockd::kRightsPublishedMax)) {
      std::vector<lockd::Publish::Hold> holds;
      while (holds.size() < holds_of_right) {
        holds.push_back({holder,
                         lockd::kFirstGeneration,
                         base::RequestId{++id},
                         base::Token{base::value(right.token) + holds_of_right - holds.size()},
                         Mode::pr,
                         {}});
      }
      command.rights.push_back({right.lock.acquired_by, holds});
    }
    s.apply("publish", keeper.at, command);
  };
  publish(clients.front().session, 4);
  publish(keeper.session, lockd::kHoldsMax);
  s.depart(2);
}

// Each owner holds a lock and waits for that of the next one. The last request closes the ring.
void chain(ShapedState& s, std::size_t size) {
  const std::size_t owners = size / 2;
  std::vector<Client> clients;
  for (std::size_t i = 0; i < owners; ++i) {
    if (i % (ShapedState::kLocksOfSession / 2) == 0) clients.push_back(s.open(2));
    s.acquire({}, clients.back(), to_string(i), Mode::ex, 0, i + 1);
  }
  for (std::size_t i = 0; i < owners; ++i) {
    s.acquire(i + 1 == owners ? "acquire" : "", clients[i / (ShapedState::kLocksOfSession / 2)],
              to_string((i + 1) % owners), Mode::ex, 0, i + 1);
  }
  close_all(s, clients);
}

// Each request for two locks waits behind the one before, so one release lets all of them go.
void chain_of_pairs(ShapedState& s, std::size_t size) {
  Client other = s.open(1);
  const Reply writer = s.acquire({}, other, "0", Mode::ex);
  s.fill(size, [&](Client& c, std::size_t i) {
    if (i % 2 != 0) return;
    lockd::AcquireAll all{c.next(2), 0, {}, 0, {}};
    all.parts = {{"default", to_string(i), Mode::pr}, {"default", to_string(i + 2), Mode::pr}};
    s.ask({}, c, all);
  });
  s.release("release", other, writer);
  s.purge();
  CHECK(s.state().counts().waiting == 0);
}

// One owner has a whole session of waits, and each search for a deadlock comes by them.
void busy_owner(ShapedState& s, std::size_t size) {
  Client other = s.open(1);
  Client owner = s.open(2);
  s.acquire({}, other, "x", Mode::ex, 0, 1);
  s.acquire({}, owner, "y", Mode::ex, 0, 1);
  for (std::size_t i = std::min(size, ShapedState::kLocksOfSession); i > 0; --i) {
    s.acquire({}, owner, "x", Mode::ex, flag::no_deadlock_wait, 1);
  }
  s.acquire("acquire", other, "y", Mode::ex, 0, 1);
  s.acquire("acquire", owner, "z", Mode::ex, 0, 1);
}

Reply lock_range(ShapedState& s, std::string_view operation, Client& c, Mode mode, dlm::Range range,
                 dlm::LockFlags flags = 0) {
  const Reply reply =
      s.ask(operation, c, lockd::Acquire{c.next(), "default", "x", mode, flags, {}, 0, 0, range});
  CHECK(reply.status == lockd::Status::granted || reply.status == lockd::Status::queued);
  return reply;
}

// The ranges are disjoint, and in an order that makes the processor's caches useless.
std::vector<Client> fill_ranges(ShapedState& s, std::size_t size, dlm::LockFlags flags) {
  return s.fill(size, [&](Client& c, std::size_t i) {
    const std::uint64_t start = static_cast<std::uint32_t>(i * 2'654'435'761U);
    lock_range(s, i + 1 == size ? "acquire" : "", c, Mode::ex, {start, start + 1}, flags);
  });
}

// Each range has a holder that is notified, and a waiter that takes it over.
void held_ranges(ShapedState& s, std::size_t size) {
  const std::vector<Client> holders = fill_ranges(s, size / 2, flag::notify);
  Client other = s.open(1);
  const Reply whole = s.acquire("acquire", other, "x", Mode::ex);
  s.purge();
  fill_ranges(s, size / 2, 0);
  s.ask("cancel", other, lockd::Cancel{other.next(), whole.request});
  copy_image(s);
  close_all(s, holders);
  CHECK(s.state().counts().waiting == 0);
}

// One release makes all ranges grantable.
void range_queue(ShapedState& s, std::size_t size) {
  Client other = s.open(1);
  const Reply writer = s.acquire({}, other, "x", Mode::ex);
  const std::vector<Client> clients = fill_ranges(s, size, flag::no_order | flag::notify);
  s.release("release", other, writer);
  s.purge();
  CHECK(s.state().counts().waiting == 0);
  close_all(s, clients);
}

// Ranges of all lengths and modes overlap, and the short ones have waited longest.
void mixed_ranges(ShapedState& s, std::size_t size) {
  base::Random random(1);
  Client other = s.open(1);
  const Reply writer = s.acquire({}, other, "x", Mode::ex);
  const std::vector<Client> clients = s.fill(size, [&](Client& c, std::size_t i) {
    const std::uint64_t start = random.below(std::uint64_t{1} << 40);
    const std::uint64_t length = random.between(1, std::uint64_t{1} << (10 + 30 * i / size));
    lock_range(s, {}, c, static_cast<Mode>(random.below(dlm::kModes)), {start, start + length},
               flag::notify);
  });
  s.release("release", other, writer);
  s.purge();
  close_all(s, clients);
}

// A name with many holders and waiters gets its first range, and loses it again.
void first_range(ShapedState& s, std::size_t size) {
  fill_name(s, size / 2, Mode::pr, 0);
  fill_name(s, size / 2, Mode::ex, 0);
  Client other = s.open(1);
  s.release("release", other, lock_range(s, "acquire", other, Mode::pr, {0, 1}, flag::no_order));
  const Reply waiter = lock_range(s, "acquire", other, Mode::ex, {0, 1});
  s.ask("cancel", other, lockd::Cancel{other.next(), waiter.request});
}

// A node fails in a retaining lockspace. Half of its locks are ranges of one name.
void retained_locks(ShapedState& s, std::size_t size) {
  using Step = lockd::Recover::Step;
  s.retain_until_repair();
  fill_ranges(s, size / 2, flag::notify);
  s.fill(size / 2, [&](Client& c, std::size_t i) { s.acquire({}, c, to_string(i), Mode::ex); });
  s.fail_node();
  s.purge();
  CHECK(s.state().locks().locks() == size / 2 * 2);
  copy_image(s);
  Client other = s.open(1);
  while (!s.state().failures().all().empty()) {
    const base::SessionId failure = s.state().failures().all().begin()->first;
    for (const Step step : {Step::holder_stopped, Step::finish}) {
      const Reply reply =
          s.ask("recover", other, lockd::Recover{other.next(), "default", failure, step});
      CHECK(reply.status == lockd::Status::done);
    }
  }
  s.purge();
  CHECK(s.state().locks().locks() == 0);
}

lockd::BarrierSettings barrier_of(std::uint32_t parties) {
  lockd::BarrierSettings settings;
  settings.parties = parties;
  settings.unit = barrier::Unit::session;
  settings.on_death = barrier::OnDeath::break_it;
  return settings;
}

void join(ShapedState& s, std::string_view operation, Client& c, lockd::JoinLockspace::Kind kind) {
  s.ask(operation, c, lockd::JoinLockspace{c.next(), kind, 0666, "default"});
}

// A tenth as many sessions as `size`, on five nodes, use one lockspace that has a barrier.
void sessions(ShapedState& s, std::size_t size) {
  using Kind = lockd::JoinLockspace::Kind;
  std::vector<Client> clients;
  for (std::uint32_t i = 0; i < size / 10; ++i) {
    const bool last = i + 1 == size / 10;
    Client& c = clients.emplace_back(s.open(1 + i % 5, i / 1000, last ? "open" : ""));
    join(s, last ? "join" : "", c, i < 5 ? Kind::create : Kind::open);
    if (i == 0)
      s.ask({}, c, lockd::BarrierCreate{c.next(), barrier::Name{"default", "b"}, barrier_of(0)});
    s.acquire({}, c, to_string(i), Mode::ex);
  }
  s.close(clients.back());
  Client& first = clients.front();
  s.ask("drop orphans", first, lockd::DropOrphans{first.next(), base::NodeId{1}, 0, {}});
  copy_image(s);
  s.fail_node();
  s.purge();
  s.ask("leave", first, lockd::LeaveLockspace{first.next(), true, "default"});
  s.purge();
}

// As many sessions as a barrier allows meet at it. Then one user's sessions wait at as many
// barriers as they can, and a member that all of these barriers wait for dies.
void barriers(ShapedState& s, std::size_t size) {
  const auto parties = static_cast<std::uint32_t>(std::min<std::size_t>(size / 10, 4096));
  std::vector<Client> clients;
  for (std::uint32_t i = 0; i < parties; ++i) {
    Client& c = clients.emplace_back(s.open(1, i / 256));
    s.ask("arrive", c,
          lockd::BarrierArrive{c.next(), barrier::Name{"default", "all"}, barrier_of(parties), ""});
  }
  clients.resize(std::min<std::size_t>(clients.size(), 256));
  for (Client& c : clients) join(s, {}, c, lockd::JoinLockspace::Kind::create);
  std::size_t names = 0;
  for (Client& c : std::span(clients).subspan(1)) {
    for (int i = 0; i < 63; ++i) {
      s.ask("arrive", c,
            lockd::BarrierArrive{c.next(), barrier::Name{"default", to_string(++names)},
                                 barrier_of(0), ""});
    }
  }
  Client newcomer = s.open(2);
  join(s, "join", newcomer, lockd::JoinLockspace::Kind::create);
  copy_image(s);
  s.close(clients[0]);
  s.close(clients[1]);
}

constexpr std::array kShapes = {
    Shape{"readers", readers},
    Shape{"listeners", listeners},
    Shape{"queue", queue},
    Shape{"dead_queue", dead_queue},
    Shape{"conversions", conversions},
    Shape{"tries", tries},
    Shape{"semaphore", semaphore},
    Shape{"full_sessions", full_sessions},
    Shape{"cold", cold},
    Shape{"orphans", orphans},
    Shape{"rights", rights},
    Shape{"chain", chain},
    Shape{"chain_of_pairs", chain_of_pairs},
    Shape{"busy_owner", busy_owner},
    Shape{"held_ranges", held_ranges},
    Shape{"range_queue", range_queue},
    Shape{"mixed_ranges", mixed_ranges},
    Shape{"first_range", first_range},
    Shape{"retained_locks", retained_locks},
    Shape{"sessions", sessions, false},
    Shape{"barriers", barriers, false},
};

}  // namespace

std::span<const Shape> worst_shapes() {
  return kShapes;
}

}  // namespace bench
