#include "tests/sim/group_stream_checker.h"

#include <tuple>

#include "liblock/group/control.h"

namespace sim {

namespace {

std::vector<MemberId> ids_of(const std::vector<group::Peer>& peers) {
  std::vector<MemberId> ids;
  ids.reserve(peers.size());
  for (const group::Peer& peer : peers) ids.push_back(peer.id);
  return ids;
}

bool is_on_own_side(const group::View& view, const MemberId& id) {
  const group::Peer* self = find_peer(view, view.self);
  const group::Peer* peer = find_peer(view, id);
  return peer != nullptr && peer->side == (self == nullptr ? 0 : self->side);
}

bool lists_state(const std::vector<group::Peer>& peers) {
  return std::ranges::any_of(
      peers, [](const group::Peer& peer) { return peer.role != base::MemberRole::stateless; });
}

}  // namespace

bool have_same_contents(const group::View& one, const group::View& other) {
  const auto place = [](const group::Peer& peer) { return std::pair(peer.id, peer.side); };
  return one.cause == other.cause && one.quorate == other.quorate && one.epoch == other.epoch &&
         std::ranges::equal(one.members, other.members, {}, place, place);
}

void GroupStreamChecker::installed(const base::Processor& at,
                                   const evs::Configuration& configuration) {
  if (configuration.kind == evs::ConfigurationKind::regular) last_ring_[at] = configuration;
  rings_.try_emplace(configuration.id, last_ring_[at]);
}

GroupStream& GroupStreamChecker::open(ProgramIndex program, std::uint32_t pid,
                                      base::MemberRole role) {
  const std::string name = std::to_string(program + 1) + "." + std::to_string(streams_.size());
  GroupStream& stream = streams_[name];
  stream.program = program;
  stream.peer = {{}, pid, name, role};
  return stream;
}

MessageIndex GroupStreamChecker::compose(ProgramIndex program, std::size_t bytes, bool safe,
                                         std::optional<MemberId> to) {
  const MessageIndex index = messages_.size();
  base::Buffer payload;
  base::ByteWriter(payload).u64(index);
  payload.resize(payload.size() + bytes, static_cast<std::byte>(index));
  messages_.push_back({program, safe, to, std::move(payload), nullptr, nullptr, {}});
  return index;
}

std::optional<MessageIndex> GroupStreamChecker::identify(base::Bytes payload) const {
  const MessageIndex index = base::ByteReader(payload).u64();
  if (index >= messages_.size() || !std::ranges::equal(messages_[index].payload, payload))
    return std::nullopt;
  return index;
}

const GroupStream* GroupStreamChecker::stream_of(const MemberId& id) const {
  const auto found = owners_.find(id);
  return found == owners_.end() ? nullptr : found->second;
}

void GroupStreamChecker::sent(GroupStream& stream, base::Bytes payload) {
  const auto index = identify(payload);
  if (!index || std::exchange(messages_[*index].sender, &stream) != nullptr)
    return run_.report("ORDER", stream.program, "had a message changed or sent twice");
  if (stream.last_sent) messages_[*stream.last_sent].successors.insert(*index);
  stream.last_sent = index;
  messages_[*index].sent_at = run_.now();
  stream.in_flight.push_back(*index);
}

void GroupStreamChecker::received(GroupStream& stream, const group::StreamEvent& event) {
  std::visit([&](const auto& one) { this->on(stream, one); }, event);
}

// ---- Views ----

void GroupStreamChecker::on(GroupStream& stream, const group::ViewPtr& view) {
  check_identities(stream, *view);
  const group::View& first = *views_.try_emplace(view->id, view).first->second;
  if (!have_same_contents(first, *view) || first.transitional != view->transitional)
    run_.report("VIEW", stream.program, "disagrees with another on " + view_name(view->id));
  if (!stream.views.empty() && view->id <= stream.views.back()->id)
    run_.report("VIEW", stream.program, "went back to " + view_name(view->id));
  check_sides(stream, *view);
  check_quorum(stream, *view);
  if (lists_state(view->members))
    stream.first_state_at = std::min(stream.first_state_at, stream.entries.size());
  const bool is_key = stream.views.empty() || view->cause == group::ViewCause::ring ||
                      lists_state(view->joined) || lists_state(view->left);
  const ViewId key_view = is_key ? view->id : stream.entries.back().key_view;
  stream.views.push_back(view);
  stream.entries.push_back(
      {GroupStream::Entry::Kind::view, view->id, view, 0, view->transitional, key_view});
  stream.in_view.clear();
}

void GroupStreamChecker::check_identities(const GroupStream& stream, const group::View& view) {
  for (const group::Peer& peer : view.members) {
    const auto named = streams_.find(peer.name);
    if (named == streams_.end())
      return run_.report("ID", stream.program, "sees a member that never entered");
    group::Peer& known = named->second.peer;
    if (known.id == MemberId{}) known.id = peer.id;
    if (owners_.try_emplace(peer.id, &named->second).first->second != &named->second)
      run_.report("ID", stream.program, "sees " + peer.name + " with the id of another member");
    if (peer.id.number == 0 ||
        std::tie(known.id, known.pid, known.role) != std::tie(peer.id, peer.pid, peer.role))
      run_.report("ID", stream.program, "sees " + peer.name + " with a wrong id, pid or role");
  }
  if (view.self != stream.peer.id)
    run_.report("ID", stream.program, "was given a wrong id as its own");
}

void GroupStreamChecker::check_sides(const GroupStream& stream, const group::View& view) {
  const auto report = [&](const char* property, const char* what) {
    run_.report(property, stream.program, what + view_name(view.id));
  };
  std::vector<MemberId> together;
  std::vector<MemberId> joined;
  for (const group::Peer& peer : view.members)
    (is_on_own_side(view, peer.id) ? together : joined).push_back(peer.id);
  if (stream.views.empty()) {
    if (together != std::vector{view.self} || ids_of(view.joined) != together)
      report("SIDE", "is not a side of its own in its first ");
    return;
  }
  const group::View& before = *stream.views.back();
  std::vector<MemberId> left = ids_of(before.members);
  std::erase_if(left, [&](const MemberId& id) { return is_on_own_side(view, id); });
  if (ids_of(view.left) != left || ids_of(view.joined) != joined)
    report("VIEW", "has wrong lists of changes in ");
  if (together.size() + left.size() != before.members.size())
    report("SIDE", "has a new member on its side in ");
  for (const MemberId& id : left) {
    if (id.node == view.self.node && find_peer(view, id) != nullptr)
      report("SIDE", "is separated from a member of its own node in ");
  }
  const group::Peer* self = find_peer(view, view.self);
  const std::pair past(before.id, stream.in_view);
  if (sides_.try_emplace({view.id, self == nullptr ? 0 : self->side}, past).first->second != past)
    report("SIDE", "has another past than the rest of its side in ");
}

void GroupStreamChecker::check_quorum(const GroupStream& stream, const group::View& view) {
  const auto report = [&](const char* what) {
    run_.report("QUORUM", stream.program, what + view_name(view.id));
  };
  const auto found = rings_.find(view.id.configuration);
  if (found == rings_.end()) return report("knows a ring that never existed in ");
  const evs::Configuration& ring = found->second;
  if (view.transitional != (ring.id != view.id.configuration))
    run_.report("VIEW", stream.program, "has a wrong transitional mark on " + view_name(view.id));
  // The checker knows the votes only if the nodes keep their disks and their membership.
  const bool has_majority = 2 * ring.members.size() > run_.options.nodes;
  if (run_.options.change_every == Duration(0)) {
    if (view.quorate && !has_majority) report("has a quorum in a minority in ");
    if (!view.quorate && has_majority && !view.transitional && !run_.options.disk_loss &&
        !run_.options.changes())
      report("has no quorum in a majority in ");
  }
  if (!view.quorate || view.transitional) return;
  if (epochs_.contains(ring.id)) {
    if (epochs_.at(ring.id) != view.epoch) report("has a second epoch for the ring of ");
    return;
  }
  // Only a daemon that was in both rings can order them, since the disks may have missed the first.
  for (const auto& [id, epoch] : epochs_) {
    const bool overlap =
        std::ranges::find_first_of(ring.members, rings_.at(id).members) != ring.members.end();
    // An epoch has room for 32 bits of the sequence. Beyond that, the ids of the views break ties.
    const bool is_tie = epoch == view.epoch && std::min(id, ring.id).sequence >= UINT32_MAX;
    // A restarted daemon passes epochs on only once it knows of a member. After a crash, a ring
    // whose first view appears after that of a later one can therefore have the higher epoch.
    const bool was_unseen =
        id > ring.id && (run_.options.crash_every > Duration(0) || run_.options.has_churn);
    if (overlap && !is_tie && !was_unseen && (id <=> ring.id) != (epoch <=> view.epoch))
      report("has an epoch out of order in ");
  }
  epochs_.emplace(ring.id, view.epoch);
}

// ---- Messages ----

void GroupStreamChecker::on_control(GroupStream& stream, const group::Message& message) {
  const auto control = group::decode_control(message.payload);
  if (!control || stream.peer.role == base::MemberRole::stateless)
    return run_.report("DIRECT", stream.program, "received a control message that is not for it");
  const group::ViewPtr& view = stream.views.back();
  ViewId view_id = stream.entries.back().view_id;
  ViewId key_view = stream.entries.back().key_view;
  ++view_id.retry;
  if (message.transitional && (std::holds_alternative<group::Bid>(*control) ||
                               std::holds_alternative<group::Decide>(*control)))
    stream.doubted.insert(key_view);
  if (const auto* granted = std::get_if<group::Granted>(&*control)) {
    if (granted->view != key_view || stream.grant_of(key_view) != nullptr) return;
    stream.grants.push_back(
        {stream.entries.size(), key_view, granted->generation, message.transitional});
    if (!granted->is_gap) return;
  } else if (std::holds_alternative<group::Retry>(*control) ||
             std::holds_alternative<group::Appeal>(*control)) {
    key_view = view_id;
  } else {
    return;
  }
  if (message.transitional) return;
  stream.entries.push_back(
      {GroupStream::Entry::Kind::view, view_id, view, 0, view->transitional, key_view});
}

void GroupStreamChecker::on(GroupStream& stream, const group::Message& message) {
  using Kind = GroupStream::Entry::Kind;
  if (message.control) return on_control(stream, message);
  const group::ViewPtr& view = stream.views.back();
  const auto index = identify(message.payload);
  if (!index) return run_.report("ORDER", stream.program, "received a message that nobody sent");
  const auto report = [&](const char* property, const char* what) {
    run_.report(property, stream.program, "received " + message_name(*index) + what);
  };
  GroupMessage& known = messages_[*index];
  if (known.sender->enters ? message.sender != known.sender->peer.id : message.sender.number != 0)
    report("ID", " with a wrong sender");
  if (known.sender->enters && find_peer(*view, message.sender) == nullptr)
    report("VIEW", " from a member outside its view");
  if (message.direct != known.to.has_value() || known.to.value_or(view->self) != view->self)
    report("DIRECT", ", which was addressed differently");
  if (message.safe != known.safe) report("SAFE", " with another guarantee");
  note_order(stream, *index);
  if (known.sender == &stream) {
    if (stream.in_flight.empty() || stream.in_flight.front() != index)
      return report("ORDER", " before an earlier one of its own");
    stream.in_flight.pop_front();
    known.returned_in = view;
  }
  stream.entries.push_back({known.to ? Kind::direct : Kind::multicast,
                            stream.entries.back().view_id, view, *index, message.transitional,
                            stream.entries.back().key_view});
  if (!known.sender->enters) run_.count("from_non_member");
  if (known.to) return;
  if (!message.transitional) {
    std::vector<MessageIndex>& all = unmarked_[view->id];
    const std::size_t position = stream.in_view.size();
    if (all.size() == position) all.push_back(*index);
    if (all.size() <= position || all[position] != index)
      report("ORDER", " unmarked, but not at its place in the view");
  }
  stream.in_view.push_back(*index);
}

void GroupStreamChecker::on(GroupStream& stream, const group::Receipt& receipt) {
  if (stream.in_flight.empty() || !messages_[stream.in_flight.front()].to)
    return run_.report("DIRECT", stream.program, "received a receipt out of turn");
  const MessageIndex index = stream.in_flight.front();
  stream.in_flight.pop_front();
  GroupMessage& known = messages_[index];
  known.returned_in = stream.views.back();
  if (receipt.delivered != (find_peer(*known.returned_in, *known.to) != nullptr))
    run_.report("DIRECT", stream.program, "received a wrong receipt for " + message_name(index));
  note_order(stream, index);
}

void GroupStreamChecker::received_by_raw_program(GroupStream& stream, base::Bytes payload) {
  const auto index = identify(payload);
  if (!index || messages_[*index].to.value_or(stream.peer.id) != stream.peer.id)
    return run_.report("DIRECT", stream.program, "received a message that is not for it");
  note_order(stream, *index);
}

void GroupStreamChecker::note_order(GroupStream& stream, MessageIndex index) {
  if (!stream.received.insert(index).second)
    run_.report("ORDER", stream.program, "received " + message_name(index) + " twice");
  if (stream.last_ordered) messages_[*stream.last_ordered].successors.insert(index);
  stream.last_ordered = index;
}

// ---- The whole run ----

void GroupStreamChecker::finish(const std::set<const GroupStream*>& resting) {
  check_order();
  for (const auto& [view, messages] : unmarked_) {
    for (const MessageIndex index : messages) {
      if (messages_[index].safe) check_safe(index, *views_.at(view), resting);
    }
  }
  for (MessageIndex index = 0; index < messages_.size(); ++index) {
    if (messages_[index].to && messages_[index].returned_in) check_direct(index, resting);
  }
}

// One order exists if the messages can be sorted topologically.
void GroupStreamChecker::check_order() {
  std::vector<std::size_t> predecessors(messages_.size());
  for (const GroupMessage& message : messages_) {
    for (const MessageIndex next : message.successors) ++predecessors[next];
  }
  std::vector<MessageIndex> sorted;
  for (MessageIndex index = 0; index < messages_.size(); ++index) {
    if (predecessors[index] == 0) sorted.push_back(index);
  }
  for (std::size_t i = 0; i < sorted.size(); ++i) {
    for (const MessageIndex next : messages_[sorted[i]].successors) {
      if (--predecessors[next] == 0) sorted.push_back(next);
    }
  }
  for (MessageIndex index = 0; index < messages_.size(); ++index) {
    if (predecessors[index] > 0)
      return run_.report("ORDER", messages_[index].program,
                         "sent " + message_name(index) + ", at or before which the orders differ");
  }
}

void GroupStreamChecker::check_safe(MessageIndex index, const group::View& view,
                                    const std::set<const GroupStream*>& resting) {
  for (const group::Peer& peer : view.members) {
    const GroupStream& stream = *owners_.at(peer.id);
    if (stream.received.contains(index) || stream.views.empty()) continue;
    const group::View& last = *stream.views.back();
    const bool has_moved_on = rings_.at(last.id.configuration).id > view.id.configuration ||
                              (last.id > view.id && !last.transitional) ||
                              find_peer(last, peer.id) == nullptr;
    if (has_moved_on || resting.contains(&stream))
      run_.report("SAFE", stream.program,
                  "missed the safe " + message_name(index) + " of " + view_name(view.id));
  }
}

void GroupStreamChecker::check_direct(MessageIndex index,
                                      const std::set<const GroupStream*>& resting) {
  const GroupMessage& known = messages_[index];
  const GroupStream& recipient = *owners_.at(*known.to);
  const bool has_arrived = recipient.received.contains(index);
  if (find_peer(*known.returned_in, *known.to) == nullptr) {
    if (has_arrived)
      run_.report("DIRECT", recipient.program, "received the undeliverable " + message_name(index));
    return;
  }
  if (has_arrived || recipient.views.empty()) return;
  const auto next = std::ranges::find(known.sender->views, known.returned_in) + 1;
  const bool have_stayed_together =
      next == known.sender->views.end()
          ? resting.contains(known.sender) && resting.contains(&recipient)
          : is_on_own_side(**next, *known.to) &&
                std::ranges::any_of(recipient.views,
                                    [&](const auto& view) { return view->id == (*next)->id; });
  if (have_stayed_together)
    run_.report("DIRECT", recipient.program, "missed the direct " + message_name(index));
}

}  // namespace sim
