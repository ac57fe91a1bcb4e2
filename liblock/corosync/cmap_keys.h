// The keys of libcmap that describe the cluster, with the names and types that corosync gives them.
// A key for which Ringlock has no true value is left out. These functions are pure.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "liblock/corosync/nodes.h"

namespace corosync {

// cmap_value_types_t.
enum ValueType : int {
  kInt8 = 1,
  kUint8,
  kInt16,
  kUint16,
  kInt32,
  kUint32,
  kInt64,
  kUint64,
  kFloat,
  kDouble,
  kString,
  kBinary
};

struct Value {
  ValueType type = kString;
  std::string bytes;  // A string includes its terminating zero.

  friend bool operator==(const Value&, const Value&) = default;
};

using Keys = std::map<std::string, Value>;

// Whether the bytes are a value of this type.
bool is_valid(int type, const std::string& bytes);

struct ClusterFacts {
  std::vector<Node> nodes;
  protocol::Status status;
  protocol::CorosyncInfo info;
};

Keys configuration_keys(const ClusterFacts& facts);
Keys statistics_keys(const ClusterFacts& facts, const protocol::RingStatus& ring);

}  // namespace corosync
