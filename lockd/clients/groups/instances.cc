#include "lockd/clients/groups/instances.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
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
static_assert(protocol::kViewProcessesMax >= evs::kProcessesOfGroupMax * evs::kMembersMax);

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
  for (const evs::GroupProcess& one : processes) told.push_back({one.node, one.pid, one.name});
  return told;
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

bool knows_processes(const Replica& replica) {
  const MemberSetPtr set = replica.member_set();
  return set != nullptr && set->format >= feature::process_groups.format;
}

bool knows_group_pauses(const Replica& replica) {
  const MemberSetPtr set = replica.member_set();
  return set != nullptr && set->format >= feature::group_pauses.format;
}

std::optional<protocol::EvsDenial> Instances::enter(ConnectionId connection,
                                                    const protocol::EvsEnter& wish) {
  Instance& instance = instances_.at(connection);
  const evs::ProcessPlace place{wish.group, wish.pid};
  if (!processes_.has_own(place) && !has_share_of_processes(instance.uid, wish.group)) {
    return protocol::EvsDenial::too_many;
  }
  const auto error =
      processes_.enter(receiver(connection), {place, wish.name, wish.title}, instance.uid);
  if (!error) {
    if (!wish.title.empty()) instance.titles[wish.group] = wish.title;
    return std::nullopt;
  }
  switch (*error) {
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
  return lets_take(evs::kProcessesMax, usage.all, 1, root, [&] { return usage.of_user; }) &&
         lets_take(evs::kProcessesOfGroupMax, usage.in_group, 1, root,
                   [&] { return usage.of_user_in_group; });
}

// Behind what it has sent before.
std::optional<protocol::EvsDenial> Instances::exit(ConnectionId connection,
                                                   const base::GroupKey& group) {
  Instance& instance = instances_.at(connection);
  const bool leaves_already =
      std::any_of(instance.waiting.begin(), instance.waiting.end(),
                  [&](const Waiting& waiting) { return waiting.leaves == group; });
  if (leaves_already || !processes_.can_leave(receiver(connection), group)) {
    return protocol::EvsDenial::not_there;
  }
  instance.titles.erase(group);
  if (instance.waiting.empty()) {
    processes_.leave(receiver(connection), group);
  } else {
    instance.waiting.push_back({{}, 0, {}, group});
  }
  return std::nullopt;
}

const std::string& Instances::title_of(ConnectionId connection, const base::GroupKey& group) const {
  static const std::string kNone;
  const auto& titles = instances_.at(connection).titles;
  const auto found = titles.find(group);
  return found == titles.end() ? kNone : found->second;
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

bool Instances::multicast(ConnectionId connection, const protocol::EvsMulticastView& message) {
  Instance& instance = instances_.at(connection);
  const std::uint64_t cost = protocol::evs_cost(message.groups.size(), message.payload.size());
  const bool room = instance.given - instance.taken + cost <= protocol::kEvsWindow;
  if (!room && !MUTANT("groups_window_ignored")) return false;
  instance.given += cost;
  if (instance.waiting.empty()) {
    std::list<ConnectionId>& of_user = users_.at(instance.uid).turns;
    if (of_user.empty()) turns_.push_back(instance.uid);
    of_user.push_back(connection);
  }
  Waiting& waiting = instance.waiting.emplace_back();
  waiting.service = static_cast<evs::Service>(message.guarantee);
  waiting.cost = cost;
  evs::encode_group_message(message.groups, message.payload, waiting.message);
  return true;
}

void Instances::mute(ConnectionId connection) {
  const auto found = instances_.find(connection);
  if (found == instances_.end()) return;
  found->second.muted = true;
  flow_.forget(connection);
  groups_.leave_all(receiver(connection));
  credits_.erase(connection);
}

void Instances::close(ConnectionId connection) {
  mute(connection);
  const auto found = instances_.find(connection);
  if (found == instances_.end()) return;
  found->second.closed = true;
  if (found->second.waiting.empty()) remove(connection);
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
  for (const auto& [connection, instance] : instances_) {
    if (!instance.muted) flow_.watch(now, connection, reading_of(connection));
  }
}

std::optional<base::Buffer> Instances::poll_word(std::size_t most, bool by_group) {
  if (most < (by_group ? GroupFlow::kWordBytesMax : 1)) return std::nullopt;
  const auto readers = flow_.poll_word(now_);
  if (!readers) return std::nullopt;
  if (!readers->empty()) ++statistics_.pauses;
  if (!by_group) return GroupFlow::encode({!readers->empty()});
  return GroupFlow::encode({false, groups_to_pause(*readers)});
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
  forget_cached_pauses();
}

void Instances::forget_cached_pauses() {
  for (auto& [connection, instance] : instances_) instance.paused_until = base::Duration::min();
}

// The messages of an instance keep their order, so all of them wait if the first one must.
bool Instances::is_paused(ConnectionId connection) {
  if (!flow_.has_pauses()) return false;
  Instance& instance = instances_.at(connection);
  if (now_.boot < instance.paused_until) return true;
  evs::GroupMessage first;
  const bool decoded = evs::decode_group_message(instance.waiting.front().message, first);
  CHECK(decoded);
  instance.paused_until = flow_.paused_until(first.groups);
  return now_.boot < instance.paused_until;
}

std::optional<GroupMulticast> Instances::poll_multicast(std::size_t room) {
  if (room + config_.ring_backlog_bytes < config_.ring_queue_bytes_max) return std::nullopt;
  for (auto user = turns_.begin(); user != turns_.end(); ++user) {
    std::list<ConnectionId>& senders = users_.at(*user).turns;
    const auto turn = std::ranges::find_if(senders, [&](ConnectionId connection) {
      return !is_paused(connection) && !processes_.must_wait(receiver(connection));
    });
    if (turn == senders.end()) continue;
    const ConnectionId connection = *turn;
    Instance& instance = instances_.at(connection);
    // A byte more says whose message it is (PayloadKind of lockd/daemon.h).
    if (instance.waiting.front().message.size() + 1 > room) return std::nullopt;
    GroupMulticast next = take_next(connection, instance);
    end_turn(senders, turn, !instance.waiting.empty());
    if (senders.empty() || !MUTANT("groups_user_keeps_turn"))
      end_turn(turns_, user, !senders.empty());
    if (instance.closed && instance.waiting.empty()) {
      remove(connection);
    } else {
      credit(connection, instance);
    }
    return next;
  }
  return std::nullopt;
}

GroupMulticast Instances::take_next(ConnectionId connection, Instance& instance) {
  Waiting next = std::move(instance.waiting.front());
  instance.waiting.pop_front();
  instance.taken += next.cost;
  ++statistics_.sent;
  while (!instance.waiting.empty() && instance.waiting.front().leaves) {
    processes_.leave(receiver(connection), *instance.waiting.front().leaves);
    instance.waiting.pop_front();
  }
  return GroupMulticast{next.service, std::move(next.message)};
}

void Instances::credit(ConnectionId connection, Instance& instance) {
  const bool due = (instance.waiting.empty() && !instance.is_quiet) ||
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

const InstanceNews* Instances::on_delivery(const evs::Delivery& delivery, base::Bytes message) {
  if (!evs::decode_group_message(message, delivered_)) {
    ++statistics_.malformed;
    return nullptr;
  }
  const std::vector<evs::ReceiverId>& joined = groups_.receivers(delivered_.groups);
  const std::vector<evs::ReceiverId>& entered = processes_.receivers(delivered_.groups);
  if (joined.empty() && entered.empty()) return nullptr;
  ++statistics_.delivered;
  InstanceNews& news = delivery_news_;
  news.to.clear();
  for (const auto* receivers : {&joined, &entered}) {
    for (const evs::ReceiverId to : *receivers) news.to.push_back(ConnectionId{base::value(to)});
  }
  if (MUTANT("one_process_of_a_node_hears")) news.to.resize(1);
  if (!joined.empty() && !entered.empty()) {
    std::sort(news.to.begin(), news.to.end());
    news.to.erase(std::unique(news.to.begin(), news.to.end()), news.to.end());
  }
  auto& told = std::get<protocol::EvsDeliveryView>(news.response);
  told.sender = delivery.sender;
  told.ring = delivery.ring;
  told.sequence = delivery.sequence;
  told.index = delivery.index;
  told.guarantee = static_cast<protocol::Guarantee>(delivery.service);
  told.groups = delivered_.groups;
  told.payload = delivered_.payload;
  if (!processes_.settled() && !MUTANT("messages_before_views")) hold(news);
  return &news;
}

// Who is in a process group gets everything behind the views, so that its order stays one.
void Instances::hold(InstanceNews& news) {
  Held held;
  std::erase_if(news.to, [&](ConnectionId to) {
    if (!processes_.is_in_any(receiver(to))) return false;
    held.to.push_back(to);
    return true;
  });
  if (held.to.empty()) return;
  const auto& told = std::get<protocol::EvsDeliveryView>(news.response);
  held.delivery = {told.sender,
                   told.ring,
                   told.sequence,
                   told.index,
                   told.guarantee,
                   {told.groups.begin(), told.groups.end()},
                   {told.payload.begin(), told.payload.end()}};
  held_.push_back(std::move(held));
}

InstanceNews Instances::on_configuration(Instant now, const evs::ConfigurationChange& change) {
  flow_.forget_words();
  forget_cached_pauses();
  quorum_.on_configuration(now, change);
  processes_.on_configuration(change);
  const bool regular = change.configuration.kind == evs::ConfigurationKind::regular;
  if (!regular) departed_ = change.departed;
  // No view has them together with those who sent these and are gone. Some of these come in the
  // transitional configuration itself.
  std::erase_if(held_, [&](const Held& held) {
    return std::count(departed_.begin(), departed_.end(), held.delivery.sender) > 0;
  });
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

std::optional<InstanceNews> Instances::poll_news() {
  if (auto event = processes_.poll_event()) {
    if (const auto* settled = std::get_if<evs::GroupsSettled>(&*event)) {
      for (Held& held : held_) news_.push_back({std::move(held.to), std::move(held.delivery)});
      held_.clear();
      return InstanceNews{followers(), protocol::EvsSettled{settled->ring}};
    }
    const auto& view = std::get<evs::GroupView>(*event);
    return InstanceNews{
        connections(view.to),
        protocol::EvsView{view.group, view.ring, static_cast<protocol::EvsCause>(view.cause),
                          told_of(view.members), told_of(view.left), told_of(view.joined)}};
  }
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
    CHECK(!instance.closed || !instance.waiting.empty());
    waiting += instance.waiting.empty() ? 0 : 1;
  }
  std::size_t turns = 0;
  for (const std::uint32_t uid : turns_) {
    CHECK(!users_.at(uid).turns.empty());
    turns += users_.at(uid).turns.size();
  }
  CHECK(turns == waiting);
}

}  // namespace lockd
