// The replicated records behind retained locks [safety rules 101 to 106]. Each failure is also a
// session, which owns the locks and describes the holder's process. retention_rules.cc and
// recovery_rules.cc have the rules.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/retention.h"
#include "base/steps.h"
#include "liblock/protocol/retention_messages.h"

namespace lockd {

struct Failure {
  base::SessionId holder{};  // It is 0 for a cold start.
  std::string lockspace;
  base::FailureCause cause{};
  std::uint32_t since = 0;  // Seconds since 1970.
  bool harmless = false;
  bool open = true;        // Further locks of the holder join this failure.
  bool gathers = false;    // It stays open, because more locks will follow [safety rule 126].
  bool abandoned = false;  // Its holder has given up valid locks, and has lost none.

  // After a cold start, these machines may still have running holders [safety rule 134].
  std::vector<base::NodeId> awaited{};

  // The image has the last three fields only if one of them is set.
  bool has_details() const { return gathers || abandoned || !awaited.empty(); }

  static void details(auto& io, auto& v) {
    io("gathers", v.gathers);
    io("abandoned", v.abandoned);
    io.list("awaited", v.awaited, liblock::protocol::kMachinesMax);
  }

  static void fields(auto& io, auto& v) {
    io("holder", v.holder);
    io.name("lockspace", v.lockspace, base::AccessRule::kLockspaceBytesMax);
    io.word("cause", v.cause, base::FailureCause::lost, base::FailureCause::cold_start);
    io("since", v.since);
    io("harmless", v.harmless);
    io("open", v.open);
  }
};

// How a holder has come to leave its locks behind.
struct Loss {
  base::FailureCause cause{};
  bool expired = false;  // Its deadline and margin have passed.
  bool abandoned =
      false;  // The lock was still valid. Only a release has this, so it is not stored.

  static void fields(auto& io, auto& v) {
    io.word("cause", v.cause, base::FailureCause::lost, base::FailureCause::died);
    io("expired", v.expired);
  }
};

// What is known about a session whose locks may have to be retained.
struct Suspect {
  std::optional<base::Token> unreported_from{};  // Its program has heard of no such grant.
  bool fenced = false;
  std::optional<Loss> loss{};  // It is set while the locks of an ended session are removed.

  static void fields(auto& io, auto& v) {
    io("unreported_from", v.unreported_from);
    io("fenced", v.fenced);
    io("loss", v.loss);
  }
};

class Failures {
 public:
  // A failure cannot be refused. So this limit refuses new locks in retaining lockspaces instead.
  static constexpr std::size_t kFailuresMax = 65'536;

  const std::map<base::SessionId, Failure>& all() const { return failures_; }
  const Failure* find(base::SessionId id) const;
  std::optional<base::SessionId> find_open(base::SessionId holder,
                                           const std::string& lockspace) const;
  void put(base::SessionId id, const Failure& failure);
  void remove(base::SessionId id);

  // The holder has at most one in each lockspace.
  std::vector<base::SessionId> open_of(base::SessionId holder) const;

  // It returns an empty record for most sessions.
  Suspect suspect(base::SessionId id) const;
  const std::map<base::SessionId, Suspect>& suspects() const { return suspects_; }
  void put(base::SessionId id, const Suspect& suspect);
  void remove_suspect(base::SessionId id);

  // The members whose daemons have announced an orderly stop, and have not returned.
  const std::set<base::NodeId>& stopped() const { return stopped_; }
  void set_stopped(base::NodeId node, bool stopped);

  // It is 0 while there are no records.
  std::uint64_t digest() const { return digest_; }

  // read_image() needs an empty table, and marks the reader as failed if the bytes are invalid.
  [[nodiscard]] base::Steps write_image(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_image(base::ByteReader& in);

 private:
  std::map<base::SessionId, Failure> failures_;
  std::map<base::SessionId, Suspect> suspects_;
  std::set<base::NodeId> stopped_;
  std::uint64_t digest_ = 0;

  // An index of the open failures, by holder and lockspace.
  std::map<std::pair<base::SessionId, std::string>, base::SessionId> open_;
};

}  // namespace lockd
