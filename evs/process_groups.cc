#include "evs/process_groups.h"

#include <algorithm>

#include "base/check.h"
#include "base/mutant.h"

namespace evs {

namespace {

GroupProcess process_of(const std::pair<Processor, std::uint32_t>& id, const std::string& name) {
  return {id.first, id.second, name};
}

}  // namespace

// ---- What processes of this node want ----

std::optional<EnterError> ProcessGroups::enter(ReceiverId receiver, const ProcessEntry& process,
                                               std::uint32_t user) {
  const auto there = own_.find(process.place);
  if (there != own_.end()) {
    return there->second.leaves ? EnterError::leaving : EnterError::there_already;
  }
  const GroupKey& group = process.place.group;
  const auto of_receiver = std::count_if(
      own_.begin(), own_.end(), [&](const auto& own) { return own.second.receiver == receiver; });
  if (own_.size() >= kProcessesMax || usage(user, group).in_group >= kProcessesOfGroupMax ||
      static_cast<std::size_t>(of_receiver) >= kGroupsMax) {
    return EnterError::too_many;
  }
  own_.emplace(process.place, Own{receiver, false, false, user});
  if (MUTANT("process_hears_before_its_view")) entered_.join(receiver, std::span(&group, 1));
  wanted_.push_back({ProcessEnters{process}});
  return std::nullopt;
}

ProcessGroups::Usage ProcessGroups::usage(std::uint32_t user, const GroupKey& group) const {
  Usage usage{own_.size()};
  for (const auto& [place, own] : own_) {
    usage.of_user += own.user == user ? 1 : 0;
    if (place.group != group) continue;
    ++usage.in_group;
    usage.of_user_in_group += own.user == user ? 1 : 0;
  }
  return usage;
}

bool ProcessGroups::can_leave(ReceiverId receiver, const GroupKey& group) const {
  return std::any_of(own_.begin(), own_.end(), [&](const auto& own) {
    return own.first.group == group && own.second.receiver == receiver && !own.second.leaves;
  });
}

void ProcessGroups::leave(ReceiverId receiver, const GroupKey& group) {
  for (auto& [place, own] : own_) {
    if (own.receiver != receiver || own.leaves || place.group != group) continue;
    own.leaves = true;
    wanted_.push_back({ProcessLeaves{place, false}});
  }
}

void ProcessGroups::forget(ReceiverId receiver) {
  entered_.leave_all(receiver);
  for (auto& [place, own] : own_) {
    if (own.receiver != receiver) continue;
    own.receiver.reset();
    if (std::exchange(own.leaves, true) || MUTANT("processes_end_in_silence")) continue;
    wanted_.push_back({ProcessLeaves{place, true}});
  }
}

bool ProcessGroups::must_wait(ReceiverId receiver) const {
  if (settled_ && wanted_.empty()) return false;  // All who have entered are in.
  return std::any_of(own_.begin(), own_.end(), [&](const auto& own) {
    return own.second.receiver == receiver && (!settled_ || !own.second.in);
  });
}

std::optional<base::Buffer> ProcessGroups::poll_word(std::size_t most) {
  if (list_due_) {
    base::Buffer list = encode(ProcessWord{ring_, own_list()});
    if (list.size() > most) return std::nullopt;
    list_due_ = false;
    return list;
  }
  if (!settled_) return std::nullopt;
  const auto next = std::find_if(wanted_.begin(), wanted_.end(),
                                 [](const Wanted& wanted) { return !wanted.sent; });
  if (next == wanted_.end()) return std::nullopt;
  base::Buffer word = encode(ProcessWord{ring_, next->body});
  if (word.size() > most) return std::nullopt;
  next->sent = true;
  return word;
}

ProcessList ProcessGroups::own_list() const {
  ProcessList list;
  for (const auto& [group, members] : groups_) {
    for (auto at = members.lower_bound({self_, 0}); at != members.end(); ++at) {
      if (at->first.first != self_) break;
      list.processes.push_back({{group, at->first.second}, at->second.name, at->second.title});
    }
  }
  return list;
}

bool ProcessGroups::order_stop(base::NodeId node, const std::string& reason) {
  const auto member = std::find_if(members_.begin(), members_.end(),
                                   [&](const Processor& one) { return one.node == node; });
  if (node == self_.node) {
    stop_order_ = reason;
  } else if (member == members_.end()) {
    return false;
  } else if (std::none_of(wanted_.begin(), wanted_.end(), [&](const Wanted& wanted) {
               const auto* order = std::get_if<StopOrder>(&wanted.body);
               return order != nullptr && order->member == *member;
             })) {
    wanted_.push_back({StopOrder{*member, reason}});
  }
  return true;
}

// ---- The ring ----

void ProcessGroups::on_configuration(const ConfigurationChange& change) {
  if (change.configuration.kind == ConfigurationKind::transitional) {
    // They may come back, but this member has missed what became of their processes.
    departed_ = {change.departed.begin(), change.departed.end()};
    if (MUTANT("processes_return_as_they_were")) departed_.clear();
    for (const Processor& departed : departed_) known_.erase(departed);
    return;
  }
  departed_.clear();
  ring_ = change.configuration.id;
  members_ = change.configuration.members;
  settled_ = false;
  told_.clear();
  list_due_ = !own_list().processes.empty();
  for (Wanted& wanted : wanted_) wanted.sent = false;
}

void ProcessGroups::on_other(const Processor& sender, const RingId& ring) {
  if (ring == ring_ && !settled_ && told_.count(sender) == 0) hear(sender, {});
}

void ProcessGroups::on_word(const Processor& sender, base::Bytes bytes) {
  std::optional<ProcessWord> word = decode_process_word(bytes);
  if (!word) {
    ++malformed_;
    return;
  }
  if (word->ring != ring_ && !MUTANT("process_words_of_any_ring")) return;
  std::visit([&](auto& body) { on(sender, std::move(body)); }, word->body);
}

void ProcessGroups::on(const Processor& sender, ProcessList&& list) {
  if (!settled_ && told_.count(sender) == 0) hear(sender, std::move(list.processes));
}

void ProcessGroups::hear(const Processor& sender, std::vector<ProcessEntry>&& processes) {
  told_.emplace(sender, std::move(processes));
  if (told_.size() >= members_.size() || MUTANT("groups_settle_early")) settle();
}

// The same at all who came here together, since they have the same in the same order.
void ProcessGroups::settle() {
  take_out_lost();
  std::vector<Processor> fresh;
  for (const Processor& member : members_) {
    if (known_.count(member) == 0) fresh.push_back(member);
  }
  put_in_new(fresh);
  known_ = {members_.begin(), members_.end()};
  for (const Processor& departed : departed_) known_.erase(departed);
  told_.clear();
  settled_ = true;
  events_.emplace_back(GroupsSettled{ring_});
}

void ProcessGroups::take_out_lost() {
  for (auto at = groups_.begin(); at != groups_.end();) {
    const GroupKey group = at->first;
    std::vector<GroupProcess> left;
    std::erase_if(at->second, [&](const auto& member) {
      const Processor& node = member.first.first;
      const bool stays =
          known_.count(node) != 0 && std::binary_search(members_.begin(), members_.end(), node);
      if (!stays) left.push_back(process_of(member.first, member.second.name));
      return !stays;
    });
    if (MUTANT("lost_processes_untold")) left.clear();
    if (!left.empty()) tell(group, ViewCause::node_lost, std::move(left), {});
    at = at->second.empty() ? groups_.erase(at) : std::next(at);
  }
}

void ProcessGroups::put_in_new(const std::vector<Processor>& nodes) {
  std::map<GroupKey, std::vector<GroupProcess>> joined;
  for (const Processor& node : nodes) {
    for (ProcessEntry& entry : told_[node]) {
      const GroupKey& group = entry.place.group;
      Members& members = groups_[group];
      if (count(members, node) >= kProcessesOfGroupMax) continue;
      joined[group].push_back({node, entry.place.pid, entry.name});
      members.insert_or_assign({node, entry.place.pid},
                               Names{std::move(entry.name), std::move(entry.title)});
    }
  }
  for (auto& [group, processes] : joined) {
    std::sort(processes.begin(), processes.end());
    tell(group, ViewCause::node_came, {}, std::move(processes));
  }
}

void ProcessGroups::on(const Processor& sender, ProcessEnters&& word) {
  if (!settled_) return;
  const ProcessPlace place = word.process.place;
  if (sender == self_) applied_own();
  Members& members = groups_[place.group];
  const bool room = count(members, sender) < kProcessesOfGroupMax;
  const std::string name = word.process.name;
  if (!room || !members
                    .emplace(Id{sender, place.pid},
                             Names{std::move(word.process.name), std::move(word.process.title)})
                    .second) {
    ++malformed_;
    return;
  }
  if (sender == self_) {
    Own& own = own_.at(place);
    own.in = true;
    if (own.receiver) entered_.join(*own.receiver, std::span(&place.group, 1));
  }
  tell(place.group, ViewCause::entered, {}, {{sender, place.pid, name}});
}

void ProcessGroups::on(const Processor& sender, ProcessLeaves&& word) {
  if (!settled_) return;
  const ProcessPlace& place = word.place;
  std::optional<ReceiverId> leaver;
  if (sender == self_) {
    applied_own();
    const auto own = own_.find(place);
    CHECK(own != own_.end());
    leaver = own->second.receiver;
    if (leaver) entered_.leave(*leaver, std::span(&place.group, 1));
    own_.erase(own);
  }
  const auto group = groups_.find(place.group);
  const auto member =
      group == groups_.end() ? Members::iterator() : group->second.find({sender, place.pid});
  if (group == groups_.end() || member == group->second.end()) {
    ++malformed_;
    return;
  }
  std::vector<GroupProcess> left{process_of(member->first, member->second.name)};
  group->second.erase(member);
  tell(place.group, word.ended ? ViewCause::ended : ViewCause::left, std::move(left), {}, leaver);
  if (group->second.empty()) groups_.erase(group);
}

void ProcessGroups::on(const Processor& sender, StopOrder&& word) {
  if (!settled_) return;
  if (sender == self_) applied_own();
  if (word.member == self_) stop_order_ = std::move(word.reason);
}

// Own words come back in the order in which they were sent.
void ProcessGroups::applied_own() {
  CHECK(!wanted_.empty() && wanted_.front().sent);
  wanted_.pop_front();
}

std::size_t ProcessGroups::count(const Members& members, const Processor& node) const {
  std::size_t found = 0;
  for (auto at = members.lower_bound({node, 0}); at != members.end() && at->first.first == node;
       ++at) {
    ++found;
  }
  return found;
}

// ---- What comes of it ----

void ProcessGroups::tell(const GroupKey& group, ViewCause cause, std::vector<GroupProcess> left,
                         std::vector<GroupProcess> joined, std::optional<ReceiverId> leaver) {
  GroupView view{group,
                 ring_,
                 cause,
                 {},
                 std::move(left),
                 std::move(joined),
                 entered_.receivers(std::span(&group, 1))};
  if (leaver) view.to.push_back(*leaver);
  if (view.to.empty()) return;
  for (const auto& [id, names] : groups_.at(group)) {
    view.members.push_back(process_of(id, names.name));
  }
  events_.emplace_back(std::move(view));
}

std::optional<ProcessGroupEvent> ProcessGroups::poll_event() {
  if (events_.empty()) return std::nullopt;
  ProcessGroupEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

std::vector<ProcessGroups::Found> ProcessGroups::find_behind(const ProcessPlace& after,
                                                             const Processor& node,
                                                             std::size_t most) const {
  std::vector<Found> found;
  for (auto group = groups_.lower_bound(after.group); group != groups_.end(); ++group) {
    const bool same = group->first == after.group;
    auto at = same ? group->second.upper_bound({node, after.pid}) : group->second.begin();
    for (; at != group->second.end(); ++at) {
      if (found.size() >= most) return found;
      found.push_back(
          {{{group->first, at->first.second}, at->second.name, at->second.title}, at->first.first});
    }
  }
  return found;
}

}  // namespace evs
