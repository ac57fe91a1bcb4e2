// What a session asks of barriers, and what it is told of them (liblock/protocol/messages.h). What
// barriers are is docs/concepts/barriers.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/barrier_terms.h"
#include "liblock/protocol/lock_messages.h"
#include "liblock/protocol/terms.h"

namespace liblock::protocol {

using base::BarrierAttribute;
using base::BarrierEnding;
using base::BarrierGeneration;
using base::BarrierOnDeath;
using base::BarrierStep;
using base::BarrierUnit;

using operations::kBarrierNameBytesMax;
constexpr std::size_t kBarrierValueBytesMax = base::kBarrierValueMax;
constexpr std::size_t kBarrierMembersMax = 192;  // In one BarrierOutcome.
constexpr std::size_t kBarrierLostMax = 64;      // Deaths that are named.
constexpr std::size_t kBarriersMax = 64;         // In one page.
constexpr std::size_t kBarrierUsesMax = 8;

// This counter of Status has the cluster format, if the daemon has a table.
constexpr const char* kFormatCounter = "cluster_format";

using BarrierConfig = base::BarrierSettings;

using BarrierCreate = Asked<operations::BarrierCreate>;
using BarrierChange = Asked<operations::BarrierChange>;
using BarrierArrive = Asked<operations::BarrierArrive>;
using BarrierLeave = Asked<operations::BarrierLeave>;
using BarrierWithdraw = Asked<operations::BarrierWithdraw>;
using BarrierCancel = Asked<operations::BarrierCancel>;
using BarrierDelete = Asked<operations::BarrierDelete>;

// The client has this outcome whole, and never asks for it again. An outcome that is told once more
// nevertheless is confirmed once more.
struct BarrierConfirm {
  BarrierGeneration generation{};
  BarrierStep step{};

  static void fields(auto& io, auto& v) {
    io("generation", v.generation);
    io.word("step", v.step, BarrierStep::enter, BarrierStep::leave);
  }

  friend bool operator==(const BarrierConfirm&, const BarrierConfirm&) = default;
};

// More members of an outcome that is not confirmed: those with sessions above `after`. Told with a
// BarrierOutcome; with none if there is no such outcome for this session.
struct BarrierMore {
  BarrierGeneration generation{};
  BarrierStep step{};
  SessionId after{};

  static void fields(auto& io, auto& v) {
    io("generation", v.generation);
    io.word("step", v.step, BarrierStep::enter, BarrierStep::leave);
    io("after", v.after);
  }

  friend bool operator==(const BarrierMore&, const BarrierMore&) = default;
};

// ---- Daemon to client ----

struct BarrierMember {
  SessionId session{};
  Processor at;  // The node that served it when it arrived.
  std::string value;

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("at", v.at);
    io.text("value", v.value, kBarrierValueBytesMax);
  }

  friend bool operator==(const BarrierMember&, const BarrierMember&) = default;
};

// A death: of a session, or if that is 0 of a whole node.
struct BarrierLost {
  SessionId session{};
  Processor at;

  static void fields(auto& io, auto& v) {
    io("session", v.session);
    io("at", v.at);
  }

  friend bool operator==(const BarrierLost&, const BarrierLost&) = default;
};

// How a step of a generation ended, the same for all who took part. Told until it is confirmed, so
// again after a resume. Of `members_total` it has some, by session; the rest is got by BarrierMore,
// and `members` of each part begins where it asked.
struct BarrierOutcome {
  RequestId request{};  // The arrival; the leave, or 0 if we have not asked to leave.
  BarrierGeneration generation{};
  BarrierStep step{};
  BarrierEnding ending{};
  RingId ring;                   // In which the command was ordered that ended it.
  std::uint64_t membership = 0;  // Generation of the lockspace's members then; 0: none has joined.
  std::uint64_t losses = 0;      // Deaths that concerned it, of which so many are named:
  std::vector<BarrierLost> lost;
  std::uint32_t members_total = 0;
  std::vector<BarrierMember> members;

  static void fields(auto& io, auto& v) {
    io("request", v.request);
    io("generation", v.generation);
    io.word("step", v.step, BarrierStep::enter, BarrierStep::leave);
    io.word("ending", v.ending, BarrierEnding::released, BarrierEnding::deleted);
    io("ring", v.ring);
    io("membership", v.membership);
    io("losses", v.losses);
    io.list("lost", v.lost, kBarrierLostMax);
    io("members_total", v.members_total);
    io.list("members", v.members, kBarrierMembersMax);
  }

  friend bool operator==(const BarrierOutcome&, const BarrierOutcome&) = default;
};

// ---- Questions ----

// Barriers by lockspace and name, behind the one named `after`; an empty lockspace means all of
// them. Answered with one BarriersPage.
struct BarriersQuery {
  std::uint32_t query = 0;
  std::string lockspace;
  std::string after_lockspace;  // Empty at first.
  std::string after_barrier;
  bool detailed = false;  // Then the page is, too.

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io.text("lockspace", v.lockspace, kLockspaceBytesMax);
    io.text("after_lockspace", v.after_lockspace, kLockspaceBytesMax);
    io.text("after_barrier", v.after_barrier, kBarrierNameBytesMax);
  }

  friend bool operator==(const BarriersQuery&, const BarriersQuery&) = default;
};

// A step in which somebody is. Entering: `arrived` units, and `missing` that have to come. Inside:
// `arrived` sessions have left, and `missing` have not.
struct BarrierRound {
  BarrierGeneration generation{};
  std::uint32_t arrived = 0;
  std::uint32_t missing = 0;

  static void fields(auto& io, auto& v) {
    io("generation", v.generation);
    io("arrived", v.arrived);
    io("missing", v.missing);
  }

  friend bool operator==(const BarrierRound&, const BarrierRound&) = default;
};

struct BarrierItem {
  std::string lockspace;
  std::string barrier;
  BarrierConfig config;
  std::optional<BarrierRound> entering;
  std::optional<BarrierRound> inside;

  static void fields(auto& io, auto& v) {
    io.name("lockspace", v.lockspace, kLockspaceBytesMax);
    io.name("barrier", v.barrier, kBarrierNameBytesMax);
    io("config", v.config);
    io("entering", v.entering);
    io("inside", v.inside);
  }

  friend bool operator==(const BarrierItem&, const BarrierItem&) = default;
};

struct BarrierUser {
  NodeId node{};  // On which
  std::uint32_t uid = 0;

  static void fields(auto& io, auto& v) {
    io("node", v.node);
    io("uid", v.uid);
  }

  friend bool operator==(const BarrierUser&, const BarrierUser&) = default;
};

struct BarrierDetail {
  std::optional<BarrierUser> owner;  // Who has created it, if that is known.
  std::uint32_t late = 0;            // Parties that have not heard of a use that broke.

  static void fields(auto& io, auto& v) {
    io("owner", v.owner);
    io("late", v.late);
  }

  friend bool operator==(const BarrierDetail&, const BarrierDetail&) = default;
};

enum class BarrierLimit : std::uint8_t { barriers = 0, places = 1, value_bytes = 2 };

// Something that all users share, and of which most is taken.
struct BarrierUse {
  BarrierLimit limit{};
  std::uint64_t most = 0;
  std::uint64_t taken = 0;
  std::optional<BarrierUser> user;  // Who has the most of it,
  std::uint64_t own = 0;            // about so much.

  static void fields(auto& io, auto& v) {
    io.word("limit", v.limit, BarrierLimit::barriers, BarrierLimit::value_bytes);
    io("most", v.most);
    io("taken", v.taken);
    io("user", v.user);
    io("own", v.own);
  }

  friend bool operator==(const BarrierUse&, const BarrierUse&) = default;
};

struct BarriersPage {
  std::uint32_t query = 0;
  bool primary = false;  // If not: what was last known here.
  bool more = false;
  std::vector<BarrierItem> items;
  bool detailed = false;                    // Else without what follows.
  std::vector<BarrierDetail> details = {};  // Of each item.
  std::vector<BarrierUse> uses = {};        // On the first page.

  bool grown() const { return detailed; }

  static void fields(auto& io, auto& v) {
    io("query", v.query);
    io("primary", v.primary);
    io("more", v.more);
    io.list("items", v.items, kBarriersMax);
    if (!io.grown()) return;
    io.list("details", v.details, kBarriersMax);
    io.list("uses", v.uses, kBarrierUsesMax);
  }

  friend bool operator==(const BarriersPage&, const BarriersPage&) = default;
};

}  // namespace liblock::protocol
