#include "liblock/ticket/member_items.h"

#include <algorithm>
#include <cstring>
#include <variant>

#include "liblock/api/arguments.h"
#include "liblock/api/copy_text.h"

namespace liblock::ticket {
namespace {

// Fills in the fields and data of an item, and returns its kind.
class ItemWriter {
 public:
  explicit ItemWriter(Item& item) : item_(item) {}

  lock_ticket_item_kind operator()(const group::ViewPtr& view) {
    const base::RingId& ring = view->id.configuration;
    lock_ticket_view header{};
    header.id = {{ring.sequence, base::value(ring.representative), ring.nonce},
                 view->id.number,
                 view->id.retry};
    header.epoch = view->epoch;
    header.cause = static_cast<lock_group_cause>(view->cause);
    append(header);
    for (const group::Peer& peer : view->members) {
      const bool is_new = std::ranges::binary_search(view->joined, peer.id, {}, &group::Peer::id);
      append_peer(peer, is_new ? 1 : 0);
    }
    for (const group::Peer& peer : view->left) append_peer(peer, -1);
    item_.fields.member = public_id_of(view->self);
    if (view->quorate) item_.fields.flags |= LOCK_ITEM_QUORATE;
    if (view->transitional) item_.fields.flags |= LOCK_ITEM_TRANSITIONAL;
    if (view->may_have_lost) item_.fields.flags |= LOCK_ITEM_MAY_HAVE_LOST;
    return LOCK_ITEM_MEMBER_VIEW;
  }

  lock_ticket_item_kind operator()(const group::Message& message) {
    item_.data = name_of(message.payload.data(), message.payload.size());
    item_.fields.member = public_id_of(message.sender);
    item_.fields.number = message.number;
    if (message.safe) item_.fields.flags |= LOCK_ITEM_SAFE;
    if (message.direct) item_.fields.flags |= LOCK_ITEM_DIRECT;
    if (message.transitional) item_.fields.flags |= LOCK_ITEM_TRANSITIONAL;
    return LOCK_ITEM_MESSAGE;
  }

  lock_ticket_item_kind operator()(const group::Save& save) {
    item_.fields.number = base::value(save.task);
    return LOCK_ITEM_SAVE;
  }

  lock_ticket_item_kind operator()(const group::Load& load) {
    item_.fields.number = base::value(load.task);
    return LOCK_ITEM_LOAD;
  }

  lock_ticket_item_kind operator()(const group::Rank& rank) {
    item_.fields.number = base::value(rank.task);
    append(lock_ticket_view{{}, rank.epoch, rank.messages, LOCK_GROUP_RING});
    for (const group::Peer& peer : rank.side) append_peer(peer, 0);
    return LOCK_ITEM_RANK;
  }

  lock_ticket_item_kind operator()(const group::Superseded& superseded) {
    item_.fields.member = public_id_of(superseded.donor);
    return LOCK_ITEM_SUPERSEDED;
  }

  lock_ticket_item_kind operator()(const group::Undeliverable& message) {
    item_.fields.member = public_id_of(message.to);
    item_.fields.number = message.number;
    return LOCK_ITEM_UNDELIVERABLE;
  }

  lock_ticket_item_kind operator()(const group::UnknownOutcome& unknown) {
    for (const std::uint64_t number : unknown.numbers) append(number);
    return LOCK_ITEM_UNKNOWN_OUTCOME;
  }

  lock_ticket_item_kind operator()(const group::SaveFailed&) { return LOCK_ITEM_SAVE_FAILED; }
  lock_ticket_item_kind operator()(const group::Disconnected&) { return LOCK_ITEM_DISCONNECTED; }

 private:
  void append(const auto& value) { item_.data += name_of(&value, sizeof value); }

  void append_peer(const group::Peer& peer, std::int32_t change) {
    // The padding is cleared, so that a binding can recognise an entry by its bytes.
    lock_ticket_peer entry;
    std::memset(&entry, 0, sizeof entry);
    entry.id.node = base::value(peer.id.node.node);
    entry.id.incarnation = base::value(peer.id.node.incarnation);
    entry.id.number = peer.id.number;
    entry.process = {entry.id.node, peer.pid, change, {}};
    copy_text(peer.name, entry.process.name, sizeof entry.process.name);
    entry.side = peer.side;
    entry.shares_state = peer.role != group::MemberRole::stateless;
    append(entry);
  }

  Item& item_;
};

}  // namespace

lock_group_member_id public_id_of(const group::MemberId& id) {
  return {base::value(id.node.node), base::value(id.node.incarnation), id.number};
}

group::MemberId member_id_of(const lock_group_member_id& id) {
  return {{base::NodeId{id.node}, base::Incarnation{id.incarnation}}, id.number};
}

Item item_of(const MemberEvent& polled) {
  Item item;
  item.fields.kind = std::visit(ItemWriter(item), *polled.event);
  if (polled.problem.code != 0) item.data = polled.problem.advice;
  if (polled.confirmed) item.fields.flags |= LOCK_ITEM_CONFIRMED;
  return item;
}

}  // namespace liblock::ticket
