// What replicas say to each other, commands included: each has one form in bytes. And the notices
// of daemons: to those that are not in the ring, and about paths.
#include <variant>

#include "lockd/members/notice.h"
#include "lockd/paths/sizes.h"
#include "lockd/replica/ring_message.h"
#include "tests/fuzz/fuzz.h"

namespace fuzz::replica_message {

void run(const std::uint8_t* data, std::size_t size) {
  const base::Bytes bytes = fuzz::bytes_of(data, size);
  if (const auto message = lockd::decode_ring_message(bytes)) {
    base::Buffer again = lockd::encode(*message);
    if (std::holds_alternative<lockd::ExchangeWithSets>(message->body)) {
      // It may bring member sets that it does not use.
      const auto same = lockd::decode_ring_message(again);
      fuzz::require(same && lockd::encode(*same) == again, "an exchange means the same again");
    } else {
      fuzz::require(fuzz::equal(again, bytes), "a message has one form in bytes");
    }
  }
  if (const auto command = lockd::decode_command({}, bytes)) {
    base::Buffer again;
    lockd::encode(*command, again);
    fuzz::require(fuzz::equal(again, bytes), "a command has one form in bytes");
  }
  if (const auto notice = lockd::decode_notice(bytes)) {
    // What later versions add at the end is left out.
    const base::Buffer again = lockd::encode(*notice);
    fuzz::require(lockd::decode_notice(again) == notice, "a notice means the same again");
  }
  if (const auto question = lockd::decode_path_question(bytes)) {
    fuzz::require(lockd::decode_path_question(lockd::encode(*question)) == question,
                  "a question about a path means the same again");
  }
  if (const auto answer = lockd::decode_path_answer(bytes)) {
    fuzz::require(fuzz::equal(lockd::encode(*answer), bytes), "its answer has one form in bytes");
  }
}

}  // namespace fuzz::replica_message
