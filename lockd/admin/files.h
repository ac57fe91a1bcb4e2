// The names of files that both lockd and lockctl use.
#pragma once

namespace lockd {

// These are in the state directory, because the daemon cannot create files beside its
// configuration.
constexpr const char* kStoredAuthorityFile = "/agents.pem";
constexpr const char* kStoredListenFile = "/agents.listen";
constexpr const char* kPendingKeyFile = "/key.pending";
constexpr const char* kRecordFile = "/record2";
constexpr const char* kInheritanceFile = "/record.inherited";
constexpr const char* kAncestryFile = "/ancestry";
constexpr const char* kFormatHoldFile = "/format-hold";

// This one is beside the configuration. If it exists, the daemon keeps the current members in it.
constexpr const char* kMembersFile = "/members.toml";

}  // namespace lockd
