#include "evs/explanation.h"

#include <algorithm>
#include <iterator>
#include <set>

#include "evs/flight_text.h"

namespace evs {

namespace {

using base::NodeId;
using base::Processor;

// What happened between two configurations.
class Window {
 public:
  using At = std::vector<FlightRecord>::const_iterator;
  Window(At begin, At end) : begin_(begin), end_(end) {}

  const FlightRecord* first(TraceEvent event) const {
    const auto found = std::find_if(
        begin_, end_, [&](const FlightRecord& one) { return one.what.event == event; });
    return found == end_ ? nullptr : &*found;
  }

  const TraceRecord* last(TraceEvent event, const Processor& processor) const {
    for (auto at = end_; at != begin_;) {
      --at;
      if (at->what.event == event && at->what.processor == processor) return &at->what;
    }
    return nullptr;
  }

  std::vector<TraceRecord> all(TraceEvent event) const {
    std::vector<TraceRecord> found;
    for (const FlightRecord& one : *this) {
      if (one.what.event == event) found.push_back(one.what);
    }
    return found;
  }

  At begin() const { return begin_; }
  At end() const { return end_; }

 private:
  At begin_;
  At end_;
};

// How long the token did not come, as this member saw it; null if it did.
const TraceRecord* missing_token(const Window& window) {
  const FlightRecord* lost = window.first(TraceEvent::token_lost);
  if (lost == nullptr) lost = window.first(TraceEvent::token_awaited);
  return lost == nullptr ? nullptr : &lost->what;
}

// The result is "node 3" or "nodes 3, 4 and 5". There must be at least one record.
std::string names_of(const std::vector<TraceRecord>& records) {
  std::string text = records.size() == 1 ? "node " : "nodes ";
  for (std::size_t i = 0; i < records.size(); ++i) {
    if (i > 0) text += i + 1 == records.size() ? " and " : ", ";
    text += base::to_string(records[i].processor.node);
  }
  return text;
}

// Returns a clause that names the nodes with lossy links, or nothing if there were none.
std::string lossy_links(const Window& window) {
  const auto lossy = window.all(TraceEvent::link_lossy);
  if (lossy.empty()) return "";
  if (lossy.size() > 1) return "; the links to " + names_of(lossy) + " were losing heartbeats";
  return "; the link to " + names_of(lossy) + " had " + link_in_words(lossy.front());
}

// Returns a clause that names the candidates that are in neither the old ring nor the new one.
std::string failed_joins(const Window& window, const std::vector<NodeId>& members) {
  std::set<NodeId> named(members.begin(), members.end());
  for (const TraceRecord& departed : window.all(TraceEvent::member_departed)) {
    named.insert(departed.processor.node);
  }
  std::vector<TraceRecord> outsiders;
  for (const TraceRecord& failed : window.all(TraceEvent::candidate_failed)) {
    if (named.insert(failed.processor.node).second) outsiders.push_back(failed);
  }
  return outsiders.empty() ? "" : "; " + names_of(outsiders) + " failed to join";
}

// A Join does not give its sender's reason, but it shows which members the sender has given up.
std::string request_of(const Window& window, const Processor& sender, const std::string& token) {
  const std::string asked = name_of(sender.node) + " asked for a new ring";
  if (!token.empty()) return asked + "; on this node, " + token;
  auto dropped = window.all(TraceEvent::member_departed);
  std::erase_if(dropped, [&](const TraceRecord& departed) {
    const TraceRecord* failed = window.last(TraceEvent::candidate_failed, departed.processor);
    return failed == nullptr || failed->teller != sender.node;
  });
  if (!dropped.empty()) return asked + " without " + names_of(dropped);
  if (window.last(TraceEvent::member_joined, sender) != nullptr) {
    return name_of(sender.node) + " asked to join the ring";
  }
  const auto joined = window.all(TraceEvent::member_joined);
  return joined.empty() ? asked : asked + " with " + names_of(joined);
}

std::string trigger(const Window& window) {
  const FlightRecord* gather = window.first(TraceEvent::enter_gather);
  if (gather == nullptr) return "unknown";
  const TraceRecord& what = gather->what;
  const std::string who = is_about_one(what) ? name_of(what.processor.node) : "a member";
  std::string token;
  if (const TraceRecord* lost = missing_token(window)) {
    token = "the token did not arrive for " + in_words(lost->span);
    if (is_about_one(*lost)) {
      token += "; " + name_of(lost->processor.node) + " did not acknowledge it" + sent_again(*lost);
    }
  }
  switch (what.reason) {
    case Reason::token_lost:
      return token;
    case Reason::bad_links:
      return who + " held up the ring while its links were worse than the majority's";
    case Reason::ring_present:
      return who + " was discovered in another ring";
    case Reason::member_leaves:
      return who + " announced that it was leaving";
    case Reason::join_came:
      return request_of(window, what.processor, token);
    case Reason::fails_to_receive:
      return who + " was not receiving messages";
    case Reason::nodes_changed:
    case Reason::asked:
      return std::string(to_string(what.reason));
    default:
      return "unknown";
  }
}

// What this member saw itself of one that left: of the token, of its messages, of its entries.
std::string seen_of(const Window& window, const TraceRecord& departed) {
  std::string text;
  if (const TraceRecord* lost = missing_token(window)) {
    const bool its = lost->processor == departed.processor;
    text = (its ? "token not passed on for " : "the token did not arrive for ") +
           in_words(lost->span) + (its ? sent_again(*lost) : "") + ", ";
  }
  text += not_heard(departed);
  if (departed.index != 0) {
    text += ", its acknowledgement was stuck at " + std::to_string(departed.sequence) + ", " +
            std::to_string(departed.index) + " behind";
  }
  return text;
}

// Why the member of a TraceEvent::member_departed is gone.
std::string why_left(const Window& window, const FlightRecord& record) {
  const TraceRecord& departed = record.what;
  const FlightRecord* gather = window.first(TraceEvent::enter_gather);
  const TraceRecord* failed = window.last(TraceEvent::candidate_failed, departed.processor);
  if (failed == nullptr) {
    return window.last(TraceEvent::member_joined, departed.processor) != nullptr
               ? "it was temporarily in another ring and has returned"
               : "reason unknown";
  }
  switch (failed->reason) {
    case Reason::said_so:
      return "it announced that it was leaving";
    case Reason::started_anew:
      return "its daemon exited and was restarted";
    case Reason::refuses_me:
      return "it declared this node failed";
    case Reason::fails_to_receive:
      return "it was not receiving messages: its acknowledgement was stuck at " +
             std::to_string(failed->sequence) + " for " + in_words(failed->span);
    case Reason::nodes_changed:
      return "it is no longer a member of the cluster";
    case Reason::token_stops:
      return "the token did not reach it, although its messages arrived";
    case Reason::told: {
      // Whose time is up first tells the others; who has heard nothing either knows it himself.
      // A member of a quiet ring is silent too, so without a missing token the teller is named.
      const bool silent = gather != nullptr && departed.span >= record.at - gather->at;
      if (silent && missing_token(window) != nullptr) return seen_of(window, departed);
      return name_of(failed->teller) + " declared it failed; " +
             (silent ? seen_of(window, departed)
                     : "this node heard from it " + in_words(departed.span) + " earlier");
    }
    case Reason::bad_links:
      return std::string(drop_out(failed->reason).clause);
    case Reason::silent:
      return seen_of(window, departed);
    default:
      return "reason unknown";
  }
}

// The link does not matter if the member left on purpose.
std::string link_of(const Window& window, const Processor& member) {
  const TraceRecord* failed = window.last(TraceEvent::candidate_failed, member);
  if (failed != nullptr && failed->reason == Reason::said_so) return "";
  const TraceRecord* lossy = window.last(TraceEvent::link_lossy, member);
  return lossy == nullptr ? "" : "; the link to it had " + link_in_words(*lossy);
}

}  // namespace

Explanation explain(const std::vector<NodeId>& nodes, const std::vector<FlightRecord>& records,
                    std::size_t back) {
  Explanation found;
  const auto installed = [](const FlightRecord& one) {
    return one.what.event == TraceEvent::install_regular;
  };
  auto last = std::find_if(records.rbegin(), records.rend(), installed);
  for (; back > 0 && last != records.rend(); --back)
    last = std::find_if(std::next(last), records.rend(), installed);
  // The first record of all is the configuration of the start.
  if (last == records.rend() || last->number == 1) return found;
  const auto before = std::find_if(std::next(last), records.rend(), installed);
  const Window window(before.base(), std::prev(last.base()));

  found.changed = true;
  found.ring = last->what.ring;
  found.at = last->at;
  found.members = nodes_of(nodes, last->what.members);
  // Without the configuration before nobody knows what came first.
  const bool whole = before != records.rend();
  found.trigger = whole ? trigger(window) : "unknown";
  const FlightRecord* gather = window.first(TraceEvent::enter_gather);
  if (whole && gather != nullptr) {
    found.took = last->at - gather->at;
    if (gather->what.reason != Reason::member_leaves) {
      found.trigger += failed_joins(window, found.members) + lossy_links(window);
    }
  }
  for (const FlightRecord& one : window) {
    if (one.what.event == TraceEvent::member_departed) {
      const Processor& member = one.what.processor;
      found.changes.push_back({member, false, why_left(window, one) + link_of(window, member)});
    }
  }
  for (const FlightRecord& one : window) {
    if (one.what.event == TraceEvent::member_joined)
      found.changes.push_back({one.what.processor, true, why_came(one.what)});
  }
  return found;
}

}  // namespace evs
