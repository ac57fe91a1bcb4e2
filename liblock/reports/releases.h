// Judges the version that a daemon reports. Each release works beside the one before it, whose
// newest format is base::kOldestFormat.
#pragma once

#include <charconv>
#include <optional>
#include <string_view>

namespace liblock::reports {

inline constexpr int kPreviousMinorVersion = 11;

// The remedy for a cluster whose format is below base::kOldestFormat.
inline constexpr const char* kLeaveUnsupportedFormat =
    "run lockd 0.11.0 on all nodes, and then \"lockctl format confirm\", before you update any "
    "lockd further";

// Returns N for a version 0.N.
inline std::optional<int> minor_version(std::string_view version) {
  if (!version.starts_with("0.")) return std::nullopt;
  version.remove_prefix(2);
  int minor = 0;
  const auto read = std::from_chars(version.begin(), version.end(), minor);
  return read.ec == std::errc() ? std::optional(minor) : std::nullopt;
}

inline bool is_previous_release(std::string_view version) {
  return minor_version(version) == kPreviousMinorVersion;
}

inline bool is_unsupported_release(std::string_view version) {
  return minor_version(version).value_or(kPreviousMinorVersion) < kPreviousMinorVersion;
}

}  // namespace liblock::reports
