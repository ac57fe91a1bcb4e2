#include "evs/net/links.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "evs/net/close.h"

namespace evs::net {
namespace {

base::Result<Address, std::string> address_of(base::NodeId id,
                                              const std::vector<NodeAddresses>& nodes,
                                              std::size_t link) {
  const auto node = std::ranges::find(nodes, id, &NodeAddresses::id);
  if (node == nodes.end() || (link == 0 && node->addresses.empty())) {
    return base::error("node " + base::to_string(id) + ": has no address; add one to `addresses`");
  }
  if (node->addresses.size() <= link || node->addresses[link].empty()) return Address{};
  const auto address = Address::parse(node->addresses[link]);
  if (!address) return base::error("node " + base::to_string(id) + ": " + address.error());
  return *address;
}

// In the order of `ids`; those that are not known are none.
base::Result<std::vector<Address>, std::string> addresses_of(
    const std::vector<base::NodeId>& ids, const std::vector<NodeAddresses>& nodes,
    std::size_t link) {
  std::vector<Address> addresses;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    const auto address = address_of(ids[i], nodes, link);
    if (!address) return base::error(address.error());
    for (std::size_t j = 0; j < i && address->is_known(); ++j) {
      if (!addresses[j].is_known()) continue;
      if (address->is_ipv6() != addresses[j].is_ipv6()) {
        return base::error(
            "nodes " + base::to_string(ids[j]) + " and " + base::to_string(ids[i]) +
            ": one has an IPv4 and the other an IPv6 address; use one address family for the ring");
      }
      if (*address != addresses[j]) continue;
      return base::error("nodes " + base::to_string(ids[j]) + " and " + base::to_string(ids[i]) +
                         " have the same address " + address->to_string());
    }
    addresses.push_back(*address);
  }
  return addresses;
}

}  // namespace

Ear::~Ear() {
  if (poll_ != nullptr) close_and_delete(poll_);
}

void Ear::watch(uv_loop_t& loop, int events, const std::function<void()>& ready) {
  if (events == awaited_) return;
  if (poll_ == nullptr) {
    poll_ = new uv_poll_t;
    CHECK(uv_poll_init(&loop, poll_, socket->descriptor()) == 0);
    poll_->data = const_cast<std::function<void()>*>(&ready);
  }
  awaited_ = events;
  CHECK(uv_poll_start(poll_, events, [](uv_poll_t* poll, int, int) {
          (*static_cast<const std::function<void()>*>(poll->data))();
        }) == 0);
}

base::Result<void, std::string> Links::set_nodes(const std::vector<base::NodeId>& ids,
                                                 const std::vector<NodeAddresses>& nodes) {
  Addresses addresses;
  for (std::size_t link = 0; link < kLinksMax; ++link) {
    auto found = addresses_of(ids, nodes, link);
    if (!found) return base::error(found.error());
    addresses[link] = std::move(*found);
  }
  const auto self = static_cast<std::size_t>(std::ranges::lower_bound(ids, self_) - ids.begin());
  CHECK(self < ids.size() && ids[self] == self_);
  const bool two = addresses[1][self].is_known();
  std::string trouble;
  std::array<std::shared_ptr<Ear>, kLinksMax> used;
  for (std::size_t link = 0; link < (two ? kLinksMax : 1); ++link) {
    const Address& own = addresses[link][self];
    if (!own.is_known() && used_[link] != nullptr) {
      used[link] = used_[link];
      continue;
    }
    if (!own.is_known()) {
      return base::error("node " + base::to_string(self_) +
                         ": has no address; add one to `addresses`");
    }
    auto ear = listen(own, two);
    const std::string of_link = "link " + std::to_string(link + 1) + ": ";
    if (ear) {
      used[link] = std::move(*ear);
      if (used[link]->socket->was_absent()) {
        trouble = of_link + "this machine does not have the address " + own.to_string() +
                  " yet; bring its interface up";
      }
    } else if (link == 0) {
      return base::error("node " + base::to_string(self_) + ": " + ear.error());
    } else {
      trouble = of_link + ear.error();
    }
  }
  std::shared_ptr<Ear> group = group_;
  if (!multicast_.empty() && (group_ == nullptr || used[0] != used_[0])) {
    auto joined = join(*used[0]);
    if (!joined && !two) {
      return base::error("node " + base::to_string(self_) + ": " + joined.error());
    }
    if (!joined) trouble = "link 1: " + joined.error();
    group = joined ? std::move(*joined) : nullptr;
  }

  if (used[1] == nullptr) addresses[1].assign(ids.size(), Address{});
  twofold_ = 0;
  for (std::size_t i = 0; i < ids.size(); ++i) {
    if (i != self && addresses[1][i].is_known()) twofold_ |= NodeMask{1} << i;
  }
  for (std::size_t link = 0; link < kLinksMax; ++link) {
    if (used[link] == nullptr) continue;
    UdpSocket& socket = *used[link]->socket;
    if (!queues_[link]) queues_[link].emplace(socket, std::vector<Address>{}, std::nullopt);
    const bool to_group = link == 0 && group != nullptr;
    queues_[link]->use(socket, to_group ? std::optional(group->at) : std::nullopt);
  }
  for (std::size_t link = 0; link < kLinksMax; ++link) {
    if (queues_[link]) queues_[link]->set_nodes(ids_, ids, std::move(addresses[link]));
  }
  keep(std::move(used), std::move(group));
  ids_ = ids;
  trouble_ = std::move(trouble);
  return {};
}

// One that is there already is used again: links may change places.
base::Result<std::shared_ptr<Ear>, std::string> Links::listen(const Address& at,
                                                              bool absent_too) const {
  for (const std::shared_ptr<Ear>& ear : ears_) {
    if (!ear->of_group && ear->at == at) return ear;
  }
  auto socket = UdpSocket::open(at, absent_too);
  if (!socket) return base::error(socket.error());
  if (offload_) (*socket)->use_offload();
  return std::make_shared<Ear>(std::move(*socket), at);
}

base::Result<std::shared_ptr<Ear>, std::string> Links::join(Ear& ear) const {
  const auto group = Address::parse(multicast_);
  if (!group) return base::error("multicast: " + group.error());
  if (!group->is_multicast()) {
    return base::error("multicast: " + multicast_ +
                       " is not a multicast address; use 224.0.0.0 to 239.255.255.255, or an IPv6 "
                       "address that begins with ff");
  }
  if (group->is_ipv6() != ear.at.is_ipv6()) {
    return base::error("multicast: " + multicast_ +
                       " and the node addresses mix IPv4 and IPv6; use one address family");
  }
  if (const auto sends = ear.socket->send_to_groups(ear.at); !sends) {
    return base::error(sends.error());
  }
  auto joined = UdpSocket::join(*group, ear.at);
  if (!joined) return base::error(joined.error());
  if (offload_) (*joined)->use_offload();
  auto found = std::make_shared<Ear>(std::move(*joined), *group);
  found->of_group = true;
  return found;
}

// The group comes first: the token comes by the other socket, behind the packets that were sent
// before it.
void Links::keep(std::array<std::shared_ptr<Ear>, kLinksMax> used, std::shared_ptr<Ear> group) {
  std::vector<std::shared_ptr<Ear>> ears;
  for (const std::shared_ptr<Ear>& ear : ears_) {
    if (!ear->of_group && ear != used[0] && ear != used[1]) ears.push_back(ear);
  }
  if (ears.size() > kFormerMax) ears.erase(ears.begin(), ears.end() - kFormerMax);
  if (group != nullptr) ears.insert(ears.begin(), group);
  for (std::size_t link = 0; link < kLinksMax; ++link) {
    if (used[link] == nullptr) continue;
    used[link]->link = link;
    ears.push_back(used[link]);
  }
  // The second queue keeps its socket for what comes to it before it is used again.
  if (used[1] == nullptr && queues_[1]) queues_[1]->use(*used[0]->socket, std::nullopt);
  ears_ = std::move(ears);
  used_ = std::move(used);
  group_ = std::move(group);
}

std::string Links::cannot_listen(const Address& at) const {
  const auto ear = listen(at, false);
  if (!ear) return ear.error();
  if (UdpSocket::is_present(at)) return "";
  return "this machine does not have the address " + at.to_string() + "; bring its interface up";
}

bool Links::has_room() {
  if (!queues_[0]->full()) return true;
  queues_[0]->flush();
  if (!queues_[0]->full()) return true;
  return twofold_ != 0 && !queues_[1]->full();
}

base::Buffer& Links::begin(NodeMask to) {
  begun_for_ = to;
  begun_on_ = queues_[0]->full() ? 1 : 0;
  begun_ = &queues_[begun_on_]->push(to);
  return *begun_;
}

void Links::finish() {
  if (begun_on_ != 0 || (begun_for_ & twofold_) == 0) return;
  if (queues_[1]->full()) queues_[1]->flush();
  if (!queues_[1]->full()) queues_[1]->push(begun_for_ & twofold_) = *begun_;
}

void Links::flush() {
  queues_[0]->flush();
  if (queues_[1]) queues_[1]->flush();
}

std::size_t Links::waiting() const {
  return queues_[0]->size() + (queues_[1] ? queues_[1]->size() : 0);
}

UdpSocket& Links::socket(std::size_t link) const {
  return *(used_[link] != nullptr ? used_[link] : used_[0])->socket;
}

void Links::watch(const std::function<void()>& ready) {
  for (const std::shared_ptr<Ear>& ear : ears_) {
    const bool waits = !ear->of_group && ((ear == used_[0] && !queues_[0]->empty()) ||
                                          (ear == used_[1] && queues_[1] && !queues_[1]->empty()));
    ear->watch(loop_, waits ? UV_READABLE | UV_WRITABLE : UV_READABLE, ready);
  }
}

}  // namespace evs::net
