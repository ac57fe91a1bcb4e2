#include "tools/lockctl/admin/group_copies.h"

#include <liblock/group.h>

#include <algorithm>
#include <cstddef>
#include <utility>

#include "liblock/reports/name.h"
#include "tools/lockctl/common/polling.h"

namespace tools::lockctl {
namespace {

using protocol::CopyState;
using protocol::ListedCopy;

const char* word_of(CopyState state) {
  constexpr const char* kWords[] = {"stateless", "unprotected", "unlisted", "incomplete",
                                    "complete",  "absent",      "running"};
  return kWords[static_cast<std::size_t>(state)];
}

std::string id_text(const base::MemberId& member) {
  const lock_group_member_id id{value(member.node.node), value(member.node.incarnation),
                                member.number};
  char written[LOCK_GROUP_ID_TEXT_BYTES];
  return {written, lock_group_member_id_text(&id, written, sizeof written)};
}

Cell copy_cell(const ListedCopy& one) {
  return one.copy == 0 ? Cell{"-", Json()} : cell::word(hexadecimal(one.copy));
}

constexpr Column<ListedCopy> kCopyColumns[] = {
    {"GROUP", "group", [](const ListedCopy& one) { return cell::name(group_name(one.group)); }},
    {"NODE", "node",
     [](const ListedCopy& one) { return cell::count(value(one.member.node.node)); }},
    {"PID", "pid", [](const ListedCopy& one) { return cell::count(one.pid); }},
    {"PROGRAM", "name", [](const ListedCopy& one) { return cell::name(one.name); }},
    {nullptr, "member", [](const ListedCopy& one) { return cell::word(id_text(one.member)); }},
    {"COPY", "copy", copy_cell},
    {"STATE", "state", [](const ListedCopy& one) { return cell::word(word_of(one.state)); }},
    {"REJOINS", "rejoins", [](const ListedCopy& one) { return cell::flag(one.rejoins); }},
    {"GENERATION", "generation",
     [](const ListedCopy& one) { return cell::number(one.generation); }},
};

bool is_away(const ListedCopy& one) {
  return one.state == CopyState::absent || one.state == CopyState::running;
}

bool is_awaited(const ListedCopy& one) {
  return is_away(one) || one.state == CopyState::incomplete;
}

std::string copy_in_words(const ListedCopy& one) {
  return "copy " + hexadecimal(one.copy) + " of " + printable(group_name(one.group)) + " (" +
         printable(one.name) + ", node " + base::to_string(one.member.node.node) + ", pid " +
         std::to_string(one.pid) + ")";
}

base::Result<CopyList, Failure> try_listing(const GroupsOptions& options,
                                            const std::string& socket) {
  const auto query = Query::connect(socket);
  if (!query) return base::error(query.error());
  auto copies = query->copies(options.group);
  if (!copies) return base::error(copies.error());
  const auto awaited = std::ranges::find_if(*copies, is_awaited);
  if (!options.wait || awaited == copies->end()) return CopyList{std::move(*copies)};
  const auto more = std::ranges::count_if(*copies, is_awaited) - 1;
  return base::error(Failure{
      kBusy, copy_in_words(*awaited) + " is still " +
                 (awaited->state == CopyState::incomplete ? "incomplete" : "absent") +
                 (more == 0 ? "" : " (" + std::to_string(more + 1) + " copies are not complete)") +
                 "; see \"lockctl groups\""});
}

AdminReport report_on_give_up(const std::vector<ListedCopy>& wanted,
                              const std::vector<ListedCopy>& now) {
  AdminReport report{false, {}, {{"given_up", Json::array()}}};
  for (const ListedCopy& one : wanted) {
    if (std::ranges::contains(now, one.copy, &ListedCopy::copy)) {
      report.lines.push_back("The " + copy_in_words(one) + " has returned.");
      continue;
    }
    report.changed = true;
    report.lines.push_back("Gave up " + copy_in_words(one) + ".");
    report.details["given_up"].push_back(liblock::reports::json_of(kCopyColumns, one));
  }
  return report;
}

}  // namespace

std::string text_of(const CopyList& list) {
  if (list.copies.empty()) return "There are no members that have a state or that rejoin.\n";
  return table(kCopyColumns, list.copies);
}

std::string json_of(const CopyList& list) {
  return line({{"members", liblock::reports::json_of(kCopyColumns, list.copies)}});
}

base::Result<CopyList, Failure> list_copies(const GroupsOptions& options,
                                            const std::string& socket) {
  for (const Polling polling(options.wait.value_or(base::Duration(0)));;) {
    auto list = try_listing(options, socket);
    if (list) return list;
    const int code = list.error().exit_code;
    if ((code != kBusy && code != kUnavailable) || !polling.pause()) return list;
  }
}

AdminResult give_up_copies(Query& query, const GiveUpOptions& options) {
  auto wanted = query.copies(options.group);
  if (!wanted) return base::error(wanted.error());
  std::erase_if(*wanted, [&](const ListedCopy& one) {
    return one.state != CopyState::absent || (options.copy != 0 && one.copy != options.copy);
  });
  const auto answer = query.give_up(options.group, options.copy);
  if (!answer) return base::error(answer.error());
  if (answer->outcome == protocol::ChangeOutcome::refused)
    return base::error(Failure{kBusy, "refused: " + answer->text});
  const auto remains = [&](const ListedCopy& one) {
    return is_away(one) && std::ranges::contains(*wanted, one.copy, &ListedCopy::copy);
  };
  const Polling polling(options.wait);
  do {
    const auto now = query.copies(options.group);
    if (now && std::ranges::none_of(*now, remains)) return report_on_give_up(*wanted, *now);
    if (!now && now.error().error != LOCK_ERROR_NOT_QUORATE) return base::error(now.error());
  } while (polling.pause());
  return base::error(Failure{kBusy,
                             "the copies have not been given up yet; see \"lockctl groups\", and "
                             "run the command again if they are still absent"});
}

}  // namespace tools::lockctl
