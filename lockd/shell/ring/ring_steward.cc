#include "lockd/shell/ring/ring_steward.h"

#include <algorithm>
#include <array>
#include <utility>

namespace lockd {

namespace {

std::string list_nodes(const std::vector<base::NodeId>& nodes) {
  std::string text;
  for (const base::NodeId node : nodes) text += (text.empty() ? "" : " ") + base::to_string(node);
  return text;
}

}  // namespace

RingSteward::RingSteward(evs::net::Member& member, Daemon& daemon, RingAddresses& addresses,
                         std::string version, Log& log)
    : member_(member),
      daemon_(daemon),
      addresses_(addresses),
      version_(std::move(version)),
      log_(log),
      links_(member, log),
      paths_(member, log),
      nodes_(member.node().config().nodes) {
  apply_policy();
}

void RingSteward::attend(base::Instant now) {
  follow(now);
  const evs::Node& node = member_.node();
  if (std::exchange(installs_, node.statistics().installs) != node.statistics().installs)
    unplanned_.update(node.recorder(), nodes_);
  let_floor_move();
  if (daemon_.poll_new_ring()) member_.form_anew();
  paths_.attend(now);
  if (now.boot >= told_at_ + kNoticeInterval) tell(now);
}

// Why all of them are wrong; empty if one is right or kept.
std::string RingSteward::cannot_take(const std::vector<std::string>& own) const {
  std::string first;
  for (std::size_t link = 0; link < own.size(); ++link) {
    const std::string wrong = own[link].empty() ? "" : member_.wrong_own_address(own[link], link);
    if (wrong.empty()) return "";
    if (link == 0) first = wrong;
  }
  return first;
}

void RingSteward::learn(AddressBook::Addresses of_file) {
  addresses_.book().learn(std::move(of_file));
  addresses_.names().refresh();
  placed_.clear();  // What could not be bound before is tried again.
  unplaced_ = true;
}

void RingSteward::use_datagram_bytes(std::size_t bytes) {
  member_.set_datagram_bytes_max(bytes);
  paths_.set_datagram_bytes(bytes);
}

void RingSteward::follow(base::Instant now) {
  const MemberSetPtr set = daemon_.replica().member_set();
  if (set && set->id != set_) {
    addresses_.book().learn(*set);
    set_ = set->id;
    apply_policy();
    unplaced_ = true;
  }
  const std::vector<base::NodeId>& wanted = daemon_.replica().ring_nodes();
  const std::uint64_t names = addresses_.names().changes();
  if (wanted == nodes_ && names == names_ && !unplaced_) return;
  const bool others = std::exchange(nodes_, wanted) != wanted;
  names_ = names;
  unplaced_ = false;
  place(addresses_.of(nodes_));
  paths_.follow(now, placed_);
  if (others) log_.info("nodes allowed in the ring", {{"nodes", list_nodes(nodes_)}});
}

void RingSteward::apply_policy() {
  const RingPolicy policy = daemon_.ring_policy();
  member_.set_votes(policy.votes);
  member_.use_heartbeats(policy.heartbeats);
  member_.collect_acknowledgements_from(policy.collect_from_members);
}

// A daemon that is too old for the cluster would take no token of a ring in which the floor moves.
// A ring with an active epoch has no such member [safety rule 143].
void RingSteward::let_floor_move() {
  member_.let_floor_move(daemon_.replica().table() != nullptr);
}

// If this node can take none of its addresses, say because its machine has moved, it keeps the one
// that it has, and follows the others all the same. They are tried again.
void RingSteward::place(std::vector<evs::net::NodeAddresses> nodes) {
  std::string refused;
  for (evs::net::NodeAddresses& node : nodes) {
    if (node.id != member_.node().self().node) continue;
    refused = cannot_take(node.addresses);
    if (!refused.empty()) node.addresses = {""};
  }
  if (nodes != placed_) {
    if (const auto set = member_.set_nodes(nodes); !set) {
      refused = set.error();
    } else {
      placed_ = std::move(nodes);
    }
  }
  if (!refused.empty() && refused != refused_) {
    log_.error("cannot apply an address change; the ring keeps the old address",
               {{"cause", refused}, {"advice", "see lockctl members set-addresses --help"}});
  }
  refused_ = std::move(refused);
}

void RingSteward::tell(base::Instant now) {
  told_at_ = now.boot;
  unplaced_ |= !refused_.empty();
  addresses_.names().attend(now);
  links_.attend();
  paths_.write_log(now);

  const evs::Configuration& ring = member_.node().regular();
  std::array<std::vector<std::string>, evs::net::kLinksMax> outside;
  for (const auto& [node, addresses] : addresses_.book().all()) {
    const auto is_it = [id = node](const base::Processor& member) { return member.node == id; };
    if (std::any_of(ring.members.begin(), ring.members.end(), is_it)) continue;
    for (std::size_t link = 0; link < addresses.size(); ++link) {
      addresses_.names().refresh(addresses[link]);
      const std::string number = addresses_.names().find(addresses[link]).number;
      if (!number.empty()) outside[link].push_back(number);
    }
  }
  if (outside[0].empty() && outside[1].empty()) return;
  Notice notice = daemon_.replica().notice();
  notice.program = version_;
  for (Notice::Contact& contact : notice.members) {
    const std::vector<std::string> addresses = addresses_.book().of(contact.node);
    if (!addresses.empty()) contact.address = addresses.front();
  }
  const base::Buffer text = encode(notice);
  for (std::size_t link = 0; link < outside.size(); ++link) {
    if (!outside[link].empty()) member_.notify(outside[link], text, link);
  }
}

void RingSteward::hear(base::Instant now, base::NodeId from, base::Bytes text) {
  if (paths_.hear(now, from, text)) return;
  const std::optional<Notice> notice = decode_notice(text);
  if (!notice) return;
  addresses_.book().learn(*notice);
  unplaced_ = true;
  daemon_.handle_notice(now, *notice);
}

}  // namespace lockd
