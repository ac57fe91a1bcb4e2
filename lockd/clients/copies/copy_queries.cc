#include "lockd/clients/copies/copy_queries.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

using protocol::CopyState;
using protocol::ListedCopy;

constexpr std::size_t kGiveUpsMax = 16;

template <typename Map>
std::optional<base::GroupKey> first_after(const Map& groups, const base::GroupKey& after) {
  const auto next = groups.upper_bound(after);
  return next == groups.end() ? std::nullopt : std::optional(next->first);
}

bool is_listed_without_record(const evs::ProcessGroups::Members* members) {
  return members != nullptr && std::ranges::any_of(*members, [](const auto& member) {
           return member.second.has_state() || member.second.copy.rejoins;
         });
}

}  // namespace

bool is_known_to_run(const CopyEntry& entry, const Instances& instances) {
  return entry.is_running && std::ranges::count(instances.configuration().members,
                                                entry.member.node.node, &base::Processor::node) > 0;
}

std::vector<ListedCopy> CopyQueries::list(const base::GroupKey& group,
                                          const GroupRecord* record) const {
  static const evs::ProcessGroups::Members kNone;
  const evs::ProcessGroups::Members* found = instances_.processes().members_of(group);
  const evs::ProcessGroups::Members& members = found != nullptr ? *found : kNone;
  const bool uses_grants = instances_.processes().uses_grants(group);
  std::vector<ListedCopy> rows;
  std::set<std::uint64_t> present;
  for (const auto& [id, process] : members) {
    const base::CopyId& copy = process.copy;
    const CopyEntry* entry = record != nullptr ? record->find(copy.number) : nullptr;
    if (entry != nullptr && copy.connection < entry->id.connection) entry = nullptr;
    if (entry != nullptr) present.insert(copy.number);
    const bool is_complete = entry != nullptr && entry->member == id &&
                             entry->complete_in == record->generation &&
                             entry->generation == record->generation;
    const CopyState state = !process.has_state() ? CopyState::stateless
                            : !uses_grants       ? CopyState::unprotected
                            : record == nullptr  ? CopyState::unlisted
                            : is_complete        ? CopyState::complete
                                                 : CopyState::incomplete;
    rows.push_back({group, id, copy.number, process.pid, process.name, state, copy.rejoins,
                    entry != nullptr ? entry->generation : 0});
  }
  if (record == nullptr) return rows;
  for (const auto& [number, entry] : record->entries) {
    if (present.contains(number) || members.contains(entry.member)) continue;
    const CopyState state =
        is_known_to_run(entry, instances_) ? CopyState::running : CopyState::absent;
    rows.push_back({group, entry.member, number, entry.pid, entry.name, state, entry.id.rejoins,
                    entry.generation});
  }
  if (rows.size() > members.size()) std::ranges::stable_sort(rows, {}, &ListedCopy::member);
  return rows;
}

protocol::Copies CopyQueries::answer(const State* table, const Peer& peer,
                                     const protocol::CopiesQuery& query) const {
  protocol::Copies page{query.query, table != nullptr, {}};
  if (table == nullptr) return page;
  const Reader reader(access_, peer);
  const evs::ProcessGroups& processes = instances_.processes();
  for (std::optional<base::GroupKey> group = query.after_group; group;) {
    const GroupRecord* record = table->group_copies().find(*group);
    if ((record != nullptr || is_listed_without_record(processes.members_of(*group))) &&
        reader.may_see_group(*group)) {
      for (ListedCopy& row : list(*group, record)) {
        if (*group == query.after_group && row.member <= query.after_member) continue;
        page.copies.push_back(std::move(row));
        if (page.copies.size() == protocol::kCopiesPerPage) return page;
      }
    }
    const auto entered = first_after(processes.groups(), *group);
    const auto recorded = first_after(table->group_copies().all(), *group);
    group = entered && recorded ? std::min(entered, recorded) : entered ? entered : recorded;
  }
  return page;
}

base::Result<UpdateCopies, std::string> CopyQueries::plan(
    const State* table, const protocol::GiveUpCopies& request) const {
  const auto refusal = [](const char* why) { return base::error(std::string(why)); };
  if (table == nullptr)
    return refusal("this node has no quorum; try again later, or on another node");
  UpdateCopies command{request.group, {}, {}, UpdateCopies::Cause::given_up};
  bool has_running = false;
  bool has_present = false;
  for (const ListedCopy& row : list(request.group, table->group_copies().find(request.group))) {
    if (row.copy == 0 || (request.copy != 0 && row.copy != request.copy)) continue;
    if (row.state == CopyState::absent) {
      command.ends.push_back({row.copy, row.generation});
    } else {
      (row.state == CopyState::running ? has_running : has_present) = true;
    }
  }
  if (command.ends.size() > UpdateCopies::kEndsMax) command.ends.resize(UpdateCopies::kEndsMax);
  if (!command.ends.empty()) return command;
  if (has_running)
    return refusal("the process of the absent copy is still running; let it rejoin, or end it");
  if (request.copy == 0) return refusal("the group has no absent copy");
  return refusal(has_present ? "this copy is present in the group; end its program instead"
                             : "the group has no such copy; see 'lockctl groups'");
}

protocol::ChangeAnswer CopyQueries::answer(Instant now, const State* table, const Peer& peer,
                                           const protocol::GiveUpCopies& request) {
  const auto refusal = [&](std::string why) {
    why.resize(std::min(why.size(), protocol::kAdviceBytesMax));
    return protocol::ChangeAnswer{request.query, protocol::ChangeOutcome::refused, 0,
                                  std::move(why)};
  };
  if (auto why = access_.group_refusal(peer, request.group, "")) {
    ++statistics_.requests_denied;
    return refusal(std::move(*why));
  }
  const auto command = plan(table, request);
  if (!command) return refusal(command.error());
  std::erase_if(commands_, [&](std::uint64_t number) { return !replica_.is_pending(number); });
  if (commands_.size() >= kGiveUpsMax || !replica_.submit(now, *command))
    return refusal("this daemon is busy; try again");
  commands_.push_back(replica_.last_command());
  const std::size_t count = command->ends.size();
  connections_.report(CopiesGivenUp{request.group, command->cause, count, peer});
  return {request.query, protocol::ChangeOutcome::under_way, 0,
          "giving up " + std::to_string(count) + (count == 1 ? " absent copy" : " absent copies")};
}

}  // namespace lockd
