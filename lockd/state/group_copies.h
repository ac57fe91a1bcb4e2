// Lists the copies of each group's state, and decides which claims get a grant. It does not know
// which copies are present or have exited; the daemons' commands say that. The rules are in
// docs/internals/group-grants.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/steps.h"
#include "lockd/state/group_commands.h"
#include "lockd/state/session_table.h"

namespace lockd {

struct CopyEntry {
  base::CopyId id;
  base::MemberId member;  // The copy had this id last.
  std::uint32_t pid = 0;
  std::string name;
  std::uint64_t generation = 0;   // The last grant that has listed the copy.
  bool saw_view = false;          // The newest grant has listed this member id.
  std::uint64_t complete_in = 0;  // See base::CopyStatus.
  Host host{};                    // It is empty unless the process is on the member's node.
  bool is_running = false;        // That node has last seen the process alive.
};

struct GroupRecord {
  // The first fields describe the newest grant.
  std::uint64_t generation = 0;
  base::ViewId view;
  base::StatePosition base;  // The granted state had this position before.
  bool is_gap = false;
  std::pair<base::NodeId, std::uint32_t> owner;  // The entries count against this node's user.

  std::uint64_t ended = 0;                     // The highest generation of an entry that has ended.
  std::map<std::uint64_t, CopyEntry> entries;  // The key is the copy's number. It is never empty.

  const CopyEntry* find(std::uint64_t copy) const;
};

struct ClaimJudgement {
  enum class Outcome : std::uint8_t {
    postponed,
    repeated,  // The record already has the grant for this view.
    unheard,
    full,
    grantable,
  };

  Outcome outcome = Outcome::postponed;
  bool is_gap = false;
  bool replaces_unused = false;  // No member can have confirmed a write under the newest grant.

  // The claim waits for these absent copies, and for so many members that are present.
  std::vector<const CopyEntry*> missing{};
  std::size_t silent = 0;
};

class GroupCopies {
 public:
  // Users share the first limit. Beyond the second, a group's oldest absent entries end.
  static constexpr std::size_t kEntriesMax = 32'768;
  static constexpr std::size_t kAbsentMax = 4096;

  const GroupRecord* find(const base::GroupKey& group) const;
  const std::map<base::GroupKey, GroupRecord>& all() const { return records_; }
  std::size_t entries() const { return entries_; }

  // Says what the claim would get in this ring. The result is valid until the next change.
  ClaimJudgement judge(const ClaimGroup& claim, const base::RingId& ring) const;

  // The judgement must be current and `grantable`, and the generation a fresh token.
  void grant(const ClaimGroup& claim, const ClaimJudgement& judgement, std::uint64_t generation);
  void update(const UpdateCopies& command);

  // It is 0 while there is no record.
  std::uint64_t digest() const { return digest_; }

  // read_image() needs an empty table, and marks the reader as failed if the bytes are invalid.
  [[nodiscard]] base::Steps write_image(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_image(base::ByteReader& in);

 private:
  bool has_room(const ClaimGroup& claim, std::size_t more) const;

  // A record's head and its number of entries may change only between these two calls.
  void uncount(const base::GroupKey& group, const GroupRecord& record);
  void count(const base::GroupKey& group, const GroupRecord& record);

  void end_entry(const base::GroupKey& group, GroupRecord& record, std::uint64_t copy);

  std::map<base::GroupKey, GroupRecord> records_;
  std::map<std::pair<base::NodeId, std::uint32_t>, std::size_t> entries_by_owner_;
  std::size_t entries_ = 0;
  std::uint64_t digest_ = 0;
};

}  // namespace lockd
