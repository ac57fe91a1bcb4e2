// Converts the events of a member into the items that liblock/ticket.h describes.
#pragma once

#include "liblock/evs/member_driver.h"
#include "liblock/ticket/operation.h"

namespace liblock::ticket {

lock_group_member_id public_id_of(const group::MemberId& id);
group::MemberId member_id_of(const lock_group_member_id& id);

// `polled` must contain an event.
Item item_of(const MemberEvent& polled);

}  // namespace liblock::ticket
