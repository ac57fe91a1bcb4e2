#include "lockd/clients/groups/message_router.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/mutant.h"

namespace lockd {

namespace protocol = liblock::protocol;

namespace {

void add_receiver(InstanceNews& news, evs::ReceiverId receiver) {
  news.to.push_back(ConnectionId{base::value(receiver)});
}

const evs::ProcessGroups::Process* process_in(const evs::ProcessGroups::Members* members,
                                              const base::MemberId& id) {
  if (members == nullptr) return nullptr;
  const auto found = members->find(id);
  return found == members->end() ? nullptr : &found->second;
}

void remove_duplicates(InstanceNews& news) {
  std::ranges::sort(news.to);
  news.to.erase(std::unique(news.to.begin(), news.to.end()), news.to.end());
}

}  // namespace

InstanceNews& MessageRouter::add_news() {
  if (used_ == news_.size()) news_.emplace_back();
  news_[used_].to.clear();
  return news_[used_++];
}

std::span<const InstanceNews> MessageRouter::route(const evs::Delivery& delivery,
                                                   const evs::GroupMessage& message) {
  used_ = 0;
  if (!message.control || MUTANT("programs_receive_control_messages"))
    route_to_instances(delivery, message);
  const bool safe = delivery.service == evs::Service::safe;
  if (processes_.has_local_members(message.groups)) {
    if (processes_.settled() || MUTANT("messages_before_views")) {
      route_to_members(delivery.sender, safe, message);
    } else {
      held_for_members_.push_back(
          {delivery.sender, safe, message, {message.payload.begin(), message.payload.end()}});
      add_news();
    }
  }
  return {news_.data(), used_};
}

// ---- Instances that have sent EvsJoin or EvsEnter ----

void MessageRouter::route_to_instances(const evs::Delivery& delivery,
                                       const evs::GroupMessage& message) {
  std::span<const evs::ReceiverId> joined;
  std::span<const evs::ReceiverId> entered;
  if (message.to.empty()) {
    joined = joined_.receivers(message.groups);
    entered = processes_.receivers(message.groups);
  } else if (const auto* to =
                 process_in(processes_.members_of(message.groups.front()), message.to.front())) {
    if (to->receiver && !to->is_member) entered = {&*to->receiver, 1};
  }
  if (joined.empty() && entered.empty()) return;
  InstanceNews& news = add_news();
  for (const evs::ReceiverId to : joined) add_receiver(news, to);
  for (const evs::ReceiverId to : entered) add_receiver(news, to);
  if (MUTANT("one_process_of_a_node_hears")) news.to.resize(1);
  if (!joined.empty() && !entered.empty()) remove_duplicates(news);
  news.response = protocol::EvsDeliveryView{delivery.sender,
                                            delivery.ring,
                                            delivery.sequence,
                                            delivery.index,
                                            static_cast<protocol::Guarantee>(delivery.service),
                                            message.groups,
                                            message.payload};
  if (!processes_.settled() && !MUTANT("messages_before_views")) hold_for_processes(news);
}

// An instance in any process group receives all its messages after the views, to keep their order.
void MessageRouter::hold_for_processes(InstanceNews& news) {
  InstanceNews held;
  std::erase_if(news.to, [&](ConnectionId to) {
    if (!processes_.is_in_any(evs::ReceiverId{base::value(to)})) return false;
    held.to.push_back(to);
    return true;
  });
  if (held.to.empty()) return;
  const auto& told = std::get<protocol::EvsDeliveryView>(news.response);
  held.response = protocol::EvsDelivery{told.sender,
                                        told.ring,
                                        told.sequence,
                                        told.index,
                                        told.guarantee,
                                        {told.groups.begin(), told.groups.end()},
                                        {told.payload.begin(), told.payload.end()}};
  held_for_processes_.push_back(std::move(held));
}

// ---- Instances that have sent GroupEnter ----

void MessageRouter::route_to_members(const base::Processor& node, bool safe,
                                     const evs::GroupMessage& message) {
  const bool transitional =
      processes_.is_transitional() && !MUTANT("transitional_message_unmarked");
  const std::span groups(message.groups);
  for (std::size_t i = 0; i < groups.size(); ++i) {
    if (processes_.local_members(groups[i]).empty() ||
        std::ranges::count(groups.first(i), groups[i]) > 0)
      continue;
    const base::MemberId sender{node, message.senders.empty() ? 0 : message.senders[i]};
    route_in_group(
        groups[i],
        {sender, safe, transitional, !message.to.empty(), message.control, message.payload},
        message.to);
  }
}

void MessageRouter::route_in_group(const base::GroupKey& group,
                                   const protocol::GroupDeliveryView& delivery,
                                   std::span<const base::MemberId> to) {
  const auto* const members = processes_.members_of(group);
  const auto* const sender = process_in(members, delivery.sender);
  // A sender whose node has been away has moved on to other views, even if ours still lists it.
  const bool is_in_view =
      sender != nullptr && (processes_.settled() || processes_.has_stayed(delivery.sender.node));
  if (delivery.sender.number != 0 && !is_in_view && !MUTANT("message_from_outside_view")) return;

  InstanceNews& news = add_news();
  news.response = delivery;
  if (!to.empty() && !MUTANT("direct_message_to_all")) {
    for (const base::MemberId& id : to) {
      const auto* const recipient = process_in(members, id);
      if (recipient != nullptr && recipient->is_member) add_receiver(news, *recipient->receiver);
    }
    remove_duplicates(news);
  } else if (delivery.control) {
    const auto end = members->upper_bound({processes_.self(), UINT64_MAX});
    for (auto at = members->lower_bound({processes_.self(), 0}); at != end; ++at) {
      if (at->second.role != base::MemberRole::stateless) add_receiver(news, *at->second.receiver);
    }
  } else {
    for (const evs::ReceiverId member : processes_.local_members(group)) add_receiver(news, member);
  }

  if (delivery.control || to.empty() || to.front() == delivery.sender) return;
  if (sender == nullptr || !sender->is_member) return;
  InstanceNews& receipt = add_news();
  add_receiver(receipt, *sender->receiver);
  receipt.response = protocol::GroupReceipt{members->contains(to.front())};
}

void MessageRouter::release_to_members(std::deque<InstanceNews>& out) {
  for (HeldForMembers& held : std::exchange(held_for_members_, {})) {
    used_ = 0;
    held.message.payload = held.payload;
    route_to_members(held.sender, held.safe, held.message);
    for (InstanceNews& news : std::span(news_).first(used_)) {
      if (const auto* view = std::get_if<protocol::GroupDeliveryView>(&news.response)) {
        news.response = protocol::GroupDelivery{view->sender, view->safe,    view->transitional,
                                                view->direct, view->control, held.payload};
      }
      out.push_back(std::move(news));
    }
  }
}

// ---- Changes of the ring ----

void MessageRouter::on_settled(std::deque<InstanceNews>& out) {
  std::ranges::move(held_for_processes_, std::back_inserter(out));
  held_for_processes_.clear();
  release_to_members(out);
}

void MessageRouter::on_configuration(const evs::ConfigurationChange& change,
                                     std::deque<InstanceNews>& out) {
  const auto has_departed = [this](const base::Processor& node) {
    return std::ranges::count(departed_, node) > 0;
  };
  if (change.configuration.kind == evs::ConfigurationKind::transitional) {
    departed_ = change.departed;
    // If another node has settled this ring and delivered the held messages, this one is about to
    // do the same.
    if (!MUTANT("held_messages_dropped_early")) return;
    IF_MUTABLE(std::erase_if(held_for_members_,
                             [&](const auto& held) { return has_departed(held.sender); }));
  } else if (!MUTANT("held_messages_follow_later_view")) {
    // The last ring never settled. The next view can have members that were not in it.
    release_to_members(out);
  }
  std::erase_if(held_for_processes_, [&](const InstanceNews& held) {
    return has_departed(std::get<protocol::EvsDelivery>(held.response).sender);
  });
}

}  // namespace lockd
