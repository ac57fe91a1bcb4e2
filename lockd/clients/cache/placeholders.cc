#include "lockd/clients/cache/placeholders.h"

#include "base/mutant.h"

namespace lockd {

void Placeholders::on_published(base::Instant now, dlm::LockName right) {
  const dlm::LockName name = dlm::placeholder_of(right);
  if (!replica_.table()->locks().find(name) || MUTANT("placeholder_stays")) return;
  const base::Duration wait = replica_.promises_last();
  waiting_.push_back({name, {now, MUTANT("placeholder_ends_early") ? wait / 2 : wait}});
  due_ = waiting_.front().wait.due(now);
}

void Placeholders::handle_timeout(base::Instant now) {
  while (!waiting_.empty() && waiting_.front().wait.over(now)) {
    const dlm::LockName name = waiting_.front().name;
    waiting_.pop_front();
    outbox_.submit(now, Publish{name.session, {{name.acquired_by, {}}}});
  }
  due_ = waiting_.empty() ? std::nullopt : std::optional(waiting_.front().wait.due(now));
}

}  // namespace lockd
