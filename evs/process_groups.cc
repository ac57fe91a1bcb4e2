#include "evs/process_groups.h"

#include <algorithm>

#include "base/check.h"
#include "base/hash.h"
#include "base/mutant.h"

namespace evs {

namespace {

GroupProcess process_of(const MemberId& id, const ProcessGroups::Process& process) {
  return {id.node, process.pid, process.name, id.number, process.role};
}

ProcessGroups::Process process_of(ProcessEntry&& entry) {
  return {entry.place.pid, std::move(entry.name), std::move(entry.title), entry.role, entry.copy};
}

ProcessEntry entry_of(const GroupKey& group, const MemberId& id,
                      const ProcessGroups::Process& process) {
  return {{group, process.pid, id.number}, process.name, process.title, process.role};
}

std::uint64_t digest_with(std::uint64_t digest, const RingId& id) {
  return base::mix(base::mix(base::mix(digest, id.sequence), base::value(id.representative)),
                   id.nonce);
}

}  // namespace

// ---- What processes of this node want ----

base::Result<std::uint64_t, EnterError> ProcessGroups::enter(const Entrant& entrant,
                                                             ProcessEntry process) {
  ProcessPlace& place = process.place;
  if (const auto error = conflict(entrant, place)) return base::error(*error);
  const Members* const members = members_of(place.group);
  const auto places = places_.find(entrant.receiver);
  if (own_.size() >= kProcessLimits.all ||
      usage(entrant.user, place.group).in_group >= kProcessLimits.in_group ||
      (members != nullptr && members->size() >= kViewMembersMax) ||
      (places != places_.end() && places->second.size() >= kGroupsMax)) {
    return base::error(EnterError::too_many);
  }
  if (MUTANT("member_number_reused") && own_.empty()) next_number_ = kFirstMemberNumber;
  place.number = next_number_++;
  own_.emplace(place, Own{entrant, process.copy});
  ++of_user_[entrant.user];
  places_[entrant.receiver].insert(place);
  if (MUTANT("process_hears_before_its_view"))
    entered_.join(entrant.receiver, std::span(&place.group, 1));
  wanted_.emplace_back(ProcessEnters{process});
  return place.number;
}

std::optional<EnterError> ProcessGroups::conflict(const Entrant& entrant,
                                                  const ProcessPlace& place) const {
  const auto end = own_.upper_bound({place.group, place.pid, UINT64_MAX});
  for (auto at = own_.lower_bound({place.group, place.pid, 0}); at != end; ++at) {
    const Own& own = at->second;
    const bool same_process = entrant.process && entrant.process == own.entrant.process;
    if (same_process || own.entrant.receiver == entrant.receiver ||
        MUTANT("members_identified_by_pid"))
      return own.leaves ? EnterError::leaving : EnterError::there_already;
  }
  return std::nullopt;
}

ProcessGroups::Usage ProcessGroups::usage(std::uint32_t user, const GroupKey& group) const {
  Usage usage{own_.size()};
  if (const auto found = of_user_.find(user); found != of_user_.end())
    usage.of_user = found->second;
  const auto end = own_.upper_bound({group, UINT32_MAX, UINT64_MAX});
  for (auto at = own_.lower_bound({group, 0, 0}); at != end; ++at) {
    ++usage.in_group;
    usage.of_user_in_group += at->second.entrant.user == user ? 1 : 0;
  }
  return usage;
}

void ProcessGroups::leave(ReceiverId receiver, const GroupKey& group) {
  const auto places = places_.find(receiver);
  if (places == places_.end()) return;
  for (const ProcessPlace& place : places->second) {
    if (place.group != group || std::exchange(own_.at(place).leaves, true)) continue;
    wanted_.emplace_back(ProcessLeaves{place, false});
  }
}

void ProcessGroups::forget(ReceiverId receiver) {
  entered_.leave_all(receiver);
  local_members_.leave_all(receiver);
  const auto places = places_.extract(receiver);
  if (!places) return;
  for (const ProcessPlace& place : places.mapped()) {
    Own& own = own_.at(place);
    own.gone = true;
    if (std::exchange(own.leaves, true) || MUTANT("processes_end_in_silence")) continue;
    wanted_.emplace_back(ProcessLeaves{place, true});
  }
}

bool ProcessGroups::must_wait(ReceiverId receiver) const {
  if (settled_ && wanted_.empty()) return false;  // All who have entered are in.
  const auto places = places_.find(receiver);
  return places != places_.end() &&
         std::ranges::any_of(places->second, [&](const ProcessPlace& place) {
           return !settled_ || !own_.at(place).in;
         });
}

std::optional<base::Buffer> ProcessGroups::poll_word(std::size_t most) {
  if (list_due_) {
    base::Buffer list = encode(ProcessWord{ring_, own_list(), true, has_member_set_});
    if (list.size() > most) return std::nullopt;
    list_due_ = false;
    return list;
  }
  if (!settled_ || sent_ == wanted_.size()) return std::nullopt;
  const bool numbered = !std::holds_alternative<StopOrder>(wanted_[sent_]);
  // A ring without any list settles before its quorum is known, but a member's view needs that.
  if (numbered && !epoch_ && !MUTANT("member_enters_before_quorum")) return std::nullopt;
  const bool has_copy = std::holds_alternative<ProcessEnters>(wanted_[sent_]);
  base::Buffer word = encode(ProcessWord{ring_, wanted_[sent_], numbered, has_copy});
  if (word.size() > most) return std::nullopt;
  ++sent_;
  return word;
}

ProcessList ProcessGroups::own_list() const {
  ProcessList list{{}, history_, highest_attempt_};
  for (const auto& [place, own] : own_) {
    const MemberId id{self_, place.number};
    if (!own.in) continue;
    list.processes.push_back(entry_of(place.group, id, groups_.at(place.group).at(id)));
    list.processes.back().copy = own.copy;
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
  } else if (std::ranges::none_of(wanted_, [&](const ProcessWord::Body& wanted) {
               const auto* order = std::get_if<StopOrder>(&wanted);
               return order != nullptr && order->member == *member;
             })) {
    wanted_.emplace_back(StopOrder{*member, reason});
  }
  return true;
}

// ---- The ring ----

void ProcessGroups::on_configuration(const ConfigurationChange& change) {
  const RingId before = std::exchange(view_id_, {change.configuration.id}).configuration;
  transitional_ = change.configuration.kind == ConfigurationKind::transitional;
  if (transitional_) {
    // They may come back, but this member has missed what became of their processes.
    departed_ = {change.departed.begin(), change.departed.end()};
    if (MUTANT("processes_return_as_they_were")) departed_.clear();
    for (const Processor& departed : departed_) known_.erase(departed);
    return;
  }
  if (settled_ || MUTANT("sides_ignore_unsettled_rings")) history_ = 0;
  history_ = digest_with(digest_with(history_, ring_), before);
  departed_.clear();
  ring_ = change.configuration.id;
  members_ = change.configuration.members;
  settled_ = false;
  epoch_.reset();
  has_numbered_list_ = has_list_with_copies_ = ring_uses_copies_ = false;
  withholders_.clear();
  listed_attempt_ = 0;
  told_.clear();
  list_due_ =
      always_lists_ || std::ranges::any_of(own_, [](const auto& own) { return own.second.in; });
  sent_ = 0;
}

void ProcessGroups::on_other(const Processor& sender, const RingId& ring) {
  if (ring == ring_ && !settled_ && told_.count(sender) == 0) hear(sender, {});
}

// The number of an attempt alone does not order the rings: it can repeat, or even fall, after a
// ring that broke before its disks had written it. So the nodes remember the highest one, and the
// ring's sequence breaks ties. In a transitional configuration the other nodes may never learn this
// attempt, but they know its predecessor.
void ProcessGroups::on_quorum(std::uint64_t attempt) {
  CHECK(!epoch_);
  epoch_ = 0;
  if (attempt != 0) {
    const std::uint64_t listed = MUTANT("group_epoch_falls") ? 0 : listed_attempt_;
    highest_attempt_ = std::max({highest_attempt_, listed, attempt});
    epoch_ = std::max(listed, transitional_ ? attempt - 1 : attempt) << 32 |
             std::clamp<std::uint64_t>(ring_.sequence, 1, UINT32_MAX);
  }
  if (settled_) return;
  // A node that has not yet heard of format 13 would otherwise put its groups under the older rules
  // for as long as this ring lasts.
  ring_uses_copies_ = attempt != 0 || has_list_with_copies_;
  if (!ring_uses_copies_ || MUTANT("copy_ids_stay_withheld")) withholders_.clear();
  if (withholders_.empty()) settle();
}

void ProcessGroups::on_word(const Processor& sender, base::Bytes bytes) {
  std::optional<ProcessWord> word = decode_process_word(bytes);
  if (!word) {
    ++malformed_;
    return;
  }
  if (word->ring != ring_ && !MUTANT("process_words_of_any_ring")) return;
  if (word->numbered) {
    always_lists_ = true;
    if (std::holds_alternative<ProcessList>(word->body)) has_numbered_list_ = true;
  }
  std::visit(
      [&]<typename Body>(Body& body) {
        if constexpr (std::is_same_v<Body, ProcessList>) {
          on_list(sender, std::move(body), word->has_copies);
        } else {
          on(sender, std::move(body));
        }
      },
      word->body);
}

void ProcessGroups::on_list(const Processor& sender, ProcessList&& list, bool has_copies) {
  if (settled_) return;
  if (!told_.contains(sender)) {
    const auto has_state = [](const ProcessEntry& entry) {
      return entry.role != base::MemberRole::stateless;
    };
    has_list_with_copies_ |= has_copies;
    if (!has_copies && std::ranges::any_of(list.processes, has_state)) withholders_.insert(sender);
    hear(sender, std::move(list));
  } else if (ring_uses_copies_ && has_copies && withholders_.erase(sender) > 0) {
    told_.at(sender).processes = std::move(list.processes);
    if (withholders_.empty()) settle();
  }
}

void ProcessGroups::hear(const Processor& sender, ProcessList&& list) {
  listed_attempt_ = std::max(listed_attempt_, list.highest_attempt);
  told_.emplace(sender, std::move(list));
  const bool awaits_quorum = has_numbered_list_ && !MUTANT("groups_settle_before_quorum");
  if ((told_.size() >= members_.size() && !awaits_quorum) || MUTANT("groups_settle_early"))
    settle();
}

// The same at all who came here together, since they have the same in the same order.
void ProcessGroups::settle() {
  take_out_lost(remove_surplus());
  put_in_new();
  refresh_copy_ids();
  ++view_id_.number;
  for (const auto& [group, members] : groups_) {
    const std::vector<ReceiverId>& to = local_members(group);
    if (!to.empty()) tell_whole(group, 0, to);
  }
  known_ = {members_.begin(), members_.end()};
  for (const Processor& departed : departed_) known_.erase(departed);
  told_.clear();
  settled_ = true;
  events_.emplace_back(GroupsSettled{ring_});
}

// A merge can overfill a group. All nodes have the same lists, and cut off the same end.
ProcessGroups::Surplus ProcessGroups::remove_surplus() {
  Surplus surplus;
  std::map<GroupKey, std::size_t> sizes;
  for (auto& told : told_) {
    std::vector<ProcessEntry> kept;
    for (ProcessEntry& entry : told.second.processes) {
      if (++sizes[entry.place.group] <= kViewMembersMax || MUTANT("merge_overfills_view")) {
        kept.push_back(std::move(entry));
        continue;
      }
      surplus.emplace(entry.place.group, MemberId{told.first, entry.place.number});
      if (told.first == self_) evict(entry.place);
    }
    told.second.processes = std::move(kept);
  }
  return surplus;
}

void ProcessGroups::evict(const ProcessPlace& place) {
  if (const auto entrant = remove_own(place)) events_.emplace_back(Evicted{entrant->receiver});
}

// Returns nothing if the receiver is gone, or the process has already been evicted.
std::optional<ProcessGroups::Entrant> ProcessGroups::remove_own(const ProcessPlace& place) {
  const auto own = own_.extract(place);
  if (!own) return std::nullopt;
  const Entrant& entrant = own.mapped().entrant;
  if (--of_user_.at(entrant.user) == 0) of_user_.erase(entrant.user);
  if (own.mapped().gone) return std::nullopt;
  (entrant.is_member ? local_members_ : entered_)
      .leave(entrant.receiver, std::span(&place.group, 1));
  places_.at(entrant.receiver).erase(place);
  return entrant;
}

void ProcessGroups::take_out_lost(const Surplus& surplus) {
  for (auto at = groups_.begin(); at != groups_.end();) {
    const GroupKey group = at->first;
    std::vector<GroupProcess> left;
    std::erase_if(at->second, [&](const auto& member) {
      const Processor& node = member.first.node;
      const bool stays = has_stayed(node) && std::ranges::binary_search(members_, node) &&
                         !surplus.contains({group, member.first});
      if (!stays) left.push_back(process_of(member.first, member.second));
      return !stays;
    });
    if (MUTANT("lost_processes_untold")) left.clear();
    if (!left.empty()) tell(group, ViewCause::node_lost, std::move(left), {});
    at = at->second.empty() ? groups_.erase(at) : std::next(at);
  }
}

void ProcessGroups::put_in_new() {
  std::map<GroupKey, std::vector<GroupProcess>> joined;
  for (const Processor& node : members_) {
    if (has_stayed(node)) continue;
    for (ProcessEntry& entry : told_[node].processes) {
      const GroupKey group = entry.place.group;
      const MemberId id{node, entry.place.number};
      const auto [at, is_new] = groups_[group].emplace(id, process_of(std::move(entry)));
      if (is_new) joined[group].push_back(process_of(id, at->second));
    }
  }
  for (auto& [group, processes] : joined)
    tell(group, ViewCause::node_came, {}, std::move(processes));
}

// A node that has just arrived knows only the lists, so the others must take the same ids from
// them.
void ProcessGroups::refresh_copy_ids() {
  for (const auto& [node, list] : told_) {
    for (const ProcessEntry& entry : list.processes) {
      const auto group = groups_.find(entry.place.group);
      if (group == groups_.end()) continue;
      const auto member = group->second.find({node, entry.place.number});
      if (member != group->second.end()) member->second.copy = entry.copy;
    }
  }
  without_copy_id_.clear();
  for (const auto& [group, members] : groups_) {
    for (const auto& [id, process] : members) {
      if (process.lacks_copy_id()) ++without_copy_id_[group];
    }
  }
}

void ProcessGroups::on(const Processor& sender, ProcessEnters&& word) {
  if (!settled_) return;
  const ProcessPlace place = word.process.place;
  if (sender == self_) applied_own();
  Members& members = groups_[place.group];
  if (members.size() >= kViewMembersMax) {
    if (sender == self_) evict(place);
    return;
  }
  const auto [at, is_new] =
      members.emplace(MemberId{sender, place.number}, process_of(std::move(word.process)));
  if (!is_new) {
    ++malformed_;
    return;
  }
  if (at->second.lacks_copy_id()) ++without_copy_id_[place.group];
  const GroupProcess process = process_of(at->first, at->second);
  tell_change(place.group, ViewCause::entered, process);
  if (sender == self_) {
    Own& own = own_.at(place);
    own.in = true;
    const ReceiverId receiver = own.entrant.receiver;
    at->second.receiver = receiver;
    at->second.is_member = own.entrant.is_member;
    if (!own.gone) {
      (own.entrant.is_member ? local_members_ : entered_)
          .join(receiver, std::span(&place.group, 1));
      if (own.entrant.is_member) tell_whole(place.group, place.number, {receiver});
    }
  }
  tell(place.group, ViewCause::entered, {}, {process});
}

void ProcessGroups::on(const Processor& sender, ProcessLeaves&& word) {
  if (!settled_) return;
  const ProcessPlace& place = word.place;
  if (sender == self_) applied_own();
  const auto group = groups_.find(place.group);
  if (group == groups_.end()) return;
  const auto member = group->second.extract(MemberId{sender, place.number});
  if (!member) return;  // It has been evicted.
  if (member.mapped().lacks_copy_id() && --without_copy_id_.at(place.group) == 0)
    without_copy_id_.erase(place.group);
  const GroupProcess process = process_of(member.key(), member.mapped());
  const ViewCause cause = word.ended ? ViewCause::ended : ViewCause::left;
  tell_change(place.group, cause, process);
  std::optional<ReceiverId> leaver;
  if (sender == self_) {
    const std::optional<Entrant> entrant = remove_own(place);
    if (entrant && !entrant->is_member) leaver = entrant->receiver;
  }
  tell(place.group, cause, {process}, {}, leaver);
  if (group->second.empty()) groups_.erase(group);
}

void ProcessGroups::on(const Processor& sender, StopOrder&& word) {
  if (!settled_) return;
  if (sender == self_) applied_own();
  if (word.member == self_) stop_order_ = std::move(word.reason);
}

// Own words come back in the order in which they were sent.
void ProcessGroups::applied_own() {
  CHECK(sent_ > 0);
  --sent_;
  wanted_.pop_front();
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
  view.members.reserve(groups_.at(group).size());
  for (const auto& [id, process] : groups_.at(group))
    view.members.push_back(process_of(id, process));
  for (auto* list : {&view.members, &view.left, &view.joined}) {
    if (!std::is_sorted(list->begin(), list->end())) std::sort(list->begin(), list->end());
  }
  events_.emplace_back(std::move(view));
}

void ProcessGroups::tell_change(const GroupKey& group, ViewCause cause,
                                const GroupProcess& process) {
  const std::vector<ReceiverId>& to = local_members(group);
  if (!to.empty() || !MUTANT("views_numbered_locally")) ++view_id_.number;
  if (!to.empty())
    events_.emplace_back(
        ViewChange{view_id_, transitional_, cause, process, to, uses_grants(group)});
}

void ProcessGroups::tell_whole(const GroupKey& group, std::uint64_t own_number,
                               std::vector<ReceiverId> to) {
  WholeView view{view_id_, transitional_, epoch_.value_or(0), own_number, {}, std::move(to)};
  view.uses_grants = uses_grants(group);
  std::map<std::uint64_t, std::uint8_t> sides;
  for (const auto& [id, process] : groups_.at(group)) {
    view.members.push_back(process_of(id, process));
    if (settled_) continue;
    // A node whose list has no history is a side of its own.
    const std::uint64_t history = told_[id.node].history;
    const auto next = static_cast<std::uint8_t>(sides.size());
    view.members.back().side =
        sides.try_emplace(history != 0 ? history : base::value(id.node.node), next).first->second;
  }
  events_.emplace_back(std::move(view));
}

std::optional<ProcessGroupEvent> ProcessGroups::poll_event() {
  if (events_.empty()) return std::nullopt;
  ProcessGroupEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

const ProcessGroups::Members* ProcessGroups::members_of(const GroupKey& group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? nullptr : &found->second;
}

std::vector<ProcessGroups::Found> ProcessGroups::find_behind(const ProcessPlace& after,
                                                             const Processor& node,
                                                             std::size_t most) const {
  using Position = std::tuple<Processor, std::uint32_t, std::uint64_t>;
  std::vector<Found> found;
  for (auto group = groups_.lower_bound(after.group); group != groups_.end(); ++group) {
    const bool same = group->first == after.group;
    std::vector<Position> positions;
    auto at = same ? group->second.lower_bound({node, 0}) : group->second.begin();
    for (; at != group->second.end(); ++at) {
      const MemberId& id = at->first;
      if (positions.size() > most && id.node != std::get<Processor>(positions.back())) break;
      const Position position{id.node, at->second.pid, id.number};
      if (!same || position > Position{node, after.pid, after.number})
        positions.push_back(position);
    }
    std::ranges::sort(positions);
    for (const auto& [of_node, pid, number] : positions) {
      if (found.size() >= most) return found;
      const MemberId id{of_node, number};
      found.push_back({entry_of(group->first, id, group->second.at(id)), of_node});
    }
  }
  return found;
}

}  // namespace evs
