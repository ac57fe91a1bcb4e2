// The ordered commands on the copies of a group's state (lockd/state/command.h).
// lockd/state/group_copies.h applies them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/group_grants.h"
#include "base/group_ids.h"
#include "base/ids.h"

namespace lockd {

constexpr std::size_t kCopyNameBytesMax = 64;

// A member of the sender asks for a grant. The first fields are those of base::GrantClaim.
struct ClaimGroup {
  static constexpr std::size_t kCopiesMax = base::GrantClaim::kHeardMax;

  // A member with a state in the sender's current view of the group.
  struct Copy {
    base::CopyId id;
    base::MemberId member;
    std::uint32_t pid = 0;
    std::string name;
    bool is_heard = false;  // It has no better state than the claimant.

    static void fields(auto& io, auto& v) {
      io("id", v.id);
      io("member", v.member);
      io("pid", v.pid);
      io.short_text("name", v.name, kCopyNameBytesMax);
      io("is_heard", v.is_heard);
    }

    friend bool operator==(const Copy&, const Copy&) = default;
  };

  base::GroupKey group;
  base::ViewId view;
  base::StatePosition position;
  std::uint64_t last_seen = 0;
  bool knows_higher = false;
  base::MemberId claimant;
  std::uint32_t uid = 0;
  std::vector<Copy> copies;

  static void fields(auto& io, auto& v) {
    io("group", v.group);
    io("view", v.view);
    io("position", v.position);
    io("last_seen", v.last_seen);
    io("knows_higher", v.knows_higher);
    io("claimant", v.claimant);
    io("uid", v.uid);
    io.long_list("copies", v.copies, kCopiesMax);
  }

  friend bool operator==(const ClaimGroup&, const ClaimGroup&) = default;
};

// Changes or ends entries that the table already has.
struct UpdateCopies {
  static constexpr std::size_t kUpdatesMax = 512;
  static constexpr std::size_t kEndsMax = 8192;

  enum class Cause : std::uint8_t {
    exited = 0,
    given_up = 1,
    node_removed = 2,
    old_library = 3,  // The whole record ends, if it has the generation of the first End.
  };

  // It has no effect if the entry is about a later connection.
  struct Update {
    base::CopyId id;
    base::MemberId member;
    std::uint64_t complete_in = 0;
    std::uint64_t machine = 0;  // This and the boot are 0 unless the process is on the node itself.
    std::uint64_t boot = 0;
    bool is_running = false;

    static void fields(auto& io, auto& v) {
      io("id", v.id);
      io("member", v.member);
      io("complete_in", v.complete_in);
      io("machine", v.machine);
      io("boot", v.boot);
      io("is_running", v.is_running);
    }

    friend bool operator==(const Update&, const Update&) = default;
  };

  struct End {
    std::uint64_t copy = 0;
    std::uint64_t generation = 0;  // Unless this is 0, an entry of another generation stays.

    static void fields(auto& io, auto& v) {
      io("copy", v.copy);
      io("generation", v.generation);
    }

    friend bool operator==(const End&, const End&) = default;
  };

  base::GroupKey group;
  std::vector<Update> updates{};
  std::vector<End> ends{};
  Cause cause = Cause::exited;

  static void fields(auto& io, auto& v) {
    io("group", v.group);
    io.long_list("updates", v.updates, kUpdatesMax);
    io.long_list("ends", v.ends, kEndsMax);
    io.word("cause", v.cause, Cause::exited, Cause::old_library);
  }

  friend bool operator==(const UpdateCopies&, const UpdateCopies&) = default;
};

}  // namespace lockd
