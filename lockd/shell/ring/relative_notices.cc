#include "lockd/shell/ring/relative_notices.h"

#include <bit>
#include <utility>

#include "lockd/members/relatives.h"
#include "lockd/shell/ring/ring_steward.h"

namespace lockd {

RelativeNotices::RelativeNotices(evs::net::Member& member, Daemon& daemon, RingAddresses& addresses,
                                 const ClusterId& cluster, const Ancestry& ancestry)
    : member_(member),
      daemon_(daemon),
      addresses_(addresses),
      cluster_(cluster),
      former_members_(ancestry.addresses) {
  for (const ClusterId& id : ancestry.clusters) {
    if (id != cluster) ancestors_.push_back(std::bit_cast<evs::net::ClusterId>(id));
  }
  member_.set_ancestors(ancestors_);
}

void RelativeNotices::attend(base::Instant now) {
  if (ancestors_.empty() || now.boot < sent_at_ + RingSteward::kNoticeInterval) return;
  sent_at_ = now.boot;
  const base::Buffer text = encode_for_relatives(cluster_, daemon_.replica().notice());
  for (std::size_t link = 0; link < kMemberAddressesMax; ++link) {
    const std::vector<std::string> to = receivers(link);
    if (to.empty()) continue;
    for (const evs::net::ClusterId& ancestor : ancestors_) member_.notify(to, text, link, ancestor);
  }
}

// Members are left out, because one that was wiped and added again cannot decrypt these notices.
std::vector<std::string> RelativeNotices::receivers(std::size_t link) {
  std::vector<std::string> numbers;
  for (const Ancestry::Address& address : former_members_) {
    if (address.link != link) continue;
    std::string number = addresses_.names().find(address.text).number;
    if (!number.empty()) numbers.push_back(std::move(number));
  }
  if (const MemberSetPtr set = daemon_.replica().member_set()) {
    for (const Member& member : set->members) {
      for (const std::string& address : addresses_.book().of(member.id))
        std::erase(numbers, addresses_.names().find(address).number);
    }
  }
  return numbers;
}

void RelativeNotices::hear(base::Instant now, base::Bytes text, bool of_ancestor) {
  if (const auto notice = decode_from_relative(cluster_, text, of_ancestor))
    daemon_.handle_relative(now, *notice);
}

}  // namespace lockd
