#include "liblock/client/questions.h"

#include <string_view>
#include <utility>
#include <variant>

namespace liblock {
namespace {

bool fits(std::string_view text, std::size_t most) {
  return text.size() <= most;
}

// What can be asked at any time. An EVS instance asks otherwise.
template <typename Message>
bool can_be_asked(const Message& message) {
  return requires {
    message.query;
  }
  &&!std::is_same_v<Message, protocol::EvsJoin> && !std::is_same_v<Message, protocol::EvsLeave> &&
      !std::is_same_v<Message, protocol::EvsEnter> && !std::is_same_v<Message, protocol::EvsExit> &&
      !std::is_same_v<Message, protocol::EvsFollow> &&
      !std::is_same_v<Message, protocol::GroupEnter>;
}
bool can_be_asked(const protocol::List& list) {
  return fits(list.lockspace, protocol::kLockspaceBytesMax) &&
         fits(list.prefix, protocol::kResourceBytesMax);
}
bool can_be_asked(const protocol::Show& show) {
  return protocol::within(show.lockspace, protocol::kLockspaceBytesMax) &&
         protocol::within(show.resource, protocol::kResourceBytesMax);
}
bool can_be_asked(const protocol::LocksQuery& query) {
  return protocol::within(query.lockspace, protocol::kLockspaceBytesMax) &&
         protocol::within(query.resource, protocol::kResourceBytesMax);
}
bool can_be_asked(const protocol::BarriersQuery& barriers) {
  return fits(barriers.lockspace, protocol::kLockspaceBytesMax) &&
         fits(barriers.after_lockspace, protocol::kLockspaceBytesMax) &&
         fits(barriers.after_barrier, protocol::kBarrierNameBytesMax);
}
bool can_be_asked(const protocol::ChangeMember& wish) {
  return wish.rules.size() <= base::kAccessRulesMax &&
         base::bytes_of(wish.rules) <= base::kAccessRulesBytesMax;
}
bool can_be_asked(const protocol::NameMember& wish) {
  return protocol::within(wish.name, base::kNodeNameBytesMax) &&
         fits(wish.address, protocol::kTextBytesMax) &&
         fits(wish.second_address, protocol::kTextBytesMax);
}
bool can_be_asked(const protocol::ChangeBan& change) {
  return protocol::within(change.agent.name, base::kAgentNameBytesMax);
}
bool can_be_asked(const protocol::RestoreSettings& settings) {
  return settings.rules.size() <= base::kAccessRulesMax &&
         base::bytes_of(settings.rules) <= base::kAccessRulesBytesMax &&
         settings.names.size() <= protocol::kMembersMax &&
         settings.bans.size() <= base::kAgentBansMax &&
         settings.retaining.size() <= base::kRetainingLockspacesMax;
}
bool can_be_asked(const protocol::ChangeCallers& request) {
  return base::LockApi{{}, {}, request.change.added}.list_bytes() <= base::kCallerListBytesMax &&
         request.change.added.size() <= base::kCallerTokensMax;
}
bool can_be_asked(const protocol::AdminCall& call) {
  return fits(call.data, protocol::kAdminBytesMax);
}
bool can_be_asked(const protocol::LeasesQuery& leases) {
  return leases.sessions.size() <= protocol::kShowLocksMax;
}
bool can_be_asked(const protocol::WaitTimesQuery& query) {
  return query.sessions.size() <= protocol::kShowLocksMax;
}
bool can_be_asked(const protocol::SetRetention& change) {
  return protocol::within(change.lockspace.name, protocol::kLockspaceBytesMax);
}
bool can_be_asked(const protocol::RetentionQuery& query) {
  return fits(query.lockspace, protocol::kLockspaceBytesMax);
}
bool can_be_asked(const protocol::RangesQuery& query) {
  return query.locks.size() <= protocol::kShowLocksMax;
}
bool can_be_asked(const protocol::Watch& watch) {
  return fits(watch.lockspace, protocol::kLockspaceBytesMax) &&
         fits(watch.resource, protocol::kResourceBytesMax);
}

// This client always asks for the detailed form of these answers.
void ask_for_details(protocol::Request& question) {
  if (auto* show = std::get_if<protocol::Show>(&question)) show->detailed = true;
  if (auto* processes = std::get_if<protocol::EvsProcessesQuery>(&question))
    processes->detailed = true;
  if (auto* retention = std::get_if<protocol::RetentionQuery>(&question))
    retention->detailed = true;
}

}  // namespace

base::Result<std::uint32_t, CallError> Questions::ask(protocol::Request question) {
  if (common_.over()) return base::error(CallError::disabled);
  if (asked_.size() >= kQueriesMax) return base::error(CallError::limit);
  const std::uint32_t id = ++last_;
  if (!std::visit([](const auto& one) { return can_be_asked(one); }, question)) {
    return base::error(CallError::invalid);
  }
  if (std::holds_alternative<protocol::Watch>(question)) {
    if (watch_) return base::error(CallError::limit);
    watch_ = id;
  }
  std::visit(
      [&](auto& one) {
        if constexpr (requires { one.query = id; }) one.query = id;
      },
      question);
  ask_for_details(question);
  asked_.emplace(id, Question{std::move(question)});
  common_.to_send = true;
  return id;
}

void Questions::forget(std::uint32_t query) {
  asked_.erase(query);
  if (watch_ != query) return;
  watch_.reset();
  if (!connection_.open() || common_.closing) return;
  protocol::Watch end;
  end.query = query;
  end.events = 0;
  connection_.send(end);
}

void Questions::on_answer(std::uint32_t query, protocol::Response answer) {
  if (asked_.erase(query) != 0) common_.tell(QueryAnswered{query, std::move(answer)});
}

void Questions::on_news(std::uint32_t query, protocol::Response news) {
  if (watch_ == query) common_.tell(Watched{query, std::move(news)});
}

void Questions::send_all() {
  for (auto& [id, question] : asked_) {
    if (!std::exchange(question.sent, true)) connection_.send(question.what);
  }
}

void Questions::on_disconnected() {
  for (auto& [id, question] : asked_) question.sent = false;
}

}  // namespace liblock
