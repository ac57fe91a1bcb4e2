// What a simulated client does, step by step.
#include <algorithm>
#include <chrono>
#include <utility>

#include "tests/sim/client.h"

namespace sim {

namespace {

using std::chrono::milliseconds;
using namespace base::lock_flag;

constexpr std::size_t kAtATimeMax = 2;
constexpr std::size_t kAtATimeMaxOfMany = 4;
const char* const kResources[] = {"a", "b", "c"};
const char* const kSemaphore = "slots";
const char* const kLockspace = "team";
const char* const kInLockspace = "t";

// Written numbers grow, whoever writes.
dlm::ValueBlock block_of(std::uint64_t number) {
  dlm::ValueBlock value{};
  for (std::size_t i = 0; i < sizeof number; ++i) {
    value[i] = static_cast<std::byte>(number >> (8 * i) & 0xff);
  }
  return value;
}

bool writes(dlm::Mode mode) {
  return mode == dlm::Mode::ex || mode == dlm::Mode::pw;
}

}  // namespace

const char* Client::lockspace_of(const std::string& resource) {
  return resource == kInLockspace ? kLockspace : "default";
}

void Client::act(Duration now) {
  if (probe_every > Duration(0)) return probe(now);
  if (barriers_) {
    barriers_->act(now);
    next_act_ = now + random_.between(milliseconds(5), milliseconds(120));
    return;
  }
  std::vector<base::RequestId> ids;
  for (const auto& [id, request] : requests_) {
    if (request.role != Role::hoard || winding_down_) ids.push_back(id);
  }
  for (const base::RequestId id : ids) {
    const auto own = requests_.find(id);
    if (own == requests_.end()) continue;
    if (own->second.act_at > now && !winding_down_) continue;
    if (own->second.releasing) continue;
    if (own->second.granted && !own->second.conversion) {
      act_on_granted(now, id);
    } else {
      act_on_waiting(now, id);
    }
  }
  if (traffic_.lockspaces) visit_lockspace(now);
  const std::size_t most = traffic_.plain() ? kAtATimeMax : kAtATimeMaxOfMany;
  if (!winding_down_) fill_hoard(now);
  if (recovery_pace != 0) {
    list_failures(now);
  } else if (!winding_down_ && requests_.size() - hoarded() < most) {
    begin(now);
  }
  next_act_ = now + (traffic_.own ? random_.between(milliseconds(1), milliseconds(25))
                                  : random_.between(milliseconds(5), milliseconds(150)));
}

// Patience is at its end, or in a run that ends nobody asks for more than he has.
void Client::act_on_waiting(Duration now, base::RequestId id) {
  Request& own = requests_.at(id);
  const bool asks_again = own.role == Role::thread || own.role == Role::transaction;
  if (traffic_.time_outs && asks_again && !own.conversion) return time_out(now, id);
  if (own.patient && !(own.conversion && winding_down_)) return;
  if (own.role == Role::transaction) return;
  own.act_at = now + milliseconds(500);
  if (traffic_.force && random_.chance(1, 2) && own.parts == 1) {
    if (own.granted) return release(now, id);
    own.abandoned = true;
    (void)wire_.release(clock_now(now), id, force);
    return;
  }
  (void)wire_.cancel(clock_now(now), own.granted ? id : own.first);
}

void Client::act_on_granted(Duration now, base::RequestId id) {
  use(now, id, requests_.at(id));
  Request& own = requests_.at(id);
  if (traffic_.holds && !winding_down_ && random_.chance(1, traffic_.long_holds ? 2 : 12))
    ask_for_hold(now, id);
  if (keeps(now, own)) return;
  const bool ends = winding_down_ || random_.chance(1, 3);
  switch (own.role) {
    case Role::any_mode:
    case Role::ranged:
      if (ends) break;
      return convert(now, id, static_cast<dlm::Mode>(random_.below(6)));
    case Role::value:
      if (ends && random_.chance(2, 3)) break;
      if (own.mode == dlm::Mode::nl || own.mode == dlm::Mode::cr) {
        if (winding_down_) break;
        return convert(now, id, random_.chance(1, 2) ? dlm::Mode::ex : dlm::Mode::pr);
      }
      return convert(now, id, random_.chance(1, 4) ? dlm::Mode::cr : dlm::Mode::nl);
    case Role::cached:
      if (own.mode == dlm::Mode::nl && !winding_down_ && random_.chance(1, 2)) {
        return convert(now, id, random_.chance(1, 2) ? dlm::Mode::ex : dlm::Mode::pr);
      }
      if (own.blocked && random_.chance(1, 2)) return convert(now, id, dlm::Mode::nl);
      break;
    default:
      break;
  }
  release(now, id);
}

// The table refuses the hold unless the lock is exclusive.
void Client::ask_for_hold(Duration now, base::RequestId id) {
  const bool is_long = traffic_.long_holds && random_.chance(1, 4);
  const auto length = static_cast<std::uint32_t>(1 + random_.below(is_long ? 7000 : 600));
  const auto operation = wire_.keep(clock_now(now), {id, length});
  if (!operation) return;
  operates(*operation);
  counters.add("client.minimum_holds");
  // Good clocks drift by less than one percent.
  const Duration least =
      traffic_.good_clocks ? Duration(milliseconds(length)) * 99 / 100 : Duration(0);
  checker_.client_keeps(name_of(id), *operation, now + least);
}

// Whether it goes on as it is.
bool Client::keeps(Duration now, Request& request) {
  // A program asks for a long lease in order to work through an outage. Half of the programs on
  // shared storage work on too.
  const bool persists =
      wire_.granted_lease() > Duration(0) || (traffic_.retention && number_ % 2 == 0);
  const bool works_on = persists && wire_.in_jeopardy(clock_now(now));
  if (ignores_revocation_ || (works_on && !winding_down_)) return true;
  if (request.role == Role::transaction) return is_of_transaction(request);
  if (request.role == Role::cached && request.mode != dlm::Mode::nl) {
    return !request.blocked && !letting_go_ && !request.delays_repair;
  }
  if (winding_down_ || !random_.chance(1, traffic_.brief ? 16 : 2)) return false;
  request.act_at = now + random_.between(milliseconds(1), milliseconds(200));
  return true;
}

void Client::convert(Duration now, base::RequestId id, dlm::Mode mode) {
  Request& own = requests_.at(id);
  liblock::LockConversion conversion;
  conversion.mode = mode;
  conversion.flags = own.flags & (value_block | persistent | notify);
  if (own.role == Role::any_mode) conversion.flags |= draw_conversion_flags(own.mode, mode);
  if (own.role == Role::ranged) draw_range_conversion(conversion);
  if ((own.flags & value_block) != 0) {
    if (writes(own.mode) && random_.chance(1, 10)) conversion.flags |= invalidate_value;
    if (writes(own.mode)) conversion.value = block_of(own.number + 1 + random_.below(5));
  }
  conversion.patience = draw_patience();
  const auto operation = wire_.convert(clock_now(now), id, conversion);
  if (!operation) return;
  operates(*operation);
  own.conversion = *operation;
  own.patient = random_.chance(1, 2);
  own.act_at = now + random_.between(milliseconds(10), milliseconds(800));
  checker_.client_converts(
      now, name_of(id), {*operation, mode, conversion.flags, conversion.value, conversion.range});
}

dlm::LockFlags Client::draw_conversion_flags(dlm::Mode from, dlm::Mode to) {
  dlm::LockFlags flags = 0;
  if (random_.chance(1, 6)) {
    flags |= no_queue;
    if (random_.chance(1, 2)) flags |= no_queue_notify;
  } else if (random_.chance(1, traffic_.jumps ? 4 : 12)) {
    flags |= demote_on_deadlock;
  }
  if (random_.chance(1, 4) && base::legal_conversion(from, to, queue_convert)) {
    flags |= queue_convert;
  }
  return flags | draw_jumps();
}

// Flags with which one overtakes others, or stays in a deadlock of its own will.
dlm::LockFlags Client::draw_jumps() {
  dlm::LockFlags flags = 0;
  if (!traffic_.jumps) return flags;
  if (random_.chance(1, 4)) flags |= random_.chance(1, 2) ? no_order : head_of_queue;
  // Who is not known to the detection of deadlocks may keep a transaction from its end for ever.
  if (traffic_.transactions) return flags;
  if (random_.chance(1, 5)) flags |= random_.chance(1, 2) ? or_pr : or_cw;
  if (random_.chance(1, 6)) flags |= random_.chance(1, 2) ? no_deadlock_wait : no_deadlock_block;
  return flags;
}

void Client::release(Duration now, base::RequestId id) {
  Request& own = requests_.at(id);
  dlm::LockFlags flags = own.conversion ? force : 0;
  std::optional<dlm::ValueBlock> value;
  // From a mode that does not write, a value has no effect.
  if ((own.flags & value_block) != 0 && (writes(own.mode) || random_.chance(1, 3))) {
    if (random_.chance(1, 10)) {
      flags |= invalidate_value;
    } else if (random_.chance(2, 3)) {
      flags |= value_block;
      value = block_of(own.number + 1 + random_.below(5));
    }
  }
  // The program abandons its work, which may be half done.
  if (traffic_.abandons && !winding_down_ && random_.chance(1, 8))
    flags |= random_.chance(1, 3) && !traffic_.only_aborts ? lost : aborted;
  if (flags == 0 && wire_.give_back_lent(clock_now(now), id)) {
    checker_.client_releases(now, name_of(id), flags, value);
    checker_.client_released(now, name_of(id));
    return end(id);
  }
  // Lost by now: that is the next event.
  if (!wire_.release(clock_now(now), id, flags, value)) return;
  if ((flags & (lost | aborted)) != 0) abandoned_work_at = now;
  if ((flags & aborted) != 0) {
    for (auto& [other, request] : requests_) request.delays_repair |= request.granted;
  }
  own.conversion.reset();
  own.releasing = true;
  checker_.client_releases(now, name_of(id), flags, value);
}

void Client::begin(Duration now) {
  if (traffic_.writers && hoard == 0 && random_.chance(1, traffic_.own ? 16 : 4))
    return write_to_hoard(now);
  if (traffic_.ranges && random_.chance(1, traffic_.own ? 4 : 2)) return begin_ranged(now);
  Request request;
  if (traffic_.own && random_.chance(4, 5)) {
    request.resource = "of " + std::to_string(machine_);
    if (traffic_.alone && random_.chance(15, 16)) {
      request.resource += "." + std::to_string(own_name_);
      const auto is_it = [&](const auto& one) { return one.second.resource == request.resource; };
      if (std::ranges::any_of(requests_, is_it)) return;
    }
    // Now and then it is that of a client elsewhere.
    if (traffic_.alone && random_.chance(1, 24))
      request.resource = "of 0." + std::to_string(random_.below(2));
    request.mode = random_.chance(2, 3) ? dlm::Mode::ex : dlm::Mode::pr;
    return begin_one(now, request, random_.chance(1, 8));
  }
  if (traffic_.slots && random_.chance(1, 3)) {
    request.resource = kSemaphore;
    request.mode = dlm::Mode::ex;
    request.slots = static_cast<std::uint16_t>(random_.between(std::uint64_t{2}, std::uint64_t{3}));
    request.flags = random_.chance(1, 3) ? notify : 0;
    return begin_one(now, request, random_.chance(1, 5));
  }
  request.resource = kResources[random_.below(std::size(kResources))];
  std::vector<Role> roles = {Role::plain};
  if (traffic_.modes) roles.insert(roles.end(), 2, Role::any_mode);
  if (traffic_.values) roles.insert(roles.end(), 2, Role::value);
  if (traffic_.cached) roles.insert(roles.end(), 2, Role::cached);
  if (traffic_.transactions) roles.insert(roles.end(), 2, Role::transaction);
  if (traffic_.several) roles.push_back(Role::several);
  if (traffic_.time_outs) roles.insert(roles.end(), 4, Role::thread);
  request.role = roles[random_.below(roles.size())];
  if (request.role == Role::several)
    return begin_several(now, {std::begin(kResources), std::end(kResources)});
  if (request.role == Role::transaction) return begin_transaction(now);
  request.mode = random_.chance(2, 3) ? dlm::Mode::ex : dlm::Mode::pr;
  if (request.role == Role::any_mode) request.mode = static_cast<dlm::Mode>(random_.below(6));
  if (request.role == Role::thread) request.owner = ++last_owner_;
  if (request.role == Role::value && random_.chance(2, 3)) request.mode = dlm::Mode::nl;
  request.flags = draw_flags(request.role);
  if (traffic_.lockspaces && joined_ && random_.chance(1, 4)) request.resource = kInLockspace;
  if (!left_behind_.empty() && random_.chance(2, 3)) {
    const LeftBehind& left = left_behind_[random_.below(left_behind_.size())];
    request.resource = left.resource;
    request.mode = left.mode;
    request.role = Role::plain;
    request.flags = (request.flags & (value_block | notify | persistent)) | adopt_orphan;
    if (random_.chance(1, 4)) left_behind_.clear();
  } else if (traffic_.orphans && random_.chance(1, 5)) {
    request.flags = (request.flags & (value_block | notify | persistent)) | adopt_orphan;
  } else if (traffic_.jumps && request.mode == dlm::Mode::nl && random_.chance(1, 2)) {
    request.flags |= expedite;
  }
  const bool refuse = (request.flags & expedite) == 0 && random_.chance(1, 5);
  begin_one(now, request, refuse);
}

dlm::LockFlags Client::draw_flags(Role role) {
  dlm::LockFlags flags = 0;
  if (role == Role::value || (traffic_.values && random_.chance(1, 4))) flags |= value_block;
  if (role == Role::cached || (traffic_.cached && random_.chance(1, 4))) flags |= notify;
  if (traffic_.orphans && random_.chance(1, 3)) flags |= persistent;
  if (role != Role::several) flags |= draw_jumps();
  return flags;
}

std::uint32_t Client::draw_patience() {
  if (!traffic_.patience || random_.chance(1, 2)) return 0;
  return static_cast<std::uint32_t>(random_.between(std::uint64_t{5}, std::uint64_t{600}));
}

void Client::begin_one(Duration now, Request request, bool refuse) {
  if (refuse) request.flags |= random_.chance(1, 2) ? no_queue : no_queue | no_queue_notify;
  // Where some wait for others' locks with locks of their own, all who wait are known to the
  // detection of deadlocks: behind one who is not a ring would stay.
  if (request.owner == 0 && traffic_.transactions) request.owner = ++last_owner_;
  liblock::LockRequest asked{lockspace_of(request.resource),
                             request.resource,
                             request.mode,
                             request.flags,
                             base::Owner{request.owner},
                             request.role == Role::transaction ? 0 : draw_patience(),
                             request.slots,
                             request.range,
                             request.recovery};
  if (request.adopts) asked.adopts = {request.adopts->session, request.adopts->acquired_by};
  // A plain request is the last step of act(), so nothing after it uses the time before a pause.
  const auto lent = take_lent(now, asked, request.role == Role::plain);
  const auto id =
      lent ? liblock::ClientMachine::Asked(lent->request) : wire_.acquire(clock_now(now), asked);
  if (!id) return;
  request.first = *id;
  request.patient = random_.chance(1, 2);
  request.act_at = now + random_.between(milliseconds(10), milliseconds(800));
  requests_.emplace(*id, request);
  ask(now, *id);
  if (lent) granted(now, *lent);
}

// Advances `now` if the process pauses inside the call.
std::optional<liblock::Granted> Client::take_lent(Duration& now, const liblock::LockRequest& asked,
                                                  bool may_pause) {
  const Duration begun = now;
  auto lent = wire_.take_lent(clock_now(now), asked, [&] {
    if (may_pause) now = time_in_call();
    return clock_now(now);
  });
  if (lent) counters.add("client.lent_grants");
  if (lent && now != begun) take_events(now);  // Other locks may have expired during the pause.
  if (lent || now == begun) return lent;
  // The program never gets the lock that the call took, so the library has to release it.
  base::RequestId taken{};
  for (const liblock::protocol::LentPlace& place : *page) taken = std::max(taken, place.acquire());
  checker_.client_asks(now, name_of(taken),
                       {asked.resource, asked.mode, asked.flags, asked.owner, taken});
  checker_.client_failed(now, name_of(taken));
  return lent;
}

void Client::begin_several(Duration now, const std::vector<std::string>& resources) {
  liblock::AllRequest asked;
  for (const std::string& resource : resources) {
    if (asked.parts.size() < 2 || traffic_.large_requests || random_.chance(1, 2)) {
      asked.parts.push_back(
          {lockspace_of(resource), resource, random_.chance(1, 2) ? dlm::Mode::ex : dlm::Mode::pr});
    }
  }
  if (random_.chance(1, 2)) std::swap(asked.parts.front(), asked.parts.back());
  asked.flags = draw_flags(Role::several);
  ask_for_all(now, asked);
}

void Client::ask_for_all(Duration now, liblock::AllRequest asked) {
  if (random_.chance(1, 5)) asked.flags |= no_queue;
  asked.patience = draw_patience();
  // Nobody who holds what it waits for with one part waits behind another, and stays there.
  if (traffic_.transactions) asked.owner = base::Owner{++last_owner_};
  const auto first = wire_.acquire_all(clock_now(now), asked);
  if (!first) return;
  const bool patient = random_.chance(1, 2);
  const Duration act_at = now + random_.between(milliseconds(10), milliseconds(800));
  for (std::size_t i = 0; i < asked.parts.size(); ++i) {
    const base::RequestId id{base::value(*first) + i};
    Request request;
    request.resource = asked.parts[i].resource;
    request.role = Role::several;
    request.mode = asked.parts[i].mode;
    request.range = asked.parts[i].range;
    request.flags = asked.flags;
    request.owner = base::value(asked.owner);
    request.first = *first;
    request.parts = asked.parts.size();
    request.patient = patient;
    request.act_at = act_at;
    requests_.emplace(id, request);
    ask(now, id);
  }
}

// One after the other, in an order of its own: with others who do so, in a ring now and then.
void Client::begin_transaction(Duration now) {
  if (transaction_) return;
  transaction_.emplace();
  transaction_->owner = ++last_owner_;
  transaction_->todo.assign(std::begin(kResources), std::end(kResources));
  if (traffic_.slots) transaction_->todo.push_back(kSemaphore);
  for (std::size_t i = transaction_->todo.size(); i > 1; --i) {
    std::swap(transaction_->todo[i - 1], transaction_->todo[random_.below(i)]);
  }
  if (random_.chance(1, 2)) transaction_->todo.pop_back();
  go_on(now);
}

void Client::go_on(Duration now) {
  if (transaction_->todo.empty()) return end_transaction();
  for (const auto& [id, own] : requests_) {
    const bool shared = own.owner == transaction_->owner && own.mode == dlm::Mode::pr;
    if (!shared || !random_.chance(1, 3)) continue;
    convert(now, id, dlm::Mode::ex);
    if (own.conversion) return;
  }
  Request request;
  request.resource = transaction_->todo.back();
  request.role = Role::transaction;
  request.mode = random_.chance(2, 3) ? dlm::Mode::ex : dlm::Mode::pr;
  request.owner = transaction_->owner;
  if (request.resource == kSemaphore) {
    request.mode = dlm::Mode::ex;
    request.slots = 2;
  } else if (traffic_.ranges) {
    request.range = draw_range();
  }
  transaction_->todo.pop_back();
  const std::size_t before = requests_.size();
  begin_one(now, request, false);
  if (requests_.size() == before) end_transaction();
}

// What it has is released as its time comes.
void Client::end_transaction() {
  transaction_.reset();
}

bool Client::is_of_transaction(const Request& request) const {
  return request.role == Role::transaction && transaction_ && request.owner == transaction_->owner;
}

void Client::visit_lockspace(Duration now) {
  if (!operations_.empty() || !wire_.open()) return;
  if (!joined_ && !winding_down_ && random_.chance(1, 4)) {
    const auto kind = random_.chance(1, 6) ? liblock::protocol::JoinKind::open
                                           : liblock::protocol::JoinKind::create;
    const auto operation = wire_.join(clock_now(now), kLockspace, kind, 0666);
    if (!operation) return;
    operates(*operation);
    joined_ = true;
    return;
  }
  // By force it ends the sessions of others at its node that use the lockspace, if it is the last
  // to leave.
  const bool by_force = traffic_.force && random_.chance(1, 8);
  if (joined_ && (requests_.empty() || by_force) && random_.chance(1, 3)) {
    const auto operation = wire_.leave(clock_now(now), kLockspace, by_force);
    if (!operation) return;
    operates(*operation);
    joined_ = false;
  }
}

void Client::drop_orphans(Duration now, base::NodeId node) {
  if (const auto operation = wire_.drop_orphans(clock_now(now), {}, node, 0)) operates(*operation);
}

void Client::revoke(Duration now, const liblock::operations::Revoke& grant) {
  if (const auto operation = wire_.revoke(clock_now(now), grant)) operates(*operation);
}

void Client::note_use(const Request& request) {
  if ((request.flags & (or_pr | or_cw)) != 0) counters.add("client.alternate_mode_grants");
  if (forbidden && request.resource.starts_with(*forbidden)) trespassed = true;
  if ((request.flags & value_block) != 0) counters.add("client.value_grants");
  if ((request.flags & persistent) != 0) counters.add("client.persistent_grants");
  if (request.role == Role::transaction) counters.add("client.transaction_grants");
  if (request.role == Role::several) counters.add("client.multiple_grants");
  if (request.slots != 0) counters.add("client.semaphore_grants");
  if (request.adopts) counters.add("storage.adopted");
  if (request.recovery) counters.add("storage.recovery_grants");
  if (!request.range.whole())
    counters.add(request.parts > 1 ? "ranges.multiple_grants" : "ranges.grants");
}

// What the lock guards is used as long as the client may believe that it holds it, and sometimes
// later by a careless one: the resource then compares tokens. Who converts, waits with its use.
void Client::use(Duration now, base::RequestId id, const Request& request) {
  note_use(request);
  const bool believes = wire_.valid_for(clock_now(now), id) > Duration(0);
  if (!believes && !random_.chance(1, 4)) return;
  if (believes) checker_.client_uses(now, name_of(id));
  // A resource can not tell by tokens who of several may use it.
  if (request.resource == kSemaphore || (request.mode != dlm::Mode::pr && !writes(request.mode)))
    return;
  const bool write = writes(request.mode);
  const bool accepted = resources_.access(request.resource, write, request.token, request.range);
  checker_.access(now, request.resource, name_of(id), request.mode, request.token, accepted);
}

}  // namespace sim
