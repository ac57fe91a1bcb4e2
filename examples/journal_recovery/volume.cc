#include "volume.h"

#include <liblock/query.h>
#include <poll.h>

#include <algorithm>
#include <csignal>

namespace journal_recovery {
namespace {

const std::string kClean = "clean ";

}  // namespace

StopPoint::StopPoint(const std::string& text) : name_(text.substr(0, text.find(':'))), times_(1) {
  if (name_ != text) times_ = static_cast<unsigned>(std::stoul(text.substr(name_.size() + 1)));
}

void StopPoint::pass(const std::string& name) {
  if (name != name_ || times_ == 0 || --times_ != 0) return;
  tell("paused before write point " + name);
  std::raise(SIGSTOP);
  tell("resumed, unaware of the pause");
}

ringlock::value_block clean_note(std::uint64_t generation) {
  ringlock::value_block note{};
  const std::string text = kClean + std::to_string(generation);
  std::copy(text.begin(), text.end(), note.begin());
  return note;
}

bool is_clean(unsigned notes, const std::optional<ringlock::value_block>& value) {
  if ((notes & LOCK_NOTE_VALUE_INVALID) != 0 || !value) return false;
  return std::equal(kClean.begin(), kClean.end(), value->begin());
}

Membership::Membership(ringlock::client& client) {
  lock_status_info status{};
  status.size = sizeof status;
  ringlock::check(lock_status(client.native_handle(), &status), "lock_status");
  node_ = status.node;
  lock_on_lockspace(client.native_handle(), on_change, this);
  // A node stays in the lockspace when its programs end, and so keeps its journal. Only the first
  // one on this node has to join.
  int error = lock_join_lockspace(client.native_handle(), kLockspace, LOCK_JOIN_OPEN, 0);
  if (error == LOCK_ERROR_NOT_FOUND) {
    error = lock_join_lockspace(client.native_handle(), kLockspace, LOCK_JOIN_CREATE, 0);
  }
  ringlock::check(error, "lock_join_lockspace");
  while (slot_ == 0) {
    pollfd news = {client.fd(), POLLIN, 0};
    poll(&news, 1, client.timeout_ms());
    client.dispatch();
  }
}

// These are news, and come early: the failed nodes' locks are still theirs. Which of them had died
// in the middle of something their journals' locks tell, when their time has come (class Watch).
void Membership::on_change(lock_client*, const lock_lockspace_info* info, void* arg) {
  auto& self = *static_cast<Membership*>(arg);
  if (info->error != 0) return;  // Our session was lost, and the node is not in it any more.
  std::string news = "nodes in the lockspace:";
  for (size_t i = 0; i < info->members_len; ++i) {
    const lock_lockspace_member& member = info->members[i];
    if (member.node == self.node_) self.slot_ = member.slot;
    news += " " + std::to_string(member.node);
  }
  for (size_t i = 0; i < info->failed_len; ++i) {
    const lock_lockspace_member& failed = info->failed[i];
    news += "; node " + std::to_string(failed.node) + " failed; it keeps its locks and " +
            journal_region(failed.slot) + " until its lease expires";
  }
  if (self.told_ == news) return;
  self.told_ = news;
  tell(news);
}

Volume::Volume(const std::string& disk_socket, const StopPoint& stop)
    : disk(disk_socket),
      superblock(disk.superblock()),
      membership(client),
      journal(membership.slot()),
      stop_point(stop) {
  if (journal > superblock.journals) {
    throw std::runtime_error("the disk has no journal for slot " + std::to_string(journal));
  }
  // A lock's value, and the mark on it that its writer died, are kept as long as somebody has the
  // lock. NL is in nobody's way, and is enough.
  ringlock::terms at_once;
  at_once.flags = LOCK_FLAG_EXPEDITE;
  for (unsigned i = 1; i <= superblock.journals; ++i) {
    keepers_.push_back(
        client.acquire({kLockspace, journal_region(i)}, ringlock::mode::nl, at_once));
  }
  for (unsigned i = 0; i < superblock.blocks; ++i) {
    keepers_.push_back(client.acquire({kLockspace, block_region(i)}, ringlock::mode::nl, at_once));
  }
}

void Volume::require_session() const {
  if (!keepers_.back().is_held()) throw Lost("the session with the cluster was lost");
}

void Volume::write(const std::string& point, const ringlock::held& under, const std::string& region,
                   unsigned sector, const std::string& text) {
  // This protects as long as we go from here to the disk without delay. Nobody can promise that:
  // so the disk looks at the token.
  require_session();
  if (!under.is_held()) throw Lost("the lock on " + region + " is lost");
  stop_point.pass(point);
  disk.write(region, sector, under.token(), text);
}

}  // namespace journal_recovery
