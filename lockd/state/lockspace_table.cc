#include "lockd/state/lockspace_table.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "base/mutant.h"
#include "dlm/lock.h"
#include "dlm/slots.h"

namespace lockd {
namespace {

std::uint64_t digest_with(std::uint64_t digest, const std::vector<LockspaceMember>& members) {
  for (const LockspaceMember& member : members) {
    digest = dlm::mix(digest, base::value(member.processor.node));
    digest = dlm::mix(digest, base::value(member.processor.incarnation));
    digest = dlm::mix(digest, std::uint64_t{member.slot} << 32 | member.uses);
  }
  return dlm::mix(digest, members.size());
}

// Without the terms of single users.
std::uint64_t digest_of_lockspace(const std::string& name, const Lockspace& lockspace) {
  std::uint64_t digest = dlm::hash_bytes(4, base::bytes_of(name));
  digest = dlm::mix(digest, std::uint64_t{lockspace.uid} << 32 | lockspace.gid);
  digest = dlm::mix(digest, lockspace.permissions);
  digest = dlm::mix(digest, lockspace.generation);
  return digest_with(digest_with(digest, lockspace.members), lockspace.gone);
}

std::uint64_t digest_of_user(const std::string& name, SessionId user) {
  return dlm::mix(dlm::hash_bytes(6, base::bytes_of(name)), base::value(user));
}

std::uint64_t digest_of_keeper(const Processor& gone, SessionId session) {
  std::uint64_t digest = dlm::mix(5, base::value(gone.node));
  digest = dlm::mix(digest, base::value(gone.incarnation));
  return dlm::mix(digest, base::value(session));
}

void enter(Lockspace& lockspace, const LockspaceMember& member) {
  const auto behind = std::find_if(
      lockspace.members.begin(), lockspace.members.end(),
      [&](const LockspaceMember& other) { return member.processor < other.processor; });
  lockspace.members.insert(behind, member);
  ++lockspace.generation;
}

void put_members(base::ByteWriter& out, const std::vector<LockspaceMember>& members) {
  out.u16(static_cast<std::uint16_t>(members.size()));
  for (const LockspaceMember& member : members) {
    out.processor(member.processor);
    out.u32(member.slot);
    out.u32(member.uses);
  }
}

std::vector<LockspaceMember> members_of(base::ByteReader& in) {
  std::vector<LockspaceMember> members;
  const std::uint32_t count = in.u16();
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    members.push_back({in.processor(), in.u32(), in.u32()});
  }
  return members;
}

}  // namespace

const LockspaceMember* Lockspace::member(base::NodeId node) const {
  const auto found = std::find_if(members.begin(), members.end(), [&](const LockspaceMember& m) {
    return m.processor.node == node;
  });
  return found == members.end() ? nullptr : &*found;
}

std::uint32_t Lockspace::joins_of_gone(const Processor& daemon) const {
  std::uint32_t joins = 0;
  for (const LockspaceMember& one : gone) joins += one.processor == daemon ? one.uses : 0;
  return joins;
}

bool Lockspace::lets(std::uint32_t by_uid, bool in_group) const {
  constexpr unsigned kWrite = 2;
  const unsigned shift = by_uid == uid ? 6 : in_group ? 3 : 0;
  const bool lets = by_uid == 0 || (permissions >> shift & kWrite) != 0;
  return lets || MUTANT("lockspace_permissions_ignored");
}

const Lockspace* LockspaceTable::find(const std::string& name) const {
  const auto found = lockspaces_.find(name);
  return found == lockspaces_.end() ? nullptr : &found->second;
}

bool LockspaceTable::full(SessionId session) const {
  std::size_t used = 0;
  for (auto at = used_by_.lower_bound({session, {}}); at != used_by_.end(); ++at) {
    if (at->first != session) break;
    ++used;
  }
  return used >= limits_.per_session;
}

std::uint64_t LockspaceTable::whole_digest_of(const std::string& name, const Lockspace& lockspace) {
  std::uint64_t digest = digest_of_lockspace(name, lockspace);
  work_ += lockspace.users.size();
  for (const SessionId user : lockspace.users) digest += digest_of_user(name, user);
  return digest;
}

template <typename Change>
void LockspaceTable::edit(const std::string& name, Change change) {
  Lockspace& lockspace = lockspaces_.at(name);
  digest_ -= digest_of_lockspace(name, lockspace);
  change(lockspace);
  digest_ += digest_of_lockspace(name, lockspace);
}

void LockspaceTable::join(const std::string& name, const Processor& processor, std::uint32_t uid,
                          std::uint32_t gid, std::uint16_t permissions) {
  if (lockspaces_.count(name) == 0) {
    Lockspace made;
    made.uid = uid;
    made.gid = gid;
    digest_ += digest_of_lockspace(name, made);
    lockspaces_.emplace(name, std::move(made));
    set_permissions(name, permissions);
  }
  add_joins(name, processor, 1);
}

void LockspaceTable::add_joins(const std::string& name, const Processor& processor,
                               std::uint32_t joins) {
  edit(name, [&](Lockspace& lockspace) {
    for (LockspaceMember& member : lockspace.members) {
      if (member.processor == processor) {
        member.uses += joins;
        return;
      }
    }
    std::uint32_t slot = 1;
    const auto taken = [&](const LockspaceMember& member) {
      return member.slot == slot && !MUTANT("lockspace_slot_twice");
    };
    const auto inherited = [&](const LockspaceMember& member) {
      return member.slot == slot && !MUTANT("lockspace_slot_inherited");
    };
    while (std::any_of(lockspace.members.begin(), lockspace.members.end(), taken) ||
           std::any_of(lockspace.gone.begin(), lockspace.gone.end(), inherited)) {
      ++slot;
    }
    enter(lockspace, {processor, slot, joins});
  });
}

void LockspaceTable::leave(const std::string& name, base::NodeId node) {
  edit(name, [&](Lockspace& lockspace) {
    for (auto at = lockspace.members.begin(); at != lockspace.members.end(); ++at) {
      if (at->processor.node != node) continue;
      if (--at->uses > 0 && !MUTANT("lockspace_left_with_first_leave")) return;
      lockspace.members.erase(at);
      ++lockspace.generation;
      return;
    }
  });
  drop_if_unused(name);
}

void LockspaceTable::drop_if_unused(const std::string& name) {
  const auto found = lockspaces_.find(name);
  if (!found->second.members.empty() || !found->second.gone.empty()) return;
  for (const SessionId user : found->second.users) used_by_.erase({user, name});
  digest_ -= whole_digest_of(name, found->second);
  lockspaces_.erase(found);
}

void LockspaceTable::set_permissions(const std::string& name, std::uint16_t permissions) {
  constexpr unsigned kAllWrite = 0222;
  edit(name, [&](Lockspace& lockspace) { lockspace.permissions = permissions; });
  if ((permissions & kAllWrite) != kAllWrite) ++restrictions_;
}

void LockspaceTable::add_user(const std::string& name, SessionId session) {
  edit(name, [&](Lockspace& lockspace) { lockspace.users.insert(session); });
  if (used_by_.emplace(session, name).second) digest_ += digest_of_user(name, session);
}

std::size_t LockspaceTable::remove_user(SessionId session) {
  for (std::size_t removed = 0;; ++removed) {
    const auto at = used_by_.lower_bound({session, {}});
    if (at == used_by_.end() || at->first != session) return removed;
    ++work_;
    digest_ -= digest_of_user(at->second, session);
    edit(at->second, [&](Lockspace& lockspace) { lockspace.users.erase(session); });
    used_by_.erase(at);
  }
}

std::vector<std::string> LockspaceTable::depart(const Processor& processor) {
  std::vector<std::string> changed;
  for (const auto& [name, lockspace] : lockspaces_) {
    const LockspaceMember* member = lockspace.member(processor.node);
    if (member && member->processor == processor) changed.push_back(name);
  }
  for (const std::string& name : changed) {
    edit(name, [&](Lockspace& lockspace) {
      const auto at =
          lockspace.members.begin() + (lockspace.member(processor.node) - lockspace.members.data());
      lockspace.gone.push_back(*at);
      lockspace.members.erase(at);
      if (!MUTANT("lockspace_generation_not_raised")) ++lockspace.generation;
    });
    gone_from_[processor].insert(name);
  }
  return changed;
}

std::vector<std::string> LockspaceTable::settle(const Processor& processor,
                                                const std::vector<std::string>& names) {
  std::vector<std::string> settled;
  for (const std::string& name : names) {
    edit(name, [&](Lockspace& lockspace) {
      std::erase_if(lockspace.gone,
                    [&](const LockspaceMember& member) { return member.processor == processor; });
    });
    forget_gone(processor, name);
    if (lockspaces_.at(name).gone.empty()) settled.push_back(name);
    drop_if_unused(name);
  }
  return settled;
}

std::set<Processor> LockspaceTable::gone() const {
  std::set<Processor> gone;
  for (const auto& [processor, names] : gone_from_) gone.insert(processor);
  return gone;
}

std::vector<std::string> LockspaceTable::gone_from(const Processor& processor) const {
  const auto found = gone_from_.find(processor);
  if (found == gone_from_.end()) return {};
  return {found->second.begin(), found->second.end()};
}

// Nobody has to be kept for one that is gone from nowhere.
void LockspaceTable::forget_gone(const Processor& processor, const std::string& name) {
  const auto found = gone_from_.find(processor);
  found->second.erase(name);
  if (!found->second.empty()) return;
  gone_from_.erase(found);
  while (const auto keeper = keeper_of(processor)) let_go(processor, *keeper);
}

bool LockspaceTable::bring_back(const std::string& name, const Processor& gone,
                                const Processor& now) {
  bool is_back = false;
  bool left = false;
  edit(name, [&](Lockspace& lockspace) {
    const auto is_it = [&](const LockspaceMember& member) { return member.processor == gone; };
    // If it was gone more than once, its node had the slot of the last time.
    const auto found = std::find_if(lockspace.gone.rbegin(), lockspace.gone.rend(), is_it);
    const auto anew = std::find_if(
        lockspace.members.begin(), lockspace.members.end(),
        [&](const LockspaceMember& member) { return member.processor.node == now.node; });
    is_back = anew == lockspace.members.end();
    if (is_back) {
      const std::uint32_t slot = MUTANT("lockspace_return_to_lowest_slot") ? 1 : found->slot;
      enter(lockspace, {now, slot, found->uses});
      lockspace.gone.erase(std::next(found).base());
    } else {
      anew->uses += std::exchange(found->uses, 0);
    }
    left = std::any_of(lockspace.gone.begin(), lockspace.gone.end(), is_it);
  });
  if (!left) forget_gone(gone, name);
  return is_back;
}

void LockspaceTable::keep(const Processor& gone, SessionId session) {
  if (keepers_.emplace(gone, session).second) digest_ += digest_of_keeper(gone, session);
}

void LockspaceTable::let_go(const Processor& gone, SessionId session) {
  if (keepers_.erase({gone, session}) != 0) digest_ -= digest_of_keeper(gone, session);
}

std::optional<SessionId> LockspaceTable::keeper_of(const Processor& gone) const {
  const auto first = keepers_.lower_bound({gone, SessionId{}});
  if (first == keepers_.end() || first->first != gone) return std::nullopt;
  return first->second;
}

std::vector<Processor> LockspaceTable::kept_by(SessionId session) const {
  std::vector<Processor> kept;
  for (const auto& [gone, names] : gone_from_) {
    if (keepers_.count({gone, session}) != 0) kept.push_back(gone);
  }
  return kept;
}

base::Steps LockspaceTable::write_image(base::ByteWriter& out) const {
  out.u32(static_cast<std::uint32_t>(lockspaces_.size()));
  for (const auto& [name, lockspace] : lockspaces_) {
    out.bytes16(base::bytes_of(name));
    out.u32(lockspace.uid);
    out.u32(lockspace.gid);
    out.u16(lockspace.permissions);
    out.u64(lockspace.generation);
    put_members(out, lockspace.members);
    put_members(out, lockspace.gone);
    out.u32(static_cast<std::uint32_t>(lockspace.users.size()));
    for (const SessionId user : lockspace.users) {
      out.u64(base::value(user));
      co_yield 1;
    }
    co_yield 1;
  }
  out.u32(static_cast<std::uint32_t>(keepers_.size()));
  for (const auto& [gone, session] : keepers_) {
    out.processor(gone);
    out.u64(base::value(session));
    co_yield 1;
  }
}

base::Steps LockspaceTable::read_image(base::ByteReader& in) {
  const std::uint32_t count = in.count32(static_cast<std::uint32_t>(limits_.lockspaces));
  for (std::uint32_t i = 0; i < count && !in.failed(); ++i) {
    const std::string name =
        base::text_of(in.bytes(in.count16(static_cast<std::uint32_t>(dlm::kMaxLockspaceName))));
    Lockspace lockspace;
    lockspace.uid = in.u32();
    lockspace.gid = in.u32();
    lockspace.permissions = in.u16();
    lockspace.generation = in.u64();
    lockspace.members = members_of(in);
    lockspace.gone = members_of(in);
    const bool in_order = lockspaces_.empty() || lockspaces_.rbegin()->first < name;
    if (name.empty() || !in_order || (lockspace.members.empty() && lockspace.gone.empty())) {
      in.fail();
    }
    if (in.failed()) break;
    for (const LockspaceMember& member : lockspace.gone) gone_from_[member.processor].insert(name);
    digest_ += digest_of_lockspace(name, lockspace);
    std::set<SessionId>& users =
        lockspaces_.emplace(name, std::move(lockspace)).first->second.users;
    for (std::uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
      const SessionId user{in.u64()};
      users.insert(users.end(), user);
      if (used_by_.emplace(user, name).second) digest_ += digest_of_user(name, user);
      co_yield 1;
    }
    co_yield 1;
  }
  for (std::uint32_t left = in.u32(); left > 0 && !in.failed(); --left) {
    const Processor gone = in.processor();
    if (gone_from_.count(gone) == 0) in.fail();
    keep(gone, SessionId{in.u64()});
    co_yield 1;
  }
}

}  // namespace lockd
