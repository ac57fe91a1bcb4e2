// The quality of a link between two nodes, as their heartbeats show it.
#pragma once

#include <cstdint>

namespace evs {

// A greater value is a better link. The values are on the wire.
enum class LinkGrade : std::uint8_t {
  down = 0,    // The last three heartbeats are missing.
  poor = 1,    // The link is neither down nor usable.
  usable = 2,  // Of the last 12 heartbeats at least 7 arrived, and no three in a row are missing.
  steady = 3,  // Of the last 64 heartbeats at most one is missing.
};

}  // namespace evs
