// The cluster formats and client protocol versions that this release supports, and the features
// that need the newer ones. Daemons and clients ask for a feature instead of comparing numbers.
// docs/internals/wire.md describes the formats and the versions.
#pragma once

#include <cstdint>
#include <string_view>

namespace base {

// The feature level of a cluster: the messages, tables, records and limits that all members have in
// common. A cluster uses the highest format that all its members can read.
using Format = std::uint16_t;

// The feature level of one daemon towards its clients, which it states in its Welcome.
using ProtocolVersion = std::uint16_t;

// Each release works beside the one before it, and nothing older. These are the format and the
// protocol version of that release.
inline constexpr Format kOldestFormat = 13;
inline constexpr ProtocolVersion kOldestProtocolVersion = 12;

inline constexpr Format kNewestFormat = 14;
inline constexpr ProtocolVersion kNewestProtocolVersion = 13;

// The remedy in every refusal that the cluster format causes. Without a hold, the command is
// harmless.
inline constexpr const char* kFinishUpdate =
    "update lockd on all nodes, and then run \"lockctl format confirm\"";

// What the previous release lacks is a constant of this type, which the next release deletes
// together with its uses.
struct Feature {
  Format format;
  ProtocolVersion version;
  std::string_view name;  // For messages, as in "the daemon does not know <name>".
};

namespace feature {

inline constexpr Feature background_notices{14, 13, "notices about background processes"};
inline constexpr Feature stored_holds{14, 13, "stored minimum holds"};

}  // namespace feature
}  // namespace base
