#include "tests/sim/group_event_checker.h"

#include <span>

namespace sim {

void GroupEventChecker::polled(const group::Event& event) {
  if (const auto* view = std::get_if<group::ViewPtr>(&event)) {
    on_view(**view);
  } else if (const auto* message = std::get_if<group::Message>(&event)) {
    on_message(*message);
  } else if (std::holds_alternative<group::Disconnected>(event)) {
    is_following_ = false;
  } else if (std::holds_alternative<group::Superseded>(event)) {
    if (!std::exchange(is_following_, false)) return;
    const std::size_t next = find_next(false);
    if (next == stream_->entries.size() || stream_->entries[next].kind != Kind::view)
      run_.report("EVENT", program_, "had its state superseded in the middle of a view");
  } else if (const auto* unknown = std::get_if<group::UnknownOutcome>(&event)) {
    for (const std::uint64_t number : unknown->numbers) answer(number);
  } else if (const auto* undeliverable = std::get_if<group::Undeliverable>(&event)) {
    const auto index = answer(undeliverable->number);
    if (index &&
        (streams_.message(*index).to != undeliverable->to || !streams_.message(*index).returned_in))
      run_.report("OWN", program_,
                  "has a false report that " + message_name(*index) + " is undeliverable");
  }
}

// ---- The stream ----

std::size_t GroupEventChecker::find_next(bool direct) const {
  std::size_t position = direct ? next_direct_ : next_;
  while (position < stream_->entries.size() &&
         (stream_->entries[position].kind == Kind::direct) != direct)
    ++position;
  return position;
}

void GroupEventChecker::on_view(const group::View& view) {
  const auto report = [&](const char* what) {
    run_.report("EVENT", program_, "received " + view_name(view.id) + what);
  };
  const GroupStream* stream = streams_.stream_of(view.self);
  if (stream == nullptr || stream->program != program_) return report(" of another member");
  if (std::exchange(stream_, stream) != stream) {
    if (is_following_) report(" under a new id, without a notification");
    next_ = next_direct_ = 0;
  }
  std::size_t position = next_;
  const std::vector<GroupStream::Entry>& entries = stream->entries;
  while (position < entries.size() && entries[position].view_id != view.id) ++position;
  if (position == entries.size() || entries[position].kind != Kind::view)
    return report(", which was not due");
  const group::View& original = *entries[position].view;
  const bool is_same =
      view.id.retry == 0
          ? have_same_contents(view, original)
          : view.epoch == original.epoch && std::ranges::equal(view.members, original.members, {},
                                                               &group::Peer::id, &group::Peer::id);
  if (!is_same) report(" with changed contents");
  if (stream->peer.role == base::MemberRole::stateless) is_following_ = true;
  advance_to(position, view.transitional);
  is_following_ = true;
}

void GroupEventChecker::on_message(const group::Message& message) {
  const auto index = streams_.identify(message.payload);
  if (!index || !is_following_)
    return run_.report("EVENT", program_, "received a message that belongs to no view");
  const std::size_t position = find_next(message.direct);
  if (position == stream_->entries.size() || stream_->entries[position].kind == Kind::view ||
      stream_->entries[position].message != index || position > find_next(false)) {
    return run_.report("EVENT", program_, "received " + message_name(*index) + " out of turn");
  }
  if (message.direct) {
    next_direct_ = position + 1;
    run_.count(position < next_ ? "direct_postponed" : "direct");
  } else {
    advance_to(position, message.transitional);
  }
  const bool is_own = streams_.message(*index).sender == stream_;
  if (is_own ? answer(message.number) != index : message.number != 0)
    run_.report("OWN", program_, "received " + message_name(*index) + " with a wrong number");
}

void GroupEventChecker::advance_to(std::size_t position, bool is_marked) {
  const GroupStream::Entry& entry = stream_->entries[position];
  const auto report = [&](const char* what) {
    run_.report("EVENT", program_, what + view_name(entry.view_id));
  };
  if (is_following_ && (find_next(false) < position || find_next(true) < position))
    report("missed an event in or before ");
  next_ = position + 1;
  if (entry.transitional && !is_marked) report("missed a transitional mark in ");
  if (entry.transitional) return run_.count("transitional");
  if (!is_marked) return;
  if (may_lack_grant(position)) return run_.count("marked_without_grant");
  const GroupStream::Grant* grant = stream_->grant_of(entry.key_view);
  if (entry.kind == Kind::multicast && entry.view->quorate &&
      (grant == nullptr || grant->position > position) && states_.may_be_tentative(program_))
    return run_.count("marked_while_tentative");
  run_.count("marked_after_split");
  const auto splits = [](const GroupStream::Entry& later) {
    return later.kind == Kind::view && !later.view->left.empty();
  };
  if (std::ranges::none_of(std::span(stream_->entries).subspan(next_), splits))
    report("received a transitional mark, although the group did not split after ");
}

bool GroupEventChecker::may_lack_grant(std::size_t position) const {
  const GroupStream::Entry& entry = stream_->entries[position];
  if (stream_->peer.role == base::MemberRole::stateless) return false;
  const bool is_safe = entry.kind == Kind::multicast && streams_.message(entry.message).safe;
  const GroupStream::Grant* grant = stream_->grant_of(entry.key_view);
  if (is_safe && entry.view->quorate && (grant == nullptr || grant->position > position))
    return true;
  // A later key view may have abandoned the choice.
  return grant == nullptr && (stream_->entries.back().key_view != entry.key_view ||
                              stream_->doubted.contains(entry.key_view));
}

bool GroupEventChecker::has_caught_up_with(const GroupStream& stream) const {
  return is_following_ && stream_ == &stream &&
         std::min(find_next(false), find_next(true)) == stream.entries.size();
}

// ---- The program's own messages ----

void GroupEventChecker::accepted(MessageIndex message, std::uint64_t number) {
  if (number != ++last_number_)
    run_.report("OWN", program_, "was given a wrong number for " + message_name(message));
  std::erase_if(open_, [this](const auto& one) { return was_delivered_directly(one.second); });
  open_[number] = message;
}

bool GroupEventChecker::was_delivered_directly(MessageIndex index) const {
  const GroupMessage& message = streams_.message(index);
  return message.to && message.returned_in && message.to != message.returned_in->self &&
         find_peer(*message.returned_in, *message.to) != nullptr;
}

std::optional<MessageIndex> GroupEventChecker::answer(std::uint64_t number) {
  const auto entry = open_.extract(number);
  if (entry && !was_delivered_directly(entry.mapped())) return entry.mapped();
  run_.report("OWN", program_, "has a second outcome for its number " + std::to_string(number));
  return std::nullopt;
}

std::optional<MessageIndex> GroupEventChecker::unanswered() const {
  for (const auto& [number, index] : open_) {
    if (!was_delivered_directly(index)) return index;
  }
  return std::nullopt;
}

std::size_t GroupEventChecker::unsent_bytes() const {
  constexpr std::size_t kOverhead = 160;
  std::size_t bytes = 0;
  for (const auto& [number, index] : open_) {
    const GroupMessage& message = streams_.message(index);
    if (message.sender == nullptr) bytes += kOverhead + message.payload.size();
  }
  return bytes;
}

void GroupEventChecker::ended(group::Error why, bool was_leaving) {
  if (const auto index = unanswered(); index && !was_leaving)
    run_.report("OWN", program_, "ended without an outcome for " + message_name(*index));
  for (const auto& [number, index] : open_) {
    if (why == group::Error::left && !streams_.message(index).returned_in)
      run_.report("OWN", program_,
                  "left without an error, although " + message_name(index) + " had not returned");
  }
}

}  // namespace sim
