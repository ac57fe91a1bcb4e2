#include "lockd/admin/caller_command.h"

#include <algorithm>
#include <iterator>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;
using Planned = base::Result<base::LockApiChange, std::string>;

CallerPlan plan_addition(std::string caller, std::function<base::TokenHash()> draw_token,
                         NewAuthority new_authority) {
  return [caller = std::move(caller), draw_token = std::move(draw_token),
          new_authority = std::move(new_authority),
          last = base::LockApiChange()](const base::LockApi& api) mutable -> Planned {
    if (last.added.empty() || !MUTANT("caller_token_drawn_once"))
      last.added = {{caller, draw_token()}};
    if (!api.authorities.empty()) return base::LockApiChange{last.added};
    auto authority = new_authority();
    if (!authority) return base::error(authority.error());
    base::ApiListener listener = api.listener;
    listener.is_enabled = true;
    return base::LockApiChange{last.added, {}, listener, std::move(*authority)};
  };
}

CallerPlan plan_removal(std::string caller, std::string id) {
  return [caller = std::move(caller), id = std::move(id),
          change = base::LockApiChange()](const base::LockApi& api) mutable -> Planned {
    if (!change.removed.empty() && !MUTANT("caller_removed_by_name")) return change;
    std::ranges::copy_if(api.tokens, std::back_inserter(change.removed), [&](const auto& token) {
      return token.caller == caller && (id.empty() || token.id() == id);
    });
    if (!change.removed.empty()) return change;
    return base::error((api.has_caller(caller) ? "the caller has no token with that id"
                                               : "there is no such caller") +
                       std::string("; see \"lockctl callers list\""));
  };
}

CallerPlan plan_restore(std::vector<base::CallerToken> tokens) {
  return [tokens = std::move(tokens)](const base::LockApi& api) -> Planned {
    base::LockApiChange change;
    for (const base::CallerToken& token : tokens) {
      if (std::ranges::count(api.tokens, token) == 0) change.added.push_back(token);
    }
    if (!MUTANT("restore_replaces_callers")) return change;
    for (const base::CallerToken& token : api.tokens) {
      if (std::ranges::count(tokens, token) == 0) change.removed.push_back(token);
    }
    return change;
  };
}

void CallerCommand::on_list(base::Instant sent, const protocol::CallerList& list) {
  const bool is_recent = list.age && (*list.age <= base::elapsed_at_least(began_, sent) ||
                                      MUTANT("caller_command_reads_old_list"));
  if (!is_recent || (!list.is_done && !MUTANT("caller_command_reads_before_done"))) return;
  // The refusal may have come from a moment without a quorum, so the request gets a second chance.
  if (request_ && list.version == request_->from) {
    is_reading_ = false;
    if (refusals_.size() > 1) result_ = base::error(refusals_.back());
    return;
  }
  if (request_ && base::changed(list.api, request_->change) == list.api) {
    read_ = list.api;
    return succeed(list.version);
  }
  read_ = list.api;
  const Planned change = plan_(read_);
  const auto after = change.and_then([&](const auto& one) { return base::changed(read_, one); });
  if (!after) {
    result_ = base::error(after.error());
  } else if (*after == read_) {
    result_ = Success{*change, read_, list.version, false};
  } else {
    request_ = {0, list.version, *change};
    refusals_.clear();
    is_reading_ = false;
  }
}

void CallerCommand::on_answer(const protocol::ChangeAnswer& answer) {
  if (answer.outcome == protocol::ChangeOutcome::done) return succeed(answer.version);
  if (answer.outcome == protocol::ChangeOutcome::under_way &&
      MUTANT("caller_command_succeeds_before_done"))
    return succeed(answer.version);
  if (answer.outcome != protocol::ChangeOutcome::refused) return;
  refusals_.push_back(answer.text);
  is_reading_ = true;
}

void CallerCommand::succeed(std::uint32_t version) {
  result_ = Success{request_->change, *base::changed(read_, request_->change), version, true};
}

}  // namespace lockd
