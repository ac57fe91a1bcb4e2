// The lockspaces that nodes have joined by name: who is in them and in which slot, how often each
// has joined, whose they are, and which sessions use them. A lockspace that nobody has joined needs
// none of this: it is there while something in it is locked. What the ordered commands do here is
// lockd/state/lockspace_rules.h; docs/concepts/locks.md, "Lockspaces".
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
#include "base/steps.h"

namespace lockd {

using base::Processor;
using base::SessionId;

struct LockspaceMember {
  Processor processor;
  std::uint32_t slot = 0;  // From 1; the lowest that is free when it joins.
  std::uint32_t uses = 0;  // How often it has joined and not left.

  friend bool operator==(const LockspaceMember&, const LockspaceMember&) = default;
};

struct Lockspace {
  std::uint32_t uid = 0;  // Who created it,
  std::uint32_t gid = 0;
  std::uint16_t permissions = 0;         // and who may use it, as with a file.
  std::uint64_t generation = 0;          // Grows with each change of members.
  std::vector<LockspaceMember> members;  // By node.
  std::vector<LockspaceMember> gone;     // Departed ones of which some session is left.
  std::set<SessionId> users;

  const LockspaceMember* member(base::NodeId node) const;

  // The join count that this departed daemon has left, and that no member has inherited yet.
  std::uint32_t joins_of_gone(const Processor& daemon) const;

  // Whether its mode bits let this user lock in it.
  bool lets(std::uint32_t uid, bool in_group) const;

  friend bool operator==(const Lockspace&, const Lockspace&) = default;
};

struct LockspaceLimits {
  std::size_t lockspaces = 1024;
  std::size_t per_session = 64;
};

class LockspaceTable {
 public:
  explicit LockspaceTable(const LockspaceLimits& limits) : limits_(limits) {}

  const Lockspace* find(const std::string& name) const;
  const std::map<std::string, Lockspace>& all() const { return lockspaces_; }

  bool full() const { return lockspaces_.size() >= limits_.lockspaces; }
  bool full(SessionId session) const;

  // One use more by this node; a lockspace that is not there is made, with this owner and these
  // permissions.
  void join(const std::string& name, const Processor& processor, std::uint32_t uid,
            std::uint32_t gid, std::uint16_t permissions);

  // Raises the join count of a node in an existing lockspace. A new member gets a free slot.
  void add_joins(const std::string& name, const Processor& processor, std::uint32_t joins);

  // One use less. The last member takes the lockspace with it.
  void leave(const std::string& name, base::NodeId node);

  void set_permissions(const std::string& name, std::uint16_t permissions);

  // Counts the changes that may have taken a lockspace away from a user. It is not replicated.
  std::uint64_t restrictions() const { return restrictions_; }

  void add_user(const std::string& name, SessionId session);

  // From all; the lockspaces stay. Returns their number.
  std::size_t remove_user(SessionId session);

  // It is no member any more. Returns the lockspaces that this has changed.
  std::vector<std::string> depart(const Processor& processor);

  // Nothing of this processor is left in these lockspaces. Returns those in which nobody is gone
  // any more.
  std::vector<std::string> settle(const Processor& processor,
                                  const std::vector<std::string>& names);

  // Who is gone from some lockspace and not settled; and from which.
  std::set<Processor> gone() const;
  std::vector<std::string> gone_from(const Processor& processor) const;

  // Who is gone from it is a member again, as `now`, with its slot and its joins. False if its node
  // has joined anew meanwhile: that has another slot, and gets the joins.
  bool bring_back(const std::string& name, const Processor& gone, const Processor& now);

  // Keepers of one that is gone have locks that were its own, and are or were served by others:
  // what they hold is still to be freed. They are forgotten with it.
  void keep(const Processor& gone, SessionId session);
  void let_go(const Processor& gone, SessionId session);
  std::optional<SessionId> keeper_of(const Processor& gone) const;  // The first.
  std::vector<Processor> kept_by(SessionId session) const;
  bool has_keepers() const { return !keepers_.empty(); }

  std::uint64_t digest() const { return digest_; }

  // The number of users that changes have visited so far.
  std::uint64_t work() const { return work_; }

  // read_image() needs an empty table, and marks the reader as failed if the bytes are invalid.
  [[nodiscard]] base::Steps write_image(base::ByteWriter& out) const;
  [[nodiscard]] base::Steps read_image(base::ByteReader& in);

 private:
  template <typename Change>
  void edit(const std::string& name, Change change);
  std::uint64_t whole_digest_of(const std::string& name, const Lockspace& lockspace);
  void drop_if_unused(const std::string& name);
  void forget_gone(const Processor& processor, const std::string& name);

  LockspaceLimits limits_;
  std::map<std::string, Lockspace> lockspaces_;
  std::set<std::pair<SessionId, std::string>> used_by_;   // What `users` say, by session.
  std::map<Processor, std::set<std::string>> gone_from_;  // What `gone` say, by processor.
  std::set<std::pair<Processor, SessionId>> keepers_;
  std::uint64_t digest_ = 0;
  std::uint64_t work_ = 0;
  std::uint64_t restrictions_ = 0;
};

}  // namespace lockd
