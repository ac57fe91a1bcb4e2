#include "lockd/shell/log/refusal_log.h"

#include <string>

namespace lockd {

namespace {

using evs::net::Refusal;

// Null: nothing that people can mend.
const char* advice(Refusal why) {
  switch (why) {
    case Refusal::wrong_cipher:
      return "set the same cipher in [cluster] on all nodes, and restart lockd where you changed "
             "it";
    case Refusal::wrong_key_id:
    case Refusal::forged:
      return "if the sender is a node of this cluster, copy the key file of the other nodes to it, "
             "compare the uuid in [cluster], and restart lockd there. After lockctl recover, run "
             "lockctl doctor instead";
    case Refusal::wrong_version:
      return "if the sender is a node of this cluster, install the same version of lockd there";
    case Refusal::unproved:
      return "this node's replies do not reach that machine. If its address has changed, correct "
             "its host name or run lockctl members set-addresses. Otherwise check the firewall, "
             "and check that no other machine uses the node_id in its lockd.toml";
    default:
      return nullptr;
  }
}

}  // namespace

bool RefusalLog::is_unproved_long(base::Duration now, const std::string& from) {
  std::erase_if(unproved_, [&](const auto& one) { return now >= one.second.last + kUnprovedLong; });
  if (unproved_.size() >= kToldMax && !unproved_.contains(from)) return false;
  Span& span = unproved_.try_emplace(from, Span{now, now}).first->second;
  span.last = now;
  return now >= span.first + kUnprovedLong;
}

void RefusalLog::tell(base::Instant now, Refusal why, const std::string& from) {
  const char* const what_to_do = advice(why);
  if (what_to_do == nullptr) return;
  if (why == Refusal::unproved && !is_unproved_long(now.boot, from)) return;
  std::erase_if(told_, [&](const auto& one) { return now.boot >= one.second + kPause; });
  if (told_.size() >= kToldMax || !told_.try_emplace({why, from}, now.boot).second) return;
  log_.warning(why == Refusal::unproved ? "another machine cannot be admitted to the ring"
                                        : "datagrams from another machine cannot be decrypted",
               {{"from", from}, {"cause", evs::net::to_string(why)}, {"advice", what_to_do}});
}

}  // namespace lockd
