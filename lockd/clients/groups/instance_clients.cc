#include "lockd/clients/groups/instance_clients.h"

#include <algorithm>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

void InstanceClients::open(Instant now, ConnectionId id, bool is_privileged) {
  Connection& connection = *connections_.find(id);
  const Peer& peer = connection.wire.peer();
  if (const auto opened = instances_.open(id, peer.uid, is_privileged); !opened) {
    return connections_.refuse(
        now, id, protocol::Refusal::limit,
        opened.error() == OpenInstanceError::too_many
            ? "this daemon has reached its limit of EVS instances; close some"
            : owner_of(peer) +
                  " has reached its limit of EVS instances at this daemon; close some");
  }
  connection.stage = stage::Instance{config_.new_trays ? config_.new_trays(id) : nullptr};
  connection.wire.expect_groups(config_.reader_unwritten_bytes_max);
  connection.wire.charge_to(connections_.unread());
  protocol::EvsWelcome welcome;
  welcome.self = self_;
  connections_.send(now, id, welcome);
  connections_.send(now, id, instances_.configuration());
}

// False, and the connection refused, if it is no instance.
bool InstanceClients::is_instance(Instant now, ConnectionId id) {
  if (connections_.find(id)->is<stage::Instance>()) return true;
  connections_.refuse(now, id, protocol::Refusal::malformed,
                      "group requests need an EVS instance; request one in Hello");
  return false;
}

// Returns false and refuses the connection if a rule denies one of the groups.
bool InstanceClients::may_use(Instant now, ConnectionId id,
                              std::span<const base::GroupKey> groups) {
  return access_.empty() || std::ranges::all_of(groups, [&](const base::GroupKey& group) {
           return may_use(now, id, group, instances_.title_of(id, group));
         });
}

bool InstanceClients::may_use(Instant now, ConnectionId id, const base::GroupKey& group,
                              const std::string& title) {
  const auto why = access_.group_refusal(connections_.find(id)->wire.peer(), group, title);
  if (!why) return true;
  ++statistics_.requests_denied;
  connections_.refuse(now, id, protocol::Refusal::not_permitted, *why);
  return false;
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::EvsJoin& join) {
  if (!is_instance(now, id) || !may_use(now, id, join.groups)) return;
  if (!instances_.join(id, join.groups)) {
    return connections_.refuse(now, id, protocol::Refusal::limit,
                               "an instance can join at most " +
                                   std::to_string(protocol::kEvsGroupsMax) +
                                   " groups; leave some, or use several instances");
  }
  tell(id, protocol::EvsDone{join.query});
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::EvsLeave& leave) {
  if (!is_instance(now, id)) return;
  instances_.leave(id, leave.groups);
  tell(id, protocol::EvsDone{leave.query});
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::EvsMulticastView& message) {
  if (!is_instance(now, id) || !may_use(now, id, message.groups)) return;
  if (const auto taken = instances_.multicast(id, message); !taken) refuse(now, id, taken.error());
}

bool InstanceClients::may_use_own_group(Instant now, ConnectionId id) {
  const base::GroupKey* const group = instances_.group_of_member(id);
  return group == nullptr || may_use(now, id, std::span(group, 1));
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::GroupSend& message) {
  if (!is_instance(now, id) || !may_use_own_group(now, id)) return;
  if (const auto taken = instances_.send(id, message); !taken) refuse(now, id, taken.error());
}

void InstanceClients::refuse(Instant now, ConnectionId id, MulticastError error) {
  switch (error) {
    case MulticastError::window:
      return connections_.refuse(now, id, protocol::Refusal::malformed,
                                 "the client sent more than the flow control window allows");
    case MulticastError::invalid:
      return connections_.refuse(
          now, id, protocol::Refusal::malformed,
          "the client sent a direct or control message that is invalid, or without being a member");
    case MulticastError::memory:
      return connections_.refuse(now, id, protocol::Refusal::limit,
                                 owner_of(connections_.find(id)->wire.peer()) +
                                     " has used up its share of the memory for unsent group "
                                     "messages; send from fewer instances at once");
  }
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::EvsPosted& posted) {
  if (!is_instance(now, id) || take_tray(now, id, posted.tray)) return;
  ++statistics_.malformed;
  connections_.refuse(
      now, id, protocol::Refusal::malformed,
      "the shared-memory send buffer contains data other than complete group messages");
}

// False if there is no such tray, or it holds nonsense.
bool InstanceClients::take_tray(Instant now, ConnectionId id, std::size_t number) {
  const auto& trays = std::get<stage::Instance>(connections_.find(id)->stage).trays;
  if (trays == nullptr || number >= trays->size()) return false;
  const std::optional<base::Bytes> shared = (*trays)[number].take();
  if (!shared) return false;
  protocol::FrameCutter copy(protocol::Tray::kBytes);
  copy.append(*shared);
  (*trays)[number].give_back();
  while (copy.buffered() > 0 && connections_.find(id) != nullptr) {
    const auto frame = copy.next();
    const auto message = frame && *frame ? protocol::decode_evs_multicast(**frame) : std::nullopt;
    if (!message) return false;
    on(now, id, *message);
  }
  return true;
}

void InstanceClients::answer(ConnectionId id, std::uint32_t query,
                             const std::optional<protocol::EvsDenial>& denial) {
  if (denial) {
    tell(id, protocol::EvsDenied{query, *denial});
  } else {
    tell(id, protocol::EvsDone{query});
  }
}

void InstanceClients::prepare_entry(ConnectionId id) {
  Connection& connection = *connections_.find(id);
  std::get<stage::Instance>(connection.stage).has_entered = true;
  connection.wire.expect_groups(config_.member_unwritten_bytes_max);
  if (replica_.member_set() != nullptr) instances_.on_member_set();
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::EvsEnter& wish) {
  if (!is_instance(now, id) || !may_use(now, id, wish.group, wish.title)) return;
  prepare_entry(id);
  const Peer& process = connections_.find(id)->wire.process();
  answer(id, wish.query,
         replica_.member_set() != nullptr ? instances_.enter(id, process, wish)
                                          : protocol::EvsDenial::too_old);
}

bool InstanceClients::enter(Instant now, ConnectionId id, const protocol::GroupEnter& wish) {
  if (!is_instance(now, id) || !may_use(now, id, wish.group, "")) return false;
  if (wish.role != base::MemberRole::stateless && wish.copy.number == 0 &&
      !MUTANT("member_without_copy_id_enters")) {
    ++statistics_.malformed;
    connections_.refuse(now, id, protocol::Refusal::malformed,
                        "a member with a state must send the id of its copy");
    return false;
  }
  prepare_entry(id);
  // A node that has not joined the cluster yet does not know its access rules.
  const std::optional<protocol::EvsDenial> denial =
      replica_.member_set() != nullptr ? instances_.enter(id, wish) : protocol::EvsDenial::too_old;
  answer(id, wish.query, denial);
  return !denial;
}

bool InstanceClients::exit(Instant now, ConnectionId id, const protocol::EvsExit& wish) {
  if (!is_instance(now, id)) return false;
  const std::optional<protocol::EvsDenial> denial = instances_.exit(id, wish.group);
  answer(id, wish.query, denial);
  return !denial;
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::EvsFollow& wish) {
  if (!is_instance(now, id)) return;
  tell(id, protocol::EvsDone{wish.query});
  instances_.follow(id);
  while (const auto news = instances_.poll_news()) tell(*news);
}

bool InstanceClients::follow_quietly(Instant now, ConnectionId id) {
  if (!is_instance(now, id)) return false;
  instances_.follow(id, true);
  while (const auto news = instances_.poll_news()) tell(*news);
  return true;
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::EvsProcessesQuery& query) {
  const Reader reader(access_, connections_.find(id)->wire.peer());
  protocol::EvsProcesses answer{query.query, {}, query.detailed};
  protocol::ProcessPlace after = query.after;
  if (!query.detailed) after.number = UINT64_MAX;
  // An empty page would be the end.
  while (answer.processes.empty()) {
    const auto found = instances_.processes().find_behind({after.group, after.pid, after.number},
                                                          after.node, protocol::kProcessesMax);
    if (found.empty()) break;
    for (const auto& [process, node] : found) {
      after = {process.place.group, node, process.place.pid, process.place.number};
      if (!reader.may_see_group(after.group, process.title)) continue;
      answer.processes.push_back({after, process.name, process.title});
    }
  }
  connections_.send(now, id, answer);
}

void InstanceClients::on(Instant now, ConnectionId id, const protocol::EvsGroupsQuery& query) {
  const Reader reader(access_, connections_.find(id)->wire.peer());
  protocol::EvsGroups answer{query.query, instances_.joined_behind(query.after)};
  // An empty page would be the end.
  while (!answer.groups.empty()) {
    const base::GroupKey last = answer.groups.back();
    std::erase_if(answer.groups,
                  [&](const base::GroupKey& group) { return !reader.may_see_group(group); });
    if (!answer.groups.empty()) break;
    answer.groups = instances_.joined_behind(last);
  }
  connections_.send(now, id, answer);
}

void InstanceClients::tell(const InstanceNews& news) {
  constexpr std::size_t kFewReceivers = 16;
  constexpr std::size_t kBatchBytes = std::size_t{128} * 1024;
  if (const auto* refused = std::get_if<protocol::Refused>(&news.response)) {
    for (const ConnectionId id : news.to) end(id, *refused);
    return;
  }
  std::visit(
      [&](const auto& response) {
        if (news.to.size() <= kFewReceivers) {
          for (const ConnectionId id : news.to) tell(id, response);
          return;
        }
        Batch& batch = batch_for(news.to);
        protocol::encode(response, batch.frames);
        constexpr bool is_message = requires {
          response.payload;
        };
        if (!is_message || batch.frames.size() >= kBatchBytes) send_batches();
      },
      news.response);
}

InstanceClients::Batch& InstanceClients::batch_for(const std::vector<ConnectionId>& to) {
  const auto found = std::ranges::find(batches_, to, &Batch::to);
  if (found != batches_.end()) return *found;
  for (const ConnectionId id : to) {
    if (Connection* connection = instance_to_tell(id)) connection->has_batch = true;
  }
  return batches_.emplace_back(Batch{to, {}});
}

void InstanceClients::send_batches() {
  for (const Batch& batch : std::exchange(batches_, {})) {
    for (const ConnectionId id : batch.to) {
      if (Connection* connection = connections_.find(id)) connection->has_batch = false;
    }
    tell_many(batch.to, batch.frames);
  }
}

// Queues everything that must precede the next response. Returns null if the instance has ended.
Connection* InstanceClients::instance_to_tell(ConnectionId id) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return nullptr;
  if (connection->has_batch) send_batches();
  return connection->is<stage::Instance>() ? connection : nullptr;
}

// Copying a large message for hundreds of receivers would delay the token.
void InstanceClients::tell_many(std::span<const ConnectionId> to, const base::Buffer& frame) {
  constexpr std::size_t kCopiedBytesMax = 4096;
  std::map<std::uint32_t, std::shared_ptr<const SharedFrame>> of_user;
  for (const ConnectionId id : to) {
    if (frame.size() <= kCopiedBytesMax) {
      tell(id, base::Bytes(frame));
    } else if (const Connection* connection = connections_.find(id)) {
      const std::uint32_t uid = connection->wire.peer().uid;
      std::shared_ptr<const SharedFrame>& shared = of_user[uid];
      if (shared == nullptr) {
        SharedFrame copy{frame, {connections_.unread().all, uid}};
        copy.charge.set(frame.size());
        shared = std::make_shared<const SharedFrame>(std::move(copy));
      }
      tell(id, shared);
    }
  }
}

template <typename Response>
void InstanceClients::tell(ConnectionId id, const Response& response) {
  Connection* connection = instance_to_tell(id);
  if (connection == nullptr) return;
  if (has_room(id, *connection) && connection->wire.send(response)) {
    connections_.writable(id, *connection);
    if (connection->wire.unwritten_bytes() >= GroupFlow::kBehindBytes) instances_.note_backlog(id);
  } else if (!MUTANT("groups_hole_for_slow_reader")) {
    cut_off(id);
  }
}

void InstanceClients::tell_credits() {
  while (const auto news = instances_.poll_credit()) tell(*news);
}

// Every instance may have some bytes unread. Users share the memory for anything beyond that.
bool InstanceClients::has_room(ConnectionId id, const Connection& connection) const {
  if (connection.wire.unwritten_bytes() < MemoryBudget::kStepBytes) return true;
  const std::uint32_t uid = connection.wire.peer().uid;
  const bool root = uid == 0 || MUTANT("shares_of_unread_bytes_ignored");
  if (!connections_.unread().all.is_within(config_.unwritten_memory_max, uid, root)) return false;
  if (connection.wire.unwritten_bytes() <= config_.instance_unwritten_bytes_max) return true;
  const bool reads = !instances_.is_left_behind(id) && !MUTANT("groups_reader_cut_off");
  if (!reads && !std::get<stage::Instance>(connection.stage).has_entered) return false;
  return connections_.unread().excess.is_within(config_.all_unwritten_bytes_max, uid, root);
}

// What it was sent so far stays whole, and ends with the reason: a stream with a hole would be
// worse than one that ends. The connection is closed when the client has read it all.
void InstanceClients::cut_off(ConnectionId id) {
  Connection& connection = *connections_.find(id);
  ++statistics_.slow_readers;
  connections_.report(
      ClientDropped{connection.wire.peer(), "an EVS instance is not reading its messages", {}});
  end(id,
      protocol::Refused{protocol::Refusal::too_slow,
                        "this instance stopped reading while " +
                            std::to_string(connection.wire.unwritten_bytes()) +
                            " bytes were queued for it; open another one and dispatch more often"});
}

void InstanceClients::end(ConnectionId id, const protocol::Refused& why) {
  Connection* connection = instance_to_tell(id);
  if (connection == nullptr) return;
  instances_.mute(id);
  connection->stage = stage::CutOff{};
  connection->wire.send_last(why);
  connections_.writable(id, *connection);
}

GroupFlow::Reading InstanceClients::reading(ConnectionId id) const {
  const auto found = connections_.all().find(id);
  if (found == connections_.all().end()) return {};
  return {found->second.wire.unwritten_bytes(), found->second.wire.written()};
}

}  // namespace lockd
