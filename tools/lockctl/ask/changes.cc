#include "tools/lockctl/ask/changes.h"

#include <liblock/members.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "base/os/wall_clock.h"
#include "liblock/api/ask.h"

namespace tools::lockctl {
namespace {

constexpr std::chrono::milliseconds kAskAgain(50);

lock_member_wish wish_of(const ChangeMembersOptions& options) {
  lock_member_wish wish{};
  wish.change = static_cast<lock_member_change>(options.change);
  wish.node = options.node;
  wish.votes = options.votes;
  wish.witness = options.witness ? 1 : 0;
  wish.address = options.address.c_str();
  wish.second_address = options.second_address.c_str();
  wish.from = options.from;
  wish.only_try = options.dry_run ? 1 : 0;
  return wish;
}

protocol::NameMember named_wish_of(const ChangeMembersOptions& options) {
  protocol::NameMember wish;
  wish.node = protocol::NodeId{options.node};
  wish.name = options.name;
  wish.add = options.change == ChangeMembersOptions::Change::add;
  wish.votes = options.votes;
  wish.witness = options.witness;
  wish.address = options.address;
  wish.second_address = options.second_address;
  wish.from = options.from;
  wish.only_try = options.dry_run;
  return wish;
}

base::Result<protocol::ChangeAnswer, int> ask_once(lock_client* client,
                                                   const protocol::Request& request) {
  protocol::ChangeAnswer answer;
  const int error = liblock::ask<protocol::ChangeAnswer>(client, request, [&](const auto& told) {
    answer = told;
    return 0;
  });
  if (error != 0) return base::error(error);
  return answer;
}

base::Result<protocol::ChangeAnswer, int> ask_for_change(lock_client* client,
                                                         const ChangeMembersOptions& options) {
  if (!options.name.empty()) return ask_once(client, named_wish_of(options));
  const lock_member_wish wish = wish_of(options);
  lock_member_answer answer{};
  const int error = lock_change_members(client, &wish, &answer);
  if (error != 0) return base::error(error);
  return protocol::ChangeAnswer{0, static_cast<protocol::ChangeOutcome>(answer.outcome),
                                answer.version, std::string(answer.text.data, answer.text.len)};
}

// Returns true if the node is outside the primary component and reports no obstacle that an
// administrator must remove, such as having been removed from the cluster.
bool awaits_majority(lock_client* client) {
  bool waiting = false;
  int error =
      liblock::ask<protocol::Status>(client, protocol::StatusQuery{}, [&](const auto& status) {
        waiting = !status.primary;
        return 0;
      });
  if (error != 0 || !waiting) return false;
  error =
      liblock::ask<protocol::ClusterView>(client, protocol::ClusterQuery{}, [&](const auto& view) {
        waiting = view.waits.empty();
        return 0;
      });
  return error == 0 && waiting;
}

std::string advice_if_unnamed(Query& query, std::uint32_t node) {
  const auto list = query.members();
  if (!list || !list->names || !name_in(*list->names, protocol::NodeId{node}).empty()) return "";
  return ". The node has no name, probably because another member has its host name; run: lockctl "
         "members set-name " +
         std::to_string(node) + " NAME";
}

// Requests a change of this version of the members, or of any version if it is 0.
using ChangeRequest = std::function<base::Result<protocol::ChangeAnswer, int>(std::uint32_t from)>;

base::Result<MembersChanged, Failure> await_change(Query& query, std::uint32_t from,
                                                   base::Duration wait, const Progress& progress,
                                                   const ChangeRequest& ask) {
  using protocol::ChangeOutcome;
  const auto end = std::chrono::steady_clock::now() + wait;
  std::string told;
  std::optional<std::uint32_t> first_version;
  for (;;) {
    // The other nodes may finish a change that is under way while this one is briefly cut off. The
    // majority can be lost or regained between two requests, so check both before and after.
    const bool started = first_version.has_value();
    const bool was_cut_off = started && awaits_majority(query.client());
    const auto answer = ask(from);
    if (!answer) return base::error(query.failure(answer.error()));
    const std::string& said = answer->text;
    if (!first_version) first_version = answer->version;
    const bool cut_off = started && answer->outcome == ChangeOutcome::refused &&
                         (was_cut_off || awaits_majority(query.client()));
    if (answer->outcome == ChangeOutcome::refused && !cut_off)
      return base::error(Failure{kBusy, "refused: " + said});
    if (answer->outcome != ChangeOutcome::under_way && !cut_off) {
      const bool done = answer->outcome == ChangeOutcome::done;
      return MembersChanged{done, answer->version, said, done && answer->version != first_version};
    }
    if (said != told) progress(told = said);
    // What it has asked for is a change of this version; another one may come first.
    if (from == 0) from = answer->version;
    if (std::chrono::steady_clock::now() >= end) {
      return base::error(Failure{
          kBusy, "timed out: " + said + ". The change may still take effect; see lockctl members"});
    }
    std::this_thread::sleep_for(kAskAgain);
  }
}

template <typename Request>
base::Result<MembersChanged, Failure> carry_out(Query& query, Request request, std::uint32_t from,
                                                base::Duration wait, const Progress& progress) {
  const auto ask = [&](std::uint32_t version) -> base::Result<protocol::ChangeAnswer, int> {
    request.from = version;
    return ask_once(query.client(), request);
  };
  return await_change(query, from, wait, progress, ask);
}

}  // namespace

base::Result<MembersChanged, Failure> apply_change(Query& query, ChangeMembersOptions options,
                                                   const Progress& progress) {
  const bool keeps_one_address = options.change == ChangeMembersOptions::Change::set_addresses &&
                                 options.second_address.empty();
  if (!options.node_name.empty() || keeps_one_address) {
    const auto list = query.members();
    if (!list) return base::error(list.error());
    const auto id =
        options.node_name.empty() ? options.node : member_called(*list, options.node_name);
    if (!id) return base::error(id.error());
    options.node = *id;
    const protocol::ClusterNode* node = find_node(*list, *id);
    if (keeps_one_address && node != nullptr && !node->second_address.empty()) {
      if (options.address != node->address && options.address != node->second_address) {
        return base::error(
            Failure{kBusy,
                    "refused: the node would lose its second network. Specify both addresses or, "
                    "to drop a network, only the address that remains"});
      }
      progress("node " + std::to_string(*id) + " will have only one network");
    }
  }
  auto result = await_change(query, options.from, options.wait, progress, [&](std::uint32_t from) {
    options.from = from;
    return ask_for_change(query.client(), options);
  });
  if (result && result->done && options.change == ChangeMembersOptions::Change::add)
    result->text += advice_if_unnamed(query, options.node);
  return result;
}

base::Result<protocol::ChangeAnswer, Failure> propose_change(Query& query,
                                                             const ChangeMembersOptions& options) {
  return ask_for_change(query.client(), options).transform_error([&](int error) {
    return query.failure(error);
  });
}

base::Result<MembersChanged, Failure> apply_change(Query& query, const BanOptions& options,
                                                   const Progress& progress) {
  return carry_out(query,
                   protocol::ChangeBan{0, {options.agent}, options.banned, 0, options.dry_run},
                   options.from, options.wait, progress);
}

base::Result<MembersChanged, Failure> apply_change(Query& query, const RaiseTokensOptions& options,
                                                   const Progress& progress) {
  const std::uint64_t above =
      options.above.value_or(base::TokenClock().ceiling(base::read_wall_clock()));
  if (!options.above && above == 0)
    return base::error(Failure{kConfig, "this machine's clock is wrong; set it, or use --above"});
  if (const auto supported = query.check_format(); !supported)
    return base::error(supported.error());
  return carry_out(query, protocol::RaiseTokens{0, above, 0, options.dry_run}, options.from,
                   options.wait, progress);
}

base::Result<MembersChanged, Failure> apply_change(Query& query, const RetainOptions& options,
                                                   const Progress& progress) {
  const base::RetainingLockspace& wanted = options.lockspace;
  const auto before = query.failures(wanted.name, {}, 0);
  auto result =
      carry_out(query, protocol::SetRetention{0, wanted, !options.off, 0, options.dry_run},
                options.from, options.wait, progress);
  if (!result || options.off || !before || before->marks.empty()) return result;
  using Mark = base::RetainingLockspace;
  for (const auto& [option, name] :
       {std::pair{&Mark::dead_writers, "--dead-writers"}, std::pair{&Mark::repair, "--repair"},
        std::pair{&Mark::exceptions, "--exceptions"},
        std::pair{&Mark::trust_exits, "--trust-exits"},
        std::pair{&Mark::members_only, "--members-only"}}) {
    if (before->marks.front().lockspace.*option && !(wanted.*option))
      result->text += std::string("; this removes its option ") + name;
  }
  return result;
}

base::Result<MembersChanged, Failure> apply_change(Query& query,
                                                   const protocol::RestoreSettings& settings,
                                                   const Progress& progress) {
  return carry_out(query, settings, 0, ChangeMembersOptions{}.wait, progress);
}

// The wish has all rules as they are to be: asked again, it means the same.
base::Result<MembersChanged, Failure> apply_change(Query& query, const ChangeRulesOptions& options,
                                                   const Progress& progress) {
  auto now = query.rules();
  if (!now) return base::error(now.error());
  auto wanted = changed(std::move(now->rules), options);
  if (!wanted) return base::error(Failure{kBusy, "refused: " + wanted.error()});
  protocol::ChangeMember wish;
  wish.change = protocol::MemberChange::set_rules;
  wish.only_try = options.dry_run;
  wish.rules = std::move(*wanted);
  return carry_out(query, std::move(wish), options.from != 0 ? options.from : now->version,
                   options.wait, progress);
}

base::Result<std::vector<base::AccessRule>, std::string> changed(
    std::vector<base::AccessRule> rules, const ChangeRulesOptions& change) {
  // The first rule that fits decides, so a second copy of a rule would never count.
  if (const auto same = std::ranges::find(rules, change.rule); change.add && same != rules.end()) {
    if (change.number == 0 || same - rules.begin() < std::ptrdiff_t{change.number}) return rules;
    rules.erase(same);
  }
  const std::size_t last = rules.size() + (change.add ? 1 : 0);
  const std::size_t number = change.number == 0 ? last : change.number;
  if (number > last) {
    const std::string count = rules.size() == 1
                                  ? "there is 1 rule"
                                  : "there are " + std::to_string(rules.size()) + " rules";
    return base::error(count + ", so there can be no rule " + std::to_string(number) +
                       "; see lockctl rules");
  }
  if (!change.add) {
    rules.erase(rules.begin() + static_cast<std::ptrdiff_t>(number - 1));
    return rules;
  }
  if (last > base::kAccessRulesMax) {
    return base::error("a cluster can have at most " + std::to_string(base::kAccessRulesMax) +
                       " rules; remove one first");
  }
  rules.insert(rules.begin() + static_cast<std::ptrdiff_t>(number - 1), change.rule);
  if (const std::size_t bytes = base::bytes_of(rules); bytes > base::kAccessRulesBytesMax) {
    return base::error("the rules would take " + std::to_string(bytes) +
                       " bytes in total; the limit is " +
                       std::to_string(base::kAccessRulesBytesMax) +
                       ". Remove some, or combine several into one with a '*'");
  }
  return rules;
}

}  // namespace tools::lockctl
