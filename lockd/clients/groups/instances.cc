#include "lockd/clients/groups/instances.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/cpg_name.h"
#include "base/mutant.h"
#include "lockd/clients/connections/fair_share.h"
#include "lockd/state/shares.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

static_assert(protocol::kEvsGroupsMax == evs::kGroupsMax);
static_assert(protocol::kEvsPayloadBytesMax == evs::kGroupPayloadBytesMax);
static_assert(protocol::kMembersMax >= evs::kMembersMax);
static_assert(protocol::kProcessNameBytesMax == evs::kProcessNameBytesMax);
static_assert(protocol::kGroupTitleBytesMax == evs::kGroupTitleBytesMax);
static_assert(protocol::kViewProcessesMax == evs::kViewMembersMax);
static_assert(protocol::kViewProcessesMax == evs::kRecipientsMax);

// Credit is told in portions of the window, and when nothing waits any more.
constexpr std::uint64_t kCreditPortion = protocol::kEvsWindow / 8;

evs::ReceiverId receiver(ConnectionId connection) {
  return evs::ReceiverId{static_cast<std::uint64_t>(connection)};
}

std::vector<ConnectionId> connections(const std::vector<evs::ReceiverId>& receivers) {
  std::vector<ConnectionId> all;
  for (const evs::ReceiverId one : receivers) all.push_back(ConnectionId{base::value(one)});
  return all;
}

std::vector<protocol::EvsProcess> told_of(const std::vector<evs::GroupProcess>& processes) {
  std::vector<protocol::EvsProcess> told;
  for (const evs::GroupProcess& one : processes)
    told.push_back({one.node, one.pid, one.name, one.number});
  return told;
}

protocol::GroupPeer group_peer_of(const evs::GroupProcess& process) {
  return {{process.node, process.number}, process.pid, process.name, process.role, process.side};
}

bool decode_either(bool of_member, base::Bytes bytes, evs::GroupMessage& message) {
  return of_member ? evs::decode_member_message(bytes, message)
                   : evs::decode_group_message(bytes, message);
}

// Moves an entry to the end of its queue, or removes it if it has nothing more to send.
template <typename Queue>
void end_turn(Queue& queue, typename Queue::iterator entry, bool has_more) {
  if (has_more) {
    queue.splice(queue.end(), queue, entry);
  } else {
    queue.erase(entry);
  }
}

}  // namespace

base::Result<void, OpenInstanceError> Instances::open(ConnectionId connection, std::uint32_t uid,
                                                      bool is_privileged) {
  const auto user = users_.find(uid);
  const std::size_t own = user == users_.end() ? 0 : user->second.instances;
  if (own >=
      (is_privileged ? config_.instances_per_privileged_user_max : config_.instances_per_user_max))
    return base::error(OpenInstanceError::too_many_of_user);
  if (!is_privileged && !is_within_share(config_.instances_max, shared_instances(), own)) {
    return base::error(own == 0 ? OpenInstanceError::too_many
                                : OpenInstanceError::too_many_of_user);
  }
  ++users_[uid].instances;
  Instance instance;
  instance.uid = uid;
  instance.is_privileged = is_privileged;
  if (!is_privileged) instance.unsent = {unsent_, uid};
  const bool fresh = instances_.emplace(connection, std::move(instance)).second;
  CHECK(fresh);
  return {};
}

std::size_t Instances::shared_instances() const {
  std::size_t count = 0;
  for (const auto& [uid, user] : users_)
    count += std::min(user.instances, config_.instances_per_user_max);
  return count;
}

bool Instances::join(ConnectionId connection, std::span<const base::GroupKey> groups) {
  return groups_.join(receiver(connection), groups);
}

void Instances::leave(ConnectionId connection, std::span<const base::GroupKey> groups) {
  groups_.leave(receiver(connection), groups);
}

std::optional<protocol::EvsDenial> Instances::enter(ConnectionId connection, const Peer& peer,
                                                    const protocol::EvsEnter& wish) {
  Instance& instance = instances_.at(connection);
  if (instance.is_member) return protocol::EvsDenial::too_many;
  instance.wants_details = instance.wants_details || wish.detailed;
  evs::ProcessGroups::Entrant entrant{receiver(connection), instance.uid};
  // With the short form, libcpg expects that its process can enter only once. Containers can report
  // the same process id, but the kernel's id or the user tells them apart.
  if (!wish.detailed) entrant.process = std::uint64_t{peer.uid} << 32 | peer.pid;
  return admit(connection, entrant, {{wish.group, wish.pid}, wish.name, wish.title});
}

std::optional<protocol::EvsDenial> Instances::enter(ConnectionId connection,
                                                    const protocol::GroupEnter& wish) {
  Instance& instance = instances_.at(connection);
  if (instance.has_entered) return protocol::EvsDenial::too_many;
  instance.has_state = wish.role != base::MemberRole::stateless;
  return admit(connection, {receiver(connection), instance.uid, std::nullopt, true},
               {{wish.group, wish.pid}, wish.name, "", wish.role, wish.copy});
}

std::optional<protocol::EvsDenial> Instances::admit(ConnectionId connection,
                                                    evs::ProcessGroups::Entrant entrant,
                                                    const evs::ProcessEntry& process) {
  const base::GroupKey& group = process.place.group;
  // libcpg identifies a member by its node and process id alone.
  const bool is_cpg = base::cpg_name_of(group, "") || base::cpg_long_name_size(group);
  if (is_cpg && !MUTANT("cpg_admits_equal_pids")) entrant.process = 0;
  if (!processes_.conflict(entrant, process.place) && !has_share_of_processes(entrant.user, group))
    return protocol::EvsDenial::too_many;
  const auto number = processes_.enter(entrant, process);
  if (number) {
    Instance& instance = instances_.at(connection);
    instance.has_entered = true;
    instance.is_member = entrant.is_member;
    Entered& entered = instance.entered[group];
    entered.number = *number;
    if (!process.title.empty()) entered.title = process.title;
    return std::nullopt;
  }
  switch (number.error()) {
    case evs::EnterError::there_already:
      return protocol::EvsDenial::there_already;
    case evs::EnterError::leaving:
      return protocol::EvsDenial::leaving;
    case evs::EnterError::too_many:
      break;
  }
  return protocol::EvsDenial::too_many;
}

bool Instances::has_share_of_processes(std::uint32_t uid, const base::GroupKey& group) const {
  const evs::ProcessGroups::Usage usage = processes_.usage(uid, group);
  const bool root = uid == 0 || MUTANT("shares_of_processes_ignored");
  return lets_take(evs::kProcessLimits.all, usage.all, 1, root, [&] { return usage.of_user; }) &&
         lets_take(evs::kProcessLimits.in_group, usage.in_group, 1, root,
                   [&] { return usage.of_user_in_group; });
}

// Behind what it has sent before.
std::optional<protocol::EvsDenial> Instances::exit(ConnectionId connection,
                                                   const base::GroupKey& group) {
  Instance& instance = instances_.at(connection);
  if (instance.entered.erase(group) == 0) return protocol::EvsDenial::not_there;
  if (!instance.has_waiting()) {
    processes_.leave(receiver(connection), group);
  } else {
    instance.waiting.push_back({{}, 0, {}, group});
  }
  return std::nullopt;
}

const std::string& Instances::title_of(ConnectionId connection, const base::GroupKey& group) const {
  static const std::string kNone;
  const auto& entered = instances_.at(connection).entered;
  const auto found = entered.find(group);
  return found == entered.end() ? kNone : found->second.title;
}

const base::GroupKey* Instances::group_of_member(ConnectionId connection) const {
  const Instance& instance = instances_.at(connection);
  return instance.is_member && !instance.entered.empty() ? &instance.entered.begin()->first
                                                         : nullptr;
}

base::MemberId Instances::id_of_member(ConnectionId connection) const {
  return {processes_.self(), instances_.at(connection).entered.begin()->second.number};
}

void Instances::follow(ConnectionId connection, bool is_quiet) {
  instances_.at(connection).is_quiet = is_quiet;
  instances_.at(connection).follows = true;
  if (!processes_.settled()) return;
  news_.push_back({{connection}, protocol::EvsSettled{processes_.ring()}});
  if (!is_quiet && quorum_.told() && quorum_.told()->ring == processes_.ring()) {
    news_.push_back({{connection}, *quorum_.told()});
  }
}

base::Result<void, MulticastError> Instances::multicast(ConnectionId connection,
                                                        const protocol::EvsMulticastView& message) {
  Instance& instance = instances_.at(connection);
  const auto queued = enqueue(connection, instance,
                              protocol::evs_cost(message.groups.size(), message.payload.size()));
  if (!queued) return base::error(queued.error());
  Waiting& waiting = **queued;
  waiting.service = static_cast<evs::Service>(message.guarantee);
  if (!instance.entered.empty()) {
    senders_.clear();
    for (const base::GroupKey& group : message.groups) {
      const auto found = instance.entered.find(group);
      senders_.push_back(found == instance.entered.end() ? 0 : found->second.number);
      waiting.of_member = waiting.of_member || senders_.back() != 0;
    }
  }
  if (waiting.of_member) {
    evs::encode_member_message(message.groups, {senders_}, message.payload, waiting.message);
  } else {
    evs::encode_group_message(message.groups, message.payload, waiting.message);
  }
  return {};
}

base::Result<void, MulticastError> Instances::send(ConnectionId connection,
                                                   const protocol::GroupSend& message) {
  if (group_of_member(connection) == nullptr || !message.is_valid())
    return base::error(MulticastError::invalid);
  Instance& instance = instances_.at(connection);
  // A state transfer has its own flow control, and a slow reader may be waiting for it.
  const bool may_overtake = message.control && !MUTANT("copies_control_never_overtakes");
  const auto queued =
      enqueue(connection, instance, protocol::group_cost(message.to.size(), message.payload.size()),
              may_overtake);
  if (!queued) return base::error(queued.error());
  Waiting& waiting = **queued;
  waiting.service = message.safe ? evs::Service::safe : evs::Service::agreed;
  waiting.of_member = true;
  const auto& [group, entered] = *instance.entered.begin();
  evs::encode_member_message(std::span(&group, 1),
                             {std::span(&entered.number, 1), message.control, message.to},
                             message.payload, waiting.message);
  return {};
}

base::Result<Instances::Waiting*, MulticastError> Instances::enqueue(ConnectionId connection,
                                                                     Instance& instance,
                                                                     std::uint64_t cost,
                                                                     bool may_overtake) {
  const std::uint64_t unsent = instance.given - instance.taken + cost;
  if (unsent > protocol::kEvsWindow && !MUTANT("groups_window_ignored"))
    return base::error(MulticastError::window);
  if (unsent >= MemoryBudget::kStepBytes && !instance.is_privileged &&
      !unsent_.is_within(config_.unsent_bytes_max, instance.uid, false))
    return base::error(MulticastError::memory);
  instance.unsent.set(MemoryBudget::in_steps(unsent));
  instance.given += cost;
  if (!instance.has_waiting()) {
    std::list<ConnectionId>& of_user = users_.at(instance.uid).turns;
    if (of_user.empty()) turns_.push_back(instance.uid);
    of_user.push_back(connection);
  }
  Waiting& waiting =
      may_overtake ? instance.controls.emplace_back() : instance.waiting.emplace_back();
  waiting.cost = cost;
  waiting.order = instance.given;
  return &waiting;
}

void Instances::mute(ConnectionId connection) {
  const auto found = instances_.find(connection);
  if (found == instances_.end()) return;
  if (found->second.is_member && !found->second.muted) ended_members_.push_back(connection);
  found->second.muted = true;
  flow_.forget(connection);
  backlogged_.erase(connection);
  groups_.leave_all(receiver(connection));
  credits_.erase(connection);
}

void Instances::close(ConnectionId connection) {
  mute(connection);
  const auto found = instances_.find(connection);
  if (found == instances_.end()) return;
  found->second.closed = true;
  if (!found->second.has_waiting()) remove(connection);
}

void Instances::remove(ConnectionId connection) {
  processes_.forget(receiver(connection));
  const auto found = instances_.find(connection);
  const auto user = users_.find(found->second.uid);
  if (--user->second.instances == 0) users_.erase(user);
  instances_.erase(found);
}

void Instances::watch_readers(Instant now,
                              const std::function<GroupFlow::Reading(ConnectionId)>& reading_of) {
  now_ = now;
  word_polled_ = false;
  for (const std::uint32_t uid : turns_) users_.at(uid).last_blocked.reset();
  std::erase_if(backlogged_, [&](ConnectionId reader) {
    const GroupFlow::Reading reading = reading_of(reader);
    flow_.watch(now, reader, reading);
    return reading.unread <= GroupFlow::kCaughtUpBytes;
  });
}

std::optional<base::Buffer> Instances::poll_word(std::size_t most) {
  if (most < GroupFlow::kWordBytesMax) return std::nullopt;
  if (std::exchange(word_polled_, true)) return std::nullopt;
  const auto readers = flow_.poll_word(now_);
  if (!readers) return std::nullopt;
  if (!readers->empty()) ++statistics_.pauses;
  return GroupFlow::encode({groups_to_pause(*readers)});
}

// Users share the room in a word. A reader whose groups do not fit does not slow its senders down.
std::vector<base::GroupKey> Instances::groups_to_pause(
    const std::vector<ConnectionId>& readers) const {
  std::set<base::GroupKey> listed;
  std::map<std::uint32_t, std::size_t> of_user;
  for (const ConnectionId reader : readers) {
    std::set<base::GroupKey> more;
    for (const auto* groups :
         {&groups_.groups_of(receiver(reader)), &processes_.groups_of(receiver(reader))}) {
      for (const base::GroupKey& group : *groups) {
        if (!listed.contains(group)) more.insert(group);
      }
    }
    const std::uint32_t uid = instances_.at(reader).uid;
    std::size_t& own = of_user[uid];
    if (lets_take(GroupFlow::kWordGroupsMax, listed.size(), more.size(), uid == 0,
                  [&] { return own; })) {
      own += more.size();
      listed.merge(more);
    }
  }
  return {listed.begin(), listed.end()};
}

void Instances::on_word(Instant now, const base::Processor& sender, base::Bytes bytes) {
  std::optional<GroupFlow::Word> word = GroupFlow::decode(bytes);
  if (!word) {
    ++statistics_.malformed;
    return;
  }
  flow_.hear(now, sender, std::move(*word));
  ++pause_changes_;
}

// The messages of an instance keep their order, so all of them wait if the first one must.
bool Instances::is_paused(ConnectionId connection) {
  if (!flow_.has_pauses()) return false;
  Instance& instance = instances_.at(connection);
  const Waiting& waiting = instance.waiting.front();
  // The slow reader may be waiting for this member's state, until it sees the member leave.
  const bool has_gone = instance.is_member && (instance.closed || instance.entered.empty());
  if (has_gone && instance.has_state && !MUTANT("pause_delays_departure")) return false;
  if (instance.paused_in == pause_changes_ && now_.boot < instance.paused_until) return true;
  instance.paused_in = pause_changes_;
  evs::GroupMessage first;
  const bool decoded = decode_either(waiting.of_member, waiting.message, first);
  CHECK(decoded);
  instance.paused_until = flow_.paused_until(first.groups);
  return now_.boot < instance.paused_until;
}

bool Instances::is_control_next(ConnectionId connection) {
  const Instance& instance = instances_.at(connection);
  if (instance.controls.empty()) return false;
  return instance.waiting.empty() || instance.waiting.front().leaves ||
         instance.controls.front().order < instance.waiting.front().order || is_paused(connection);
}

std::list<ConnectionId>::iterator Instances::next_sender(User& user) {
  const auto must_wait = [this](ConnectionId sender) {
    return (flow_.has_pauses() && !is_control_next(sender) && is_paused(sender)) ||
           processes_.must_wait(receiver(sender));
  };
  auto turn = user.last_blocked ? std::next(*user.last_blocked) : user.turns.begin();
  while (turn != user.turns.end() && must_wait(*turn)) user.last_blocked = turn++;
  return turn;
}

std::optional<GroupMulticast> Instances::poll_multicast(std::size_t room) {
  if (room + config_.ring_backlog_bytes < config_.ring_queue_bytes_max) return std::nullopt;
  for (auto user = turns_.begin(); user != turns_.end(); ++user) {
    User& owner = users_.at(*user);
    std::list<ConnectionId>& senders = owner.turns;
    const auto turn = next_sender(owner);
    if (turn == senders.end()) continue;
    const ConnectionId connection = *turn;
    Instance& instance = instances_.at(connection);
    const bool is_control = !instance.controls.empty() && is_control_next(connection);
    const Waiting& first = is_control ? instance.controls.front() : instance.waiting.front();
    // A byte more says whose message it is (PayloadKind of lockd/daemon.h).
    if (first.message.size() + 1 > room) return std::nullopt;
    GroupMulticast next = take_next(connection, instance, is_control);
    end_turn(senders, turn, instance.has_waiting());
    if (senders.empty() || !MUTANT("groups_user_keeps_turn"))
      end_turn(turns_, user, !senders.empty());
    if (instance.closed && !instance.has_waiting()) {
      remove(connection);
    } else {
      credit(connection, instance);
    }
    return next;
  }
  return std::nullopt;
}

GroupMulticast Instances::take_next(ConnectionId connection, Instance& instance, bool is_control) {
  Waiting next = std::move(is_control ? instance.controls.front() : instance.waiting.front());
  if (is_control) {
    instance.controls.pop_front();
  } else {
    instance.waiting.pop_front();
  }
  instance.taken += next.cost;
  instance.unsent.set(MemoryBudget::in_steps(instance.given - instance.taken));
  ++statistics_.sent;
  while (instance.controls.empty() && !instance.waiting.empty() &&
         instance.waiting.front().leaves) {
    processes_.leave(receiver(connection), *instance.waiting.front().leaves);
    instance.waiting.pop_front();
  }
  return GroupMulticast{next.service, std::move(next.message), next.of_member};
}

void Instances::credit(ConnectionId connection, Instance& instance) {
  const bool due = (!instance.has_waiting() && !instance.is_quiet) ||
                   instance.taken - instance.told >= kCreditPortion;
  if (due && !instance.muted) credits_.insert(connection);
}

std::optional<InstanceNews> Instances::poll_credit() {
  if (credits_.empty()) return std::nullopt;
  const ConnectionId connection = *credits_.begin();
  credits_.erase(credits_.begin());
  Instance& instance = instances_.at(connection);
  instance.told = instance.taken;
  return InstanceNews{{connection}, protocol::EvsCredit{instance.taken}};
}

std::span<const InstanceNews> Instances::on_delivery(const evs::Delivery& delivery,
                                                     bool of_member) {
  if (!decode_either(of_member, delivery.payload, delivered_)) {
    ++statistics_.malformed;
    return {};
  }
  const std::span<const InstanceNews> news = router_.route(delivery, delivered_);
  if (!news.empty()) ++statistics_.delivered;
  return news;
}

InstanceNews Instances::on_configuration(Instant now, const evs::ConfigurationChange& change) {
  flow_.forget_words();
  ++pause_changes_;
  quorum_.on_configuration(now, change);
  router_.on_configuration(change, news_);
  processes_.on_configuration(change);
  const bool regular = change.configuration.kind == evs::ConfigurationKind::regular;
  configuration_ = {regular ? protocol::EvsKind::regular : protocol::EvsKind::transitional,
                    change.configuration.id, change.configuration.members, change.departed,
                    change.joined};
  InstanceNews news{{}, configuration_};
  // To an instance that begins later nobody has left or joined.
  configuration_.left.clear();
  configuration_.joined.clear();
  for (const auto& [connection, instance] : instances_) {
    if (!instance.muted) news.to.push_back(connection);
  }
  return news;
}

std::vector<ConnectionId> Instances::followers() const {
  std::vector<ConnectionId> all;
  for (const auto& [connection, instance] : instances_) {
    if (instance.follows && !instance.muted) all.push_back(connection);
  }
  return all;
}

void Instances::announce(const evs::GroupView& view) {
  for (const bool detailed : {false, true}) {
    std::vector<ConnectionId> to = connections(view.to);
    std::erase_if(to, [&](ConnectionId one) {
      const Instance& instance = instances_.at(one);
      return instance.muted || instance.wants_details != detailed;
    });
    if (to.empty()) continue;
    news_.push_back({std::move(to), protocol::EvsView{view.group, view.ring,
                                                      static_cast<protocol::EvsCause>(view.cause),
                                                      told_of(view.members), told_of(view.left),
                                                      told_of(view.joined), detailed}});
  }
}

void Instances::announce(const evs::GroupsSettled& settled) {
  news_.push_back({followers(), protocol::EvsSettled{settled.ring}});
  router_.on_settled(news_);
}

void Instances::announce(const evs::WholeView& view) {
  protocol::GroupView told{view.id, view.transitional, view.epoch, view.own_number,
                           {},      view.uses_grants};
  for (const evs::GroupProcess& member : view.members)
    told.members.push_back(group_peer_of(member));
  news_.push_back({connections(view.to), std::move(told)});
}

void Instances::announce(const evs::ViewChange& change) {
  using Cause = protocol::GroupChange::Cause;
  Cause cause = Cause::entered;
  if (change.cause == evs::ViewCause::left) cause = Cause::left;
  if (change.cause == evs::ViewCause::ended) cause = Cause::ended;
  news_.push_back({connections(change.to),
                   protocol::GroupChange{change.id, change.transitional, cause,
                                         group_peer_of(change.member), change.uses_grants}});
}

void Instances::announce(const evs::Evicted& evicted) {
  news_.push_back({connections({evicted.receiver}),
                   protocol::Refused{protocol::Refusal::limit,
                                     "the group has reached its limit of " +
                                         std::to_string(evs::kViewMembersMax) +
                                         " members, so this one was removed; use fewer members"}});
}

std::optional<InstanceNews> Instances::poll_news() {
  while (const auto event = processes_.poll_event())
    std::visit([this](const auto& one) { announce(one); }, *event);
  if (news_.empty()) return std::nullopt;
  InstanceNews news = std::move(news_.front());
  news_.pop_front();
  return news;
}

std::optional<InstanceNews> Instances::review_quorum(Instant now, ReplicaPhase phase) {
  const auto word = quorum_.review(now, phase);
  if (!word) return std::nullopt;
  InstanceNews news{followers(), *word};
  std::erase_if(news.to, [this](ConnectionId to) { return instances_.at(to).is_quiet; });
  return news;
}

std::optional<base::Duration> Instances::next_timeout() const {
  const auto flow = flow_.next_timeout();
  const auto quorum = quorum_.next_timeout();
  return flow && quorum ? std::min(*flow, *quorum) : flow ? flow : quorum;
}

void Instances::check_invariants() const {
  for (const auto& [uid, user] : users_)
    CHECK(user.instances <= config_.instances_per_privileged_user_max);
  std::size_t waiting = 0;
  for (const auto& [connection, instance] : instances_) {
    CHECK(instance.given - instance.taken <= protocol::kEvsWindow);
    CHECK(!instance.closed || instance.muted);
    CHECK(!instance.closed || instance.has_waiting());
    waiting += instance.has_waiting() ? 1 : 0;
  }
  std::size_t turns = 0;
  for (const std::uint32_t uid : turns_) {
    CHECK(!users_.at(uid).turns.empty());
    turns += users_.at(uid).turns.size();
  }
  CHECK(turns == waiting);
}

}  // namespace lockd
