#include "lockd/state/session_table.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"
#include "base/session_text.h"
#include "dlm/slots.h"
#include "liblock/protocol/messages.h"
#include "lockd/state/lease_terms.h"

namespace lockd {
namespace {

static_assert(SessionLimits{}.unacknowledged_max == liblock::protocol::kRequestWindow);

// The other standings are stored by their index.
constexpr std::uint8_t kAbsentOrphan = 8;
static_assert(kAbsentOrphan >= std::variant_size_v<Standing>);

constexpr auto kByRequest = [](const Reply& reply, RequestId request) {
  return reply.request < request;
};

class Digest {
 public:
  explicit Digest(std::uint64_t kind) : value_(kind) {}

  Digest& word(std::uint64_t v) {
    value_ = dlm::mix(value_, v);
    return *this;
  }
  Digest& bytes(base::Bytes v) {
    value_ = dlm::hash_bytes(value_, v);
    return *this;
  }
  Digest& processor(const Processor& v) {
    return word(base::value(v.node)).word(base::value(v.incarnation));
  }
  Digest& ring(const RingId& v) {
    return word(v.sequence).word(base::value(v.representative)).word(v.nonce);
  }
  std::uint64_t value() const { return value_; }

 private:
  std::uint64_t value_;
};

std::uint8_t code_of_standing(const Session& session) {
  return session.absent() ? kAbsentOrphan : static_cast<std::uint8_t>(session.standing.index());
}

// Of what changes with the session's life, not with each request.
std::uint64_t digest_of_life(const Session& session) {
  Digest digest(1);
  digest.word(base::value(session.id)).bytes(session.secret.bits).bytes(session.instance.bits);
  digest.processor(session.at).word(base::value(session.generation));
  digest.word(code_of_standing(session));
  if (const RingId* ring = session.ring_of_orphan()) digest.ring(*ring);
  if (const auto* dead = std::get_if<Dead>(&session.standing)) {
    digest.word(static_cast<std::uint64_t>(dead->how));
  }
  if (session.failed()) digest.word(session.mark() ? 1 : 0);
  digest.processor(session.opened_by).word(base::value(session.number));
  digest.word(session.uid)
      .word(session.gid)
      .word(session.pid)
      .bytes(base::bytes_of(session.program));
  for (const std::uint32_t group : session.groups) digest.word(group);
  const LeaseState& lease_state = session.lease_state;
  if (lease_state.length != base::Duration::zero())
    digest.word(static_cast<std::uint64_t>(lease_state.length.count()))
        .word(lease_state.chosen ? 1 : 0);
  if (lease_state.revoked)
    digest.word(base::value(lease_state.revoked->node)).word(lease_state.revoked->uid);
  if (session.host != Host{})
    digest.word(session.host.machine).word(session.host.boot).word(session.host.is_remote ? 1 : 0);
  return digest.value();
}

// A session without its replies, which are digested one by one.
std::uint64_t digest_of(const Session& session) {
  return dlm::mix(session.digest, base::value(session.acknowledged));
}

std::uint64_t digest_of(const Processor& daemon, OpenNumber highest) {
  return Digest(3).processor(daemon).word(base::value(highest)).value();
}

void put_session(base::ByteWriter& out, const Session& session) {
  out.u64(base::value(session.id));
  out.bytes(session.secret.bits);
  out.bytes(session.instance.bits);
  out.processor(session.at);
  out.u64(base::value(session.generation));
  out.u8(code_of_standing(session));
  if (const RingId* ring = session.ring_of_orphan()) out.ring(*ring);
  if (const auto* dead = std::get_if<Dead>(&session.standing)) {
    out.u8(static_cast<std::uint8_t>(dead->how));
  }
  if (session.failed()) out.u8(session.mark() ? 1 : 0);
  out.processor(session.opened_by);
  out.u64(base::value(session.number));
  out.u32(session.uid);
  out.u32(session.gid);
  out.u32(session.pid);
  out.bytes16(base::bytes_of(session.program));
  out.u16(static_cast<std::uint16_t>(session.groups.size()));
  for (const std::uint32_t group : session.groups) out.u32(group);
  out.u64(base::value(session.acknowledged));
  out.u16(static_cast<std::uint16_t>(session.replies.size()));
  for (const Reply& reply : session.replies) write_reply(out, reply);
}

Standing standing_of(base::ByteReader& in) {
  switch (in.u8()) {
    case 0:
      return Attached{};
    case 1:
      return Orphaned{in.ring()};
    case 2:
      return Dead{static_cast<dlm::Ending>(in.count8(2))};
    case 3:
      return Bequeathed{};
    case 4:
      return BequeathedOrphan{in.ring()};
    case 5:
      return AwaitsNode{in.ring()};
    case 6:
      return Unattached{};
    case 7:
      return Failed{in.count8(1) == 1};
    case kAbsentOrphan:
      return Orphaned{in.ring(), true};
    default:
      in.fail();
      return Dead{};
  }
}

Session read_session(base::ByteReader& in, const SessionLimits& limits) {
  Session session;
  session.id = SessionId{in.u64()};
  session.secret = secret_of(in);
  session.instance = instance_of(in);
  session.at = in.processor();
  session.generation = Generation{in.u64()};
  session.standing = standing_of(in);
  session.opened_by = in.processor();
  session.number = OpenNumber{in.u64()};
  session.uid = in.u32();
  session.gid = in.u32();
  session.pid = in.u32();
  session.program = base::text_of(in.bytes(in.count16(kSessionTextBytesMax)));
  session.groups.resize(in.count16(kGroupsMax));
  for (std::uint32_t& group : session.groups) group = in.u32();
  session.acknowledged = RequestId{in.u64()};
  std::uint32_t replies = in.count16(static_cast<std::uint32_t>(limits.unacknowledged_max));
  std::uint64_t last = base::value(session.acknowledged);
  for (std::uint32_t i = 0; i < replies && !in.failed(); ++i) {
    Reply reply = read_reply(in);
    std::uint64_t request = base::value(reply.request);
    if (request <= last ||
        request - base::value(session.acknowledged) > limits.unacknowledged_max) {
      in.fail();
    }
    last = request;
    session.replies.push_back(reply);
  }
  if (session.ended() && replies > 0) in.fail();
  return session;
}

template <typename Key>
const std::set<SessionId>& sessions_at(const std::map<Key, std::set<SessionId>>& index,
                                       const Key& key) {
  static const std::set<SessionId> kNone;
  const auto found = index.find(key);
  return found == index.end() ? kNone : found->second;
}

// Assigns a field of the session and updates the digests. It leaves the indexes to the caller.
template <typename Field>
void assign_field(Session& session, Field& field, const Field& value, std::uint64_t& table_digest) {
  table_digest -= digest_of(session);
  field = value;
  session.digest = digest_of_life(session);
  table_digest += digest_of(session);
}

}  // namespace

std::uint64_t reply_digest(SessionId session, const Reply& reply) {
  return Digest(2)
      .word(base::value(session))
      .word(base::value(reply.request))
      .word(static_cast<std::uint64_t>(reply.status))
      .word(static_cast<std::uint64_t>(reply.mode))
      .word(base::value(reply.token))
      .word(reply.notes)
      .bytes(reply.value ? base::Bytes(*reply.value) : base::Bytes())
      .value();
}

void write_reply(base::ByteWriter& out, const Reply& reply) {
  out.u64(base::value(reply.request));
  out.u8(static_cast<std::uint8_t>(reply.status));
  out.u8(static_cast<std::uint8_t>(reply.mode));
  out.u64(base::value(reply.token));
  out.u8(reply.notes);
  out.u8(reply.value ? 1 : 0);
  if (reply.value) out.bytes(*reply.value);
}

Reply read_reply(base::ByteReader& in) {
  Reply reply;
  reply.request = RequestId{in.u64()};
  reply.status =
      Status{static_cast<std::uint8_t>(in.count8(static_cast<std::uint32_t>(kLastStatus)))};
  std::optional<dlm::Mode> mode = dlm::mode_of(in.u8());
  if (!mode) in.fail();
  reply.mode = mode.value_or(dlm::Mode::nl);
  reply.token = Token{in.u64()};
  reply.notes = in.u8();
  if (in.count8(1) == 1) {
    const base::Bytes bytes = in.bytes(dlm::ValueBlock().size());
    reply.value.emplace();
    std::copy(bytes.begin(), bytes.end(), reply.value->begin());
  }
  return reply;
}

const RingId* Session::ring_of_orphan() const {
  if (const auto* orphan = std::get_if<Orphaned>(&standing)) return &orphan->ring;
  if (const auto* awaits = std::get_if<AwaitsNode>(&standing)) return &awaits->ring;
  const auto* bequeathed = std::get_if<BequeathedOrphan>(&standing);
  return bequeathed ? &bequeathed->ring : nullptr;
}

std::optional<Mark> Session::mark() const {
  if (unattached() || standing == Standing(Failed{true})) return Mark{id, generation, {}};
  const RingId* ring = ring_of_orphan();
  if (!ring) return std::nullopt;
  return Mark{id, generation, *ring};
}

bool Session::is_of_client() const {
  switch (kind()) {
    case SessionKind::program:
    case SessionKind::http:
      return true;
    case SessionKind::cache:
    case SessionKind::failure:
      break;
  }
  return false;
}

std::string_view Session::agent() const {
  return base::parse_session_text(uid, program).agent;
}

bool Session::is_in(std::uint32_t group) const {
  return group == gid || std::find(groups.begin(), groups.end(), group) != groups.end();
}

const Reply* Session::reply(RequestId request) const {
  auto found = std::lower_bound(replies.begin(), replies.end(), request, kByRequest);
  return found != replies.end() && found->request == request ? &*found : nullptr;
}

const Session* SessionTable::find(SessionId id) const {
  auto at = sessions_.find(id);
  return at == sessions_.end() ? nullptr : &at->second;
}

const Session* SessionTable::living(SessionId id, Generation generation) const {
  const Session* session = find(id);
  return session && !session->ended() && session->generation == generation ? session : nullptr;
}

const Session* SessionTable::find_opened(const Processor& by, OpenNumber number) const {
  const auto end = opened_.upper_bound({by, number, SessionId{~std::uint64_t{0}}});
  if (end == opened_.begin()) return nullptr;
  const auto& [last_by, last_number, id] = *std::prev(end);
  return last_by == by && last_number == number ? find(id) : nullptr;
}

std::vector<SessionId> SessionTable::served_by(const Processor& at) const {
  const std::set<SessionId>& ids = sessions_at(by_daemon_, at);
  return {ids.begin(), ids.end()};
}

std::vector<SessionId> SessionTable::served_at(base::NodeId node) const {
  std::vector<SessionId> found;
  for (auto daemon = by_daemon_.lower_bound({node, base::Incarnation{0}});
       daemon != by_daemon_.end() && daemon->first.node == node; ++daemon) {
    found.insert(found.end(), daemon->second.begin(), daemon->second.end());
  }
  return found;
}

OpenNumber SessionTable::highest_open(const Processor& by) const {
  auto at = daemons_.find(by.node);
  if (at == daemons_.end() || at->second.incarnation != by.incarnation) return OpenNumber{0};
  return at->second.highest;
}

std::optional<SessionId> SessionTable::house_of(const Processor& daemon) const {
  for (const SessionId id : houses_) {
    const Session& house = sessions_.at(id);
    if (house.attached() && house.at == daemon) return id;
  }
  return std::nullopt;
}

const std::set<SessionId>& SessionTable::of_user(base::NodeId node, std::uint32_t uid) const {
  return sessions_at(per_user_, {node, uid});
}

const std::set<SessionId>& SessionTable::failures_of_user(base::NodeId node,
                                                          std::uint32_t uid) const {
  return sessions_at(failures_per_user_, {node, uid});
}

bool SessionTable::has_orphans_of(const Processor& at, const std::optional<RingId>& except) const {
  const auto rings = orphans_by_ring_.find(at);
  return rings != orphans_by_ring_.end() &&
         std::ranges::any_of(rings->second, [&](const auto& one) { return one.first != except; });
}

const std::set<SessionId>& SessionTable::left_with_chosen_lease(const Processor& at) const {
  return sessions_at(left_with_chosen_lease_, at);
}

base::Duration SessionTable::longest_lease() const {
  return counts_by_lease_.empty() ? base::Duration::zero() : counts_by_lease_.rbegin()->first;
}

bool SessionTable::count_open(const Processor& by, OpenNumber number) {
  auto at = daemons_.find(by.node);
  if (at == daemons_.end()) {
    if (daemons_.size() >= limits_.daemons_max) return false;
    at = daemons_.emplace(by.node, Daemon{}).first;
  } else {
    digest_ -= digest_of({by.node, at->second.incarnation}, at->second.highest);
  }
  at->second = {by.incarnation, number};
  digest_ += digest_of(by, number);
  return true;
}

void SessionTable::add(Session session) {
  SessionId id = session.id;
  auto [at, added] = sessions_.emplace(id, std::move(session));
  CHECK(added);
  enter(at->second);
  opened_.emplace(at->second.opened_by, at->second.number, id);
  for (const Reply& reply : at->second.replies) digest_ += reply_digest(id, reply);
}

void SessionTable::attach(SessionId id, const Processor& at, Generation generation) {
  edit(id, [&](Session& session) {
    session.at = at;
    session.generation = generation;
    session.standing = Attached{};
  });
}

void SessionTable::raise_generation(SessionId id) {
  edit(id, [](Session& session) {
    session.generation = Generation{base::value(session.generation) + 1};
  });
}

void SessionTable::end_wait_of_failure(SessionId id) {
  edit(id, [](Session& session) {
    session.standing = Failed{};
    session.lease_state = {};
  });
}

void SessionTable::restart_wait_of_failure(SessionId id, base::Duration lease) {
  edit(id, [&](Session& session) {
    session.standing = Failed{true};
    session.generation = Generation{base::value(session.generation) + 1};
    session.lease_state.length = std::max(session.lease_state.length, lease);
  });
}

void SessionTable::orphan(SessionId id, const RingId& ring, bool absent) {
  edit(id, [&](Session& session) { session.standing = Orphaned{ring, absent}; });
}

void SessionTable::evict(SessionId id, const RingId& ring) {
  edit(id, [&](Session& session) {
    session.standing = BequeathedOrphan{session.orphaned() ? *session.ring_of_orphan() : ring};
    forget_replies(session);
  });
}

void SessionTable::kill(SessionId id, dlm::Ending how) {
  edit(id, [&](Session& session) {
    session.standing = Dead{how};
    forget_replies(session);
  });
}

void SessionTable::forget_replies(Session& session) {
  for (const Reply& reply : session.replies) digest_ -= reply_digest(session.id, reply);
  session.replies.clear();
}

void SessionTable::kill_again(SessionId id, dlm::Ending how) {
  Session& session = sessions_.at(id);
  withdraw(session);
  session.standing = Dead{how};
  enter(session);
}

void SessionTable::bequeath(SessionId id) {
  Session& session = sessions_.at(id);
  CHECK(session.dead());
  withdraw(session);
  session.standing = Bequeathed{};
  enter(session);
}

void SessionTable::move_closed(SessionId id, const Processor& at, const Standing& standing) {
  Session& session = sessions_.at(id);
  CHECK(session.leaves_orphans());
  withdraw(session);
  session.at = at;
  session.standing = standing;
  enter(session);
}

void SessionTable::set_lease_state(SessionId id, const LeaseState& lease_state) {
  Session& session = sessions_.at(id);
  withdraw(session);
  session.lease_state = lease_state;
  enter(session);
}

void SessionTable::set_host(SessionId id, const Host& host) {
  Session& session = sessions_.at(id);
  if (session.host == host) return;
  // No index depends on the host.
  assign_field(session, session.host, host, digest_);
}

void SessionTable::set_program(SessionId id, const std::string& program) {
  Session& session = sessions_.at(id);
  assign_field(session, session.program, program, digest_);
}

void SessionTable::remove(SessionId id) {
  auto at = sessions_.find(id);
  CHECK(at != sessions_.end() && at->second.dead());
  withdraw(at->second);
  opened_.erase({at->second.opened_by, at->second.number, id});
  sessions_.erase(at);
}

void SessionTable::acknowledge(SessionId id, RequestId up_to) {
  auto found = sessions_.find(id);
  CHECK(found != sessions_.end() && !found->second.dead());
  Session& session = found->second;
  if (up_to <= session.acknowledged) return;
  digest_ -= digest_of(session);
  session.acknowledged = up_to;
  digest_ += digest_of(session);
  auto last = session.replies.begin();
  for (; last != session.replies.end() && last->request <= up_to; ++last) {
    digest_ -= reply_digest(id, *last);
  }
  session.replies.erase(session.replies.begin(), last);
}

void SessionTable::remember(SessionId id, const Reply& reply) {
  auto found = sessions_.find(id);
  CHECK(found != sessions_.end() && !found->second.dead());
  std::vector<Reply>& replies = found->second.replies;
  auto at = std::lower_bound(replies.begin(), replies.end(), reply.request, kByRequest);
  if (at != replies.end() && at->request == reply.request) {
    digest_ -= reply_digest(id, *at);
    *at = reply;
  } else {
    replies.insert(at, reply);
  }
  digest_ += reply_digest(id, reply);
}

base::Steps SessionTable::write_image(base::ByteWriter& out) const {
  out.u32(static_cast<std::uint32_t>(daemons_.size()));
  for (const auto& [node, daemon] : daemons_) {
    out.processor({node, daemon.incarnation});
    out.u64(base::value(daemon.highest));
  }
  out.u32(static_cast<std::uint32_t>(sessions_.size()));
  for (const auto& [id, session] : sessions_) {
    put_session(out, session);
    co_yield 1 + session.replies.size();
  }
}

base::Steps SessionTable::read_image(base::ByteReader& in) {
  std::uint32_t daemons = in.count32(static_cast<std::uint32_t>(limits_.daemons_max));
  for (std::uint32_t i = 0; i < daemons && !in.failed(); ++i) {
    Processor daemon = in.processor();
    if (!daemons_.empty() && daemons_.rbegin()->first >= daemon.node) in.fail();
    count_open(daemon, OpenNumber{in.u64()});
  }
  std::uint32_t sessions = in.u32();  // Only the size of the table limits the failures.
  for (std::uint32_t i = 0; i < sessions && !in.failed(); ++i) {
    Session session = read_session(in, limits_);
    const std::size_t replies = session.replies.size();
    SessionId last = sessions_.empty() ? SessionId{0} : sessions_.rbegin()->first;
    if (in.failed() || session.id <= last) {
      in.fail();
    } else {
      add(std::move(session));
    }
    co_yield 1 + replies;
  }
  if (of_clients() > limits_.sessions_max || houses_.size() > kHousesMax) in.fail();
}

base::Steps SessionTable::write_lease_states(base::ByteWriter& out) const {
  for (const auto& [id, session] : sessions_) {
    const LeaseState& lease_state = session.lease_state;
    write_lease(out, lease_state.length);
    out.u8(lease_state.chosen ? 1 : 0);
    out.u8(lease_state.revoked ? 1 : 0);
    if (lease_state.revoked) {
      out.node(lease_state.revoked->node);
      out.u32(lease_state.revoked->uid);
    }
    co_yield 1;
  }
}

base::Steps SessionTable::read_lease_states(base::ByteReader& in) {
  for (auto& [id, session] : sessions_) {
    co_yield 1;
    LeaseState lease_state{read_lease(in), in.count8(1) == 1};
    if (in.count8(1) == 1) lease_state.revoked = Revocation{in.node(), in.u32()};
    if (in.failed()) co_return;
    if (lease_state.chosen || lease_state.revoked) {
      set_lease_state(id, lease_state);
      continue;
    }
    // Only the length changes, so the session keeps its place in the other indexes.
    const auto count = counts_by_lease_.find(session.lease_state.length);
    if (--count->second == 0) counts_by_lease_.erase(count);
    ++counts_by_lease_[lease_state.length];
    assign_field(session, session.lease_state, lease_state, digest_);
  }
}

base::Steps SessionTable::write_hosts(base::ByteWriter& out) const {
  for (const auto& [id, session] : sessions_) {
    out.u64(session.host.machine);
    out.u64(session.host.boot);
    out.u8(session.host.is_remote ? 1 : 0);
    co_yield 1;
  }
}

base::Steps SessionTable::read_hosts(base::ByteReader& in) {
  for (const auto& [id, session] : sessions_) {
    set_host(id, {in.u64(), in.u64(), in.count8(1) == 1});
    co_yield 1;
  }
}

template <typename Change>
void SessionTable::edit(SessionId id, Change change) {
  auto at = sessions_.find(id);
  CHECK(at != sessions_.end() && !at->second.dead());
  withdraw(at->second);
  change(at->second);
  enter(at->second);
}

void SessionTable::enter(Session& session) {
  session.digest = digest_of_life(session);
  digest_ += digest_of(session);
  switch (session.kind()) {
    case SessionKind::program:
    case SessionKind::http:
      per_user_[{session.at.node, session.uid}].insert(session.id);
      break;
    case SessionKind::cache:
      houses_.insert(session.id);
      break;
    case SessionKind::failure:
      failures_per_user_[{session.at.node, session.uid}].insert(session.id);
      ++failures_;
      break;
  }
  if (session.orphaned()) orphans_.insert(session.id);
  if (session.absent()) absent_.insert(session.id);
  if (session.dead()) {
    dead_.insert(session.id);
    dead_per_user_[{session.at.node, session.uid}].insert(session.id);
  }
  if (session.bequeathed()) bequeathed_.insert(session.id);
  if (session.awaits_node()) awaiting_node_.insert(session.id);
  if (session.has_daemon()) by_daemon_[session.at].insert(session.id);
  ++counts_by_lease_[session.lease_state.length];
  if (!session.has_lost_client()) return;
  if (session.lease_state.chosen) {
    left_with_chosen_lease_[session.at].insert(session.id);
  } else if (session.orphaned()) {
    ++orphans_by_ring_[session.at][*session.ring_of_orphan()];
  }
}

void SessionTable::withdraw(const Session& session) {
  digest_ -= digest_of(session);
  const auto erase_from = [&](ByUser& index) {
    auto user = index.find({session.at.node, session.uid});
    user->second.erase(session.id);
    if (user->second.empty()) index.erase(user);
  };
  switch (session.kind()) {
    case SessionKind::program:
    case SessionKind::http:
      erase_from(per_user_);
      break;
    case SessionKind::cache:
      houses_.erase(session.id);
      break;
    case SessionKind::failure:
      erase_from(failures_per_user_);
      --failures_;
      break;
  }
  if (session.has_daemon()) {
    const auto daemon = by_daemon_.find(session.at);
    daemon->second.erase(session.id);
    if (daemon->second.empty()) by_daemon_.erase(daemon);
  }
  awaiting_node_.erase(session.id);
  bequeathed_.erase(session.id);
  absent_.erase(session.id);
  if (session.dead()) erase_from(dead_per_user_);
  const auto lease = counts_by_lease_.find(session.lease_state.length);
  if (--lease->second == 0) counts_by_lease_.erase(lease);
  const bool left = orphans_.erase(session.id) + dead_.erase(session.id) > 0;
  if (!left) return;
  if (session.lease_state.chosen) {
    const auto chosen = left_with_chosen_lease_.find(session.at);
    chosen->second.erase(session.id);
    if (chosen->second.empty()) left_with_chosen_lease_.erase(chosen);
    return;
  }
  if (!session.orphaned()) return;
  const auto at = orphans_by_ring_.find(session.at);
  const auto count = at->second.find(*session.ring_of_orphan());
  if (--count->second == 0) at->second.erase(count);
  if (at->second.empty()) orphans_by_ring_.erase(at);
}

}  // namespace lockd
