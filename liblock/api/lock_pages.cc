#include "liblock/api/lock_pages.h"

#include "liblock/api/ask.h"

namespace liblock {

int visit_lock_pages(lock_client* client, protocol::LocksQuery question,
                     const std::function<int(protocol::LocksPage&)>& visit, std::uint32_t holders) {
  for (;;) {
    protocol::LocksPage answer;
    const int error = ask<protocol::LocksPage>(client, question, [&](const auto& received) {
      answer = received;
      return 0;
    });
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
