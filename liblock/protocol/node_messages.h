// The messages with which cluster managers stop a daemon and store keys in it. They are allowed on
// any connection (liblock/protocol/messages.h).
#pragma once

#include <string>
#include <vector>

#include "liblock/protocol/terms.h"

namespace liblock::protocol {

constexpr std::size_t kKeyNameBytesMax = 255;
constexpr std::size_t kKeyValueBytesMax = 1024;
constexpr std::size_t kKeysMax = 32;  // In one page.

// Stops a member's daemon as SIGTERM does, and logs the reason there. The NodeAnswer is `done` once
// the command has been sent.
struct StopNode {
  std::uint32_t query = 0;
  NodeId node{};
  std::string reason;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("node", v.node);
    io.text("reason", v.reason, kTextBytesMax);
  }

  friend bool operator==(const StopNode&, const StopNode&) = default;
};

// A key is stored on this node until its daemon stops. Programs interpret its type and value.
struct Key {
  std::string name;
  std::uint8_t type = 0;
  std::string value;

  static void fields(auto& io, auto& v) {
    io.text("name", v.name, kKeyNameBytesMax);
    io("type", v.type);
    io.text("value", v.value, kKeyValueBytesMax);
  }

  friend bool operator==(const Key&, const Key&) = default;
};

// Writes a key, or removes it. Answered with NodeAnswer.
struct ChangeKey {
  std::uint32_t query = 0;
  bool removed = false;
  Key key;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("removed", v.removed);
    io("key", v.key);
  }

  friend bool operator==(const ChangeKey&, const ChangeKey&) = default;
};

enum class NodeOutcome : std::uint8_t {
  done = 0,
  not_permitted = 1,
  not_there = 2,  // The node is not in the ring, or there is no such key.
  too_many = 3,   // There are too many keys.
  too_old = 4,    // The node has no member set yet.
  invalid = 5,    // Only in the answer to a CorosyncCall.
};
struct NodeAnswer {
  std::uint32_t query = 0;
  NodeOutcome outcome = NodeOutcome::done;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.word("outcome", v.outcome, NodeOutcome::done, NodeOutcome::invalid);
  }

  friend bool operator==(const NodeAnswer&, const NodeAnswer&) = default;
};

// Lists the keys after the given name. Answered with Keys.
struct KeysQuery {
  std::uint32_t query = 0;
  std::string after;

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.text("after", v.after, kKeyNameBytesMax);
  }

  friend bool operator==(const KeysQuery&, const KeysQuery&) = default;
};
struct Keys {
  std::uint32_t query = 0;
  std::vector<Key> keys;  // Empty at the end of the list.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.list("keys", v.keys, kKeysMax);
  }

  friend bool operator==(const Keys&, const Keys&) = default;
};

}  // namespace liblock::protocol
