#include "liblock/api/lock_pages.h"

#include <algorithm>
#include <utility>

#include "liblock/api/ask.h"

namespace liblock {
namespace {

using Visit = std::function<int(protocol::LocksPage&)>;

template <typename Answer>
int fetch(lock_client* client, const protocol::Request& question, Answer& answer) {
  return ask<Answer>(client, question, [&](const Answer& received) {
    answer = received;
    return 0;
  });
}

bool is_ranged(const protocol::ShowLock& lock) {
  return (lock.flags & base::lock_flag::ranged) != 0;
}

// Keeps the locks that touch the range. One that has ended since the page was made is left out.
int add_ranges(lock_client* client, const base::Range& range, protocol::LocksPage& answer) {
  protocol::RangesQuery question;
  for (const protocol::ShowLock& lock : answer.page.locks) {
    if (is_ranged(lock)) question.locks.push_back({lock.session, lock.request});
  }
  protocol::Ranges found;
  if (!question.locks.empty()) {
    if (const int error = fetch(client, question, found)) return error;
  }
  if (found.locks.size() != question.locks.size()) return LOCK_ERROR_PROTOCOL;
  auto next = found.locks.begin();
  for (protocol::ShowLock& lock : std::exchange(answer.page.locks, {})) {
    const protocol::LockRanges ranges = is_ranged(lock) ? *next++ : protocol::LockRanges{true};
    const bool wants_part = lock.waiting && ranges.wanted.overlaps(range);
    if (!ranges.found || !(ranges.range.overlaps(range) || wants_part)) continue;
    answer.page.locks.push_back(std::move(lock));
    answer.ranges.push_back(ranges);
  }
  return 0;
}

int visit_by_count(lock_client* client, const protocol::LocksQuery& wanted, const Visit& visit,
                   std::uint32_t holders) {
  for (protocol::Show question{0, wanted.lockspace, wanted.resource};;) {
    protocol::LocksPage answer;
    if (const int error = fetch(client, question, answer.page)) return error;
    const bool more = answer.page.more;
    const auto count = static_cast<std::uint32_t>(answer.page.locks.size());
    if (more && count == 0) return LOCK_ERROR_PROTOCOL;
    question.skip = std::max(question.skip + count, holders);
    if (const int error = add_ranges(client, wanted.range, answer)) return error;
    if (const int stop = visit(answer); stop != 0 || !more) return stop;
  }
}

}  // namespace

int visit_lock_pages(lock_client* client, protocol::LocksQuery question, const Visit& visit,
                     std::uint32_t holders) {
  for (bool is_first = true;; is_first = false) {
    protocol::LocksPage answer;
    const int error = fetch(client, question, answer);
    if (error == LOCK_ERROR_VERSION && is_first)
      return visit_by_count(client, question, visit, holders);
    if (error != 0) return error;

    // A listing that does not move on would never end.
    const bool more = answer.page.more;
    if (answer.ranges.size() != answer.page.locks.size() || (more && answer.next == question.after))
      return LOCK_ERROR_PROTOCOL;
    question.after = answer.next;
    if (holders > 0 && !answer.next.in_queue)
      question.after = {.end = answer.next.end, .in_queue = true};
    if (const int stop = visit(answer); stop != 0 || !more) return stop;
  }
}

}  // namespace liblock
