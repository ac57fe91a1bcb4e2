#include "lockd/clients/sessions/old_libraries.h"

#include <algorithm>

#include "base/mutant.h"

namespace lockd {

LapseDetector* OldLibraries::detector(SessionId session) {
  const auto found = clients_.find(session);
  return found == clients_.end() ? nullptr : &found->second.detector;
}

void OldLibraries::on_message(base::Instant now, SessionId session, base::Instant stamp,
                              RequestId acknowledged, bool is_keepalive) {
  const auto found = clients_.find(session);
  if (found == clients_.end()) return;
  if (!found->second.detector.on_message(stamp, acknowledged, is_keepalive)) return;
  const State* table = replica_.table();
  if (table != nullptr && table->locks().count_of(session) == 0) return;
  extend_wait(now, found->second, config_.margin + replica_.extra_margin());
}

void OldLibraries::on(SessionId session, const liblock::protocol::UnderRights& word) {
  const auto found = clients_.find(session);
  if (found != clients_.end()) found->second.before_connection = word.last;
}

// The library marks the value block when it releases a lost lock of a writer. The release of a
// reader's lost lock looks like any other.
void OldLibraries::on(base::Instant now, SessionId session,
                      const liblock::protocol::Release& release) {
  const auto found = clients_.find(session);
  if (found == clients_.end()) return;
  Client& client = found->second;
  const bool marked = (release.flags & base::lock_flag::invalidate_value) != 0;
  if (marked) extend_wait(now, client, config_.margin + replica_.extra_margin());
  if (release.request > client.before_connection) return;

  // An older daemon may have cached this lock. The library then gave it up when the connection
  // broke, although it had promised the program a whole lease.
  const State* table = replica_.last_table();
  const auto lock = table != nullptr ? table->find_lock(session, release.lock) : std::nullopt;
  if (!lock || !lock->granted || MUTANT("old_cached_lock_released_early")) return;
  const bool writes = lock->mode == dlm::Mode::ex || lock->mode == dlm::Mode::pw;
  if (marked || !writes) extend_wait(now, client, replica_.promises_last(session));
}

void OldLibraries::extend_wait(base::Instant now, Client& client, base::Duration length) {
  if (MUTANT("old_library_releases_within_margin")) return;
  if (!client.wait || client.wait->left(now) < length) client.wait.emplace(now, length);
}

bool OldLibraries::delays(base::Instant now, SessionId session, RequestId request,
                          bool is_release) {
  const auto found = clients_.find(session);
  if (found == clients_.end() || !found->second.wait) return false;
  Client& client = found->second;
  if (client.delayed.empty() && (!is_release || client.wait->over(now))) return false;
  client.delayed.try_emplace(request, *client.wait);
  wake_at(client.wait->due(now));
  return true;
}

std::vector<OldLibraries::Delayed> OldLibraries::take_due(base::Instant now) {
  std::vector<Delayed> due;
  if (!due_ || now.boot < *due_) return due;
  due_.reset();
  for (auto& [session, client] : clients_) {
    auto next = client.delayed.begin();
    for (; next != client.delayed.end() && next->second.over(now);
         next = client.delayed.erase(next))
      due.push_back({session, next->first});
    if (next != client.delayed.end()) wake_at(next->second.due(now));
  }
  return due;
}

void OldLibraries::wake_at(base::Duration due) {
  due_ = std::min(due_.value_or(due), due);
}

}  // namespace lockd
