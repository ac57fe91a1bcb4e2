#include "liblock/evs/member_connection.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"

namespace liblock::group {
namespace {

static_assert(kMessageBytesMax == protocol::kEvsPayloadBytesMax);
static_assert(kControlBytesMax == protocol::kGroupControlBytesMax);

Peer peer_from(protocol::GroupPeer&& from) {
  return {from.id, from.pid, std::move(from.name), from.role, from.side};
}

std::vector<Peer>::iterator place_in(View& view, const MemberId& id) {
  return std::ranges::lower_bound(view.members, id, {}, &Peer::id);
}

Peer* listed_in(View& view, const MemberId& id) {
  const auto found = place_in(view, id);
  return found != view.members.end() && found->id == id ? &*found : nullptr;
}

// All other members are on side 0.
void mark_entrant(View& view, Peer& entrant) {
  view.cause = ViewCause::entered;
  entrant.side = view.members.size() > 1 ? 1 : 0;
  view.joined = {entrant};
}

constexpr const char* kUnexpectedData =
    "the daemon sent unexpected data; check that the socket belongs to lockd or lockd-agent";

ConnectionEnd connection_end_of(const EvsEnd& end) {
  using Why = ConnectionEnd::Why;
  switch (end.why) {
    case EvsEnd::Why::disconnected:
      if (end.is_silent) return {Why::silent, {}, end.advice};
      return {Why::disconnected,
              {},
              "the connection was closed because lockd has stopped or, behind an agent, because "
              "the agent has stopped or left its node; enter the group again"};
    case EvsEnd::Why::refused:
      return {Why::refused, end.refusal,
              end.advice.empty() ? "the daemon refused the connection" : end.advice};
    case EvsEnd::Why::not_dispatched:
      return {Why::refused, protocol::Refusal::too_slow,
              "too many messages were waiting for this member; receive more often"};
    case EvsEnd::Why::not_understood:
      break;
  }
  return {Why::not_understood, {}, kUnexpectedData};
}

ConnectionEnd connection_end_of(protocol::EvsDenial denial) {
  using Why = ConnectionEnd::Why;
  switch (denial) {
    case protocol::EvsDenial::too_old:
      return {Why::too_old, {}, kNoGroupsYet};
    case protocol::EvsDenial::too_many:
      return {Why::too_many,
              {},
              "the group, this node or this user has reached its limit of members; close some"};
    default:
      return {Why::pid_in_use,
              {},
              "a libcpg program on this node is in the group with the same process id; use "
              "another process or group"};
  }
}

}  // namespace

// A daemon that has just started may not know its cluster yet, and an earlier membership may still
// count against a limit.
bool ConnectionEnd::may_retry() const {
  if (why != Why::refused) return why != Why::not_understood && why != Why::pid_in_use;
  return refusal == protocol::Refusal::no_clients || refusal == protocol::Refusal::limit ||
         refusal == protocol::Refusal::too_slow;
}

Connection::Connection(base::Instant now, ConnectionConfig config)
    : config_(std::move(config)), machine_(config_.instance, config_.command) {
  config_.name.resize(std::min(config_.name.size(), protocol::kProcessNameBytesMax));
  machine_.handle_connected(now);
  machine_.watch_daemon(now.boot, config_.answer_timeout);
}

void Connection::handle_bytes(base::Bytes bytes) {
  machine_.handle_bytes(bytes);
  advance();
}

void Connection::handle_disconnected() {
  machine_.handle_disconnected();
  advance();
}

void Connection::handle_timeout(base::Duration now, bool is_reading) {
  machine_.handle_timeout(now, is_reading);
  advance();
}

void Connection::advance() {
  // The views and marks already say what the configurations mean for a member.
  while (machine_.has_event()) machine_.take_event();
  if (end_) return;
  if (const auto denial = enter_query_ ? machine_.denial(*enter_query_) : std::nullopt) {
    end_ = connection_end_of(*denial);
    abandon();
    machine_.handle_disconnected();
  } else if (machine_.end()) {
    end_ = connection_end_of(*machine_.end());
    if (end_->why != ConnectionEnd::Why::disconnected) abandon();
  } else if (!enter_query_ && machine_.open()) {
    machine_.tell(protocol::ProcessId{config_.pid});
    enter_query_ = *machine_.question(protocol::GroupEnter{
        0, config_.group, config_.pid, config_.name, config_.role, config_.copy});
  }
}

// A daemon takes an end of file without Close for the end of the member.
void Connection::abandon() {
  if (enter_query_ && !MUTANT("abandoned_connection_looks_like_exit"))
    machine_.tell(protocol::Close{});
}

void Connection::finish(ConnectionEnd::Why why, std::string advice) {
  end_ = {why, {}, std::move(advice)};
  machine_.handle_disconnected();
}

void Connection::pump(base::Duration now, Member& member) {
  if (end_reported_) return;
  handle_timeout(now, member.wants_stream());
  while (!member.end() && (end_ || member.wants_stream())) {
    std::optional<StreamEvent> event = poll_event();
    if (!event) break;
    member.handle(now, std::move(*event));
  }
  if (member.end()) return;
  if (end_) {
    end_reported_ = true;
    return member.handle_disconnected(now, end_->may_retry());
  }
  while (const Outgoing* next = member.next_outgoing()) {
    if (!send(*next)) break;
    member.pop_outgoing();
  }
  while (const auto request = member.poll_request()) send(*request);
  if (member.poll_exit()) exit();
}

// ---- To the daemon ----

bool Connection::send(const Outgoing& message) {
  const std::uint64_t cost = protocol::group_cost(message.to.size(), message.payload.size());
  CHECK(cost <= protocol::kGroupWindow);
  // The member limits the program's messages to about kGroupWindow. A transfer needs room beyond
  // that, because they may be paused until it ends.
  const std::uint64_t window =
      message.control ? protocol::kGroupWindow * 3 / 2 : protocol::kEvsWindow;
  if (!has_entered() || exits_ || machine_.window_used() + cost > window) return false;
  const auto guarantee = message.safe ? protocol::Guarantee::safe : protocol::Guarantee::agreed;
  const auto sent =
      message.control || !message.to.empty()
          ? machine_.send({message.safe, message.control, message.to, message.payload})
          : machine_.multicast(guarantee, std::span(&config_.group, 1), message.payload);
  CHECK(sent || sent.error() != EvsError::invalid);
  return sent.has_value();
}

void Connection::send(const DaemonRequest& request) {
  if (!end_) std::visit([this](const auto& one) { machine_.tell(one); }, request);
}

// A member that has not entered yet leaves after its first view.
void Connection::exit() {
  if (!std::exchange(exits_, true) && has_entered())
    static_cast<void>(machine_.exit(config_.group));
}

// ---- From the daemon ----

std::optional<StreamEvent> Connection::poll_event() {
  std::optional<GroupEvent> next = machine_.take_group_event();
  if (!next) return std::nullopt;
  auto event = std::visit([this](auto& one) { return this->convert(std::move(one)); }, *next);
  if (!event) {
    finish(ConnectionEnd::Why::not_understood, kUnexpectedData);
    while (machine_.take_group_event()) continue;
  }
  return event;
}

std::optional<StreamEvent> Connection::convert(protocol::GroupView&& whole) {
  View view;
  view.id = whole.id;
  view.quorate = whole.epoch != 0;
  view.epoch = whole.epoch;
  view.transitional = whole.transitional;
  view.uses_grants = whole.uses_grants;
  view.self = view_ ? view_->self : MemberId{machine_.self(), whole.own_number};
  view.members.reserve(whole.members.size());
  std::uint32_t sides = 0;  // They are numbered in the order of their first members.
  for (protocol::GroupPeer& member : whole.members) {
    const bool ascends = view.members.empty() || view.members.back().id < member.id;
    if (!ascends || member.side > sides) return std::nullopt;
    if (member.side == sides) ++sides;
    view.members.push_back(peer_from(std::move(member)));
  }
  Peer* const self = listed_in(view, view.self);
  if (self == nullptr || (!view_ && sides > 1)) return std::nullopt;
  if (view_) {
    view.cause = ViewCause::ring;
    std::ranges::copy_if(view.members, std::back_inserter(view.joined),
                         [&](const Peer& peer) { return peer.side != self->side; });
    std::ranges::copy_if(view_->members, std::back_inserter(view.left), [&](const Peer& before) {
      const Peer* const peer = listed_in(view, before.id);
      return peer == nullptr || peer->side != self->side;
    });
  } else {
    mark_entrant(view, *self);
    if (exits_) static_cast<void>(machine_.exit(config_.group));
  }
  view_ = std::make_shared<const View>(std::move(view));
  return view_;
}

std::optional<StreamEvent> Connection::convert(protocol::GroupChange&& change) {
  using Cause = protocol::GroupChange::Cause;
  if (!view_) return std::nullopt;
  View view;
  view.id = change.id;
  view.quorate = view_->quorate;
  view.epoch = view_->epoch;
  view.transitional = change.transitional;
  view.uses_grants = change.uses_grants;
  view.self = view_->self;
  view.members.reserve(view_->members.size() + 1);
  view.members = view_->members;
  for (Peer& peer : view.members) peer.side = 0;
  const bool is_listed = listed_in(view, change.member.id) != nullptr;
  const auto place = place_in(view, change.member.id);
  if (change.cause == Cause::entered) {
    if (is_listed || view.members.size() >= protocol::kViewProcessesMax) return std::nullopt;
    mark_entrant(view, *view.members.insert(place, peer_from(std::move(change.member))));
  } else {
    if (!is_listed) return std::nullopt;
    view.cause = change.cause == Cause::left ? ViewCause::left : ViewCause::ended;
    view.left.push_back(std::move(*place));
    view.members.erase(place);
  }
  view_ = std::make_shared<const View>(std::move(view));
  return view_;
}

std::optional<StreamEvent> Connection::convert(protocol::GroupDelivery&& delivery) const {
  if (!view_) return std::nullopt;
  return Message{delivery.sender, delivery.safe,    delivery.transitional,
                 delivery.direct, delivery.control, std::move(delivery.payload)};
}

std::optional<StreamEvent> Connection::convert(protocol::GroupReceipt&& receipt) const {
  if (!view_) return std::nullopt;
  return Receipt{receipt.delivered};
}

}  // namespace liblock::group
