#include "liblock/gateway/lookups.h"

namespace liblock::gateway {

void Lookups::show(Instant now, const Name& name, Callback callback) {
  queued_.emplace_back(name, std::move(callback));
  send_queued(now);
}

void Lookups::send_queued(Instant now) {
  while (!queued_.empty()) {
    auto& [name, callback] = queued_.front();
    const auto query = machine_.query(now, protocol::Show{0, name.lockspace, name.name, 0, true});
    if (!query) return;
    sent_.emplace(*query, std::move(callback));
    queued_.pop_front();
  }
}

void Lookups::on(Instant now, const QueryAnswered& answered) {
  const auto question = sent_.extract(answered.query);
  const auto* page = std::get_if<protocol::ShowPage>(&answered.answer);
  if (question && page != nullptr) question.mapped()(now, *page);
  send_queued(now);
}

void Lookups::clear(Instant now) {
  queued_.clear();
  for (const auto& [query, callback] : std::exchange(sent_, {})) machine_.forget_query(now, query);
}

const protocol::ShowLock* first_holder(const protocol::ShowPage& page) {
  for (const protocol::ShowLock& lock : page.locks) {
    // The cached lock of a failed node has no pid. Neither has a program in another PID namespace.
    const bool is_program = lock.pid != 0 || (!lock.command.empty() && lock.command != "lockd");
    if (lock.granted && lock.mode != protocol::Mode::nl && lock.session != protocol::SessionId{} &&
        is_program)
      return &lock;
  }
  return nullptr;
}

}  // namespace liblock::gateway
