// The messages between the daemon and the libraries that stand in for corosync's. Nothing
// in them affects who may grant a lock.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "liblock/protocol/node_messages.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

constexpr std::size_t kFolderBytesMax = 4096;

// corosync.conf is used only if the directory of lockd.toml has a link to it with this name.
constexpr const char* kCorosyncLink = "/corosync.conf";

// The settings of corosync.conf that a running daemon can take over.
struct CorosyncSettings {
  bool two_node = false;
  bool wait_for_all = false;
  std::uint64_t config_version = 0;  // It is 0 if the file has none.

  static void fields(auto& io, auto& v) {
    io("two_node", v.two_node);
    io("wait_for_all", v.wait_for_all);
    io("config_version", v.config_version);
  }

  friend bool operator==(const CorosyncSettings&, const CorosyncSettings&) = default;
};

// The quorum of one ring by corosync's rules. It is also sent to subscribers as an event.
struct VoteState {
  RingId ring;
  bool quorate = false;
  bool two_node = false;  // These two are set only while they apply.
  bool wait_for_all = false;
  std::uint32_t expected = 0;
  std::uint32_t present = 0;
  std::uint32_t needed = 0;
  std::vector<NodeId> witnesses{};

  static void fields(auto& io, auto& v) {
    io("ring", v.ring);
    io("quorate", v.quorate);
    io("two_node", v.two_node);
    io("wait_for_all", v.wait_for_all);
    io("expected", v.expected);
    io("present", v.present);
    io("needed", v.needed);
    io.list("witnesses", v.witnesses, kMembersMax);
  }

  friend bool operator==(const VoteState&, const VoteState&) = default;
};

enum class CorosyncAction : std::uint8_t {
  describe = 0,  // The answer is CorosyncInfo.

  // The answer to these four is EvsDone.
  echo = 1,
  follow_votes = 2,       // Like EvsFollow, but with VoteState in the place of EvsQuorum.
  follow_keys = 3,        // KeyChanged follows for each change.
  follow_statistics = 4,  // KeyChanged follows once a second.

  // These change all nodes of the ring. The answer is NodeAnswer, when the change is on its way.
  set_expected = 5,
  cancel_wait = 6,
  use_settings = 7,
};

struct CorosyncCall {
  std::uint32_t query = 0;
  CorosyncAction action = CorosyncAction::describe;
  std::uint32_t expected = 0;
  CorosyncSettings settings{};

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.word("action", v.action, CorosyncAction::describe, CorosyncAction::use_settings);
    io("expected", v.expected);
    io("settings", v.settings);
  }

  friend bool operator==(const CorosyncCall&, const CorosyncCall&) = default;
};

struct CorosyncInfo {
  std::uint32_t query = 0;
  VoteState votes;  // Of the last ring whose quorum is known.
  CorosyncSettings settings;
  Duration token_timeout{0};
  Duration consensus_timeout{0};
  std::uint32_t datagram_bytes = 0;
  std::string folder;  // It holds the daemon's configuration.

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("votes", v.votes);
    io("settings", v.settings);
    io("token_timeout", v.token_timeout);
    io("consensus_timeout", v.consensus_timeout);
    io("datagram_bytes", v.datagram_bytes);
    io.text("folder", v.folder, kFolderBytesMax);
  }

  friend bool operator==(const CorosyncInfo&, const CorosyncInfo&) = default;
};

// A program has added, changed or removed a key. If both are absent, the state of the cluster may
// have changed instead, and the library asks for it again.
struct KeyChanged {
  std::optional<Key> before;
  std::optional<Key> after;

  static void fields(auto& io, auto& v) {
    io("before", v.before);
    io("after", v.after);
  }

  friend bool operator==(const KeyChanged&, const KeyChanged&) = default;
};

}  // namespace liblock::protocol
