// Datagrams between simulated daemons in runs without sealing. It keeps only what the ring gets
// from the record layer when nobody attacks: the sender's id, and no datagram of a stranger or of a
// life that has been replaced.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <span>

#include "base/bytes.h"
#include "base/ids.h"

namespace sim {

class PlainWire {
 public:
  struct Datagram {
    base::NodeId sender{};
    base::Bytes text;
  };

  // `life` grows with each start of the node.
  PlainWire(base::NodeId self, std::uint32_t life) : self_(self), life_(life) {}

  void wrap(base::Bytes text, base::Buffer& datagram) const {
    datagram.clear();
    base::ByteWriter out(datagram);
    out.u32(base::value(self_));
    out.u32(life_);
    datagram.insert(datagram.end(), text.begin(), text.end());
  }

  std::optional<Datagram> unwrap(base::Bytes datagram, std::span<const base::NodeId> members) {
    base::ByteReader in(datagram);
    const base::NodeId sender{in.u32()};
    const std::uint32_t life = in.u32();
    std::uint32_t& latest = lives_[sender];
    if (life < latest || std::ranges::find(members, sender) == members.end()) return std::nullopt;
    latest = life;
    return Datagram{sender, datagram.subspan(2 * sizeof(std::uint32_t))};
  }

 private:
  base::NodeId self_;
  std::uint32_t life_;
  std::map<base::NodeId, std::uint32_t> lives_;
};

}  // namespace sim
