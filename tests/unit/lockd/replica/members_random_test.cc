// Random histories in which people change the members, lose and replace disks, found clusters with
// lists that differ, and update old versions node by node. Judged as all histories; and a change
// that was called done is never undone, and whoever can go on does.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutant.h"
#include "lockd/members/member_change.h"
#include "tests/unit/lockd/random_history.h"

namespace lockd::test {
namespace {

struct MembersTally : Tally {
  std::map<std::string, std::uint64_t> seen;  // What is rare, and has to happen.
};

class MembersHistory : public History, private ReplicaObserver {
 public:
  MembersHistory(std::uint64_t seed, MembersTally& tally)
      : History(seed, tally, 3, kNewestFormat), seen_(tally.seen) {
    for (auto& [id, host] : world_.hosts()) world_.crash(base::value(id));
    const std::uint64_t kind = random_.below(4);
    if (kind == 0) {
      begin_with_growing_lists();
    } else if (kind == 1) {
      begin_with_old_versions();
    } else {
      begin_founded();
    }
  }

 private:
  std::vector<std::uint32_t> first(std::size_t count) {
    std::vector<std::uint32_t> nodes;
    for (auto& [id, host] : world_.hosts()) {
      if (nodes.size() < count) nodes.push_back(base::value(id));
    }
    return nodes;
  }

  void list(std::uint32_t node, std::vector<std::uint32_t> nodes) {
    if (std::find(nodes.begin(), nodes.end(), node) == nodes.end()) nodes.push_back(node);
    std::sort(nodes.begin(), nodes.end());
    std::vector<ReplicaNode>& listed = world_[node].config.nodes;
    listed.clear();
    for (const std::uint32_t one : nodes) listed.push_back({NodeId{one}, 1, false});
  }

  // MEMBERS_TRACE=1 tells what happens.
  static void say(const std::string& what) {
    static const bool wanted = std::getenv("MEMBERS_TRACE") != nullptr;
    if (wanted) MESSAGE(what);
  }

  void start(std::uint32_t node) {
    say("start " + std::to_string(node) + " store " + std::to_string(world_[node].disk->store[0]));
    world_.start(node);
    world_[node].replica->set_observer(this);
  }

  // A cluster that runs, and nodes that can come to it.
  void begin_founded() {
    const std::vector<std::uint32_t> founders = first(1 + random_.below(world_.hosts().size()));
    for (auto& [id, host] : world_.hosts()) {
      const std::uint32_t node = base::value(id);
      const bool founds = std::find(founders.begin(), founders.end(), node) != founders.end();
      list(node, founders);
      world_.new_disk(node, founds ? RecordRole::voter : RecordRole::amnesiac);
      start(node);
    }
    world_.install(founders);
    world_.carry_changes();
    REQUIRE(world_.replica(1).table() != nullptr);
  }

  // Files as people write them when a cluster is to grow: each holds the one before.
  void begin_with_growing_lists() {
    ++seen_["founding.growing_lists"];
    const std::size_t count = world_.hosts().size();
    const std::size_t small = 1 + random_.below(count);
    const std::size_t large = std::min(count, small + random_.below(3));
    for (auto& [id, host] : world_.hosts()) {
      const std::uint32_t node = base::value(id);
      const std::size_t size = node <= small && random_.chance(4, 5) ? small
                               : node <= large                       ? large
                                                                     : count;
      list(node, first(std::max<std::size_t>(size, node)));
      world_.new_disk(node, RecordRole::voter);
      start(node);
    }
  }

  void begin_with_old_versions() {
    ++seen_["update.clusters"];
    updating_ = true;
    for (auto& [id, host] : world_.hosts()) {
      host.config.reads = kOldestFormat;
      world_.new_disk(base::value(id), RecordRole::voter);
      start(base::value(id));
    }
    world_.install(first(world_.hosts().size()));
    world_.settle();
  }

  // ---- What people and machines do

  void disturb(Host& host) override {
    const std::uint32_t node = base::value(host.self.node);
    switch (random_.below(16)) {
      case 0:
      case 1:
        crash(host);
        return;
      case 2:
      case 3:
      case 4:
        if (!host.up) come_back(host);
        return;
      case 5:
        host.frozen = host.up && !host.frozen && random_.chance(1, 2);
        return;
      case 6:
        host.frozen = false;
        return;
      case 7:
      case 8:
        tell_notices();
        return;
      case 9:
      case 10:
      case 11:
        ask(node);
        return;
      case 12:
        if (random_.chance(1, 12)) {
          ++seen_["power_failures"];
          for (auto& [id, other] : world_.hosts()) crash(other);
        }
        return;
      default:
        change_ring();
    }
  }

  void crash(Host& host) {
    if (!host.up) return;
    if (host.writing && random_.chance(1, 2)) host.disk = host.writing->record;
    world_.crash(base::value(host.self.node));
    for (HistoryClient& client : clients_) {
      if (client.node != base::value(host.self.node)) continue;
      client.attached = client.opening = client.resuming = false;
      client.next_open = 1;
    }
  }

  static bool knows_newest_format(const Record& record) {
    return (record.set && record.set->format == kNewestFormat) ||
           std::ranges::any_of(record.attempts, [](const Attempt& attempt) {
             return attempt.basis->set->format == kNewestFormat;
           });
  }

  void come_back(Host& host) {
    const std::uint32_t node = base::value(host.self.node);
    if (host.config.reads < kNewestFormat) {
      if (random_.chance(1, 2)) {
        ++seen_["update.nodes"];
        host.config.reads = kNewestFormat;
      }
    } else if (updating_ && !knows_newest_format(*host.disk) && random_.chance(1, 6)) {
      ++seen_["update.back"];
      host.config.reads = kOldestFormat;
      gone_back_.insert(host.self.node);
    }
    if (random_.chance(1, 4)) {
      change_disk(host);
    }
    start(node);
  }

  // Not if the others were no majority then.
  void change_disk(Host& host) {
    const std::uint32_t node = base::value(host.self.node);
    if (host.disk->role == RecordRole::removed) {
      ++seen_["disk.after_removal"];
      world_.new_disk(node, RecordRole::amnesiac);
    } else if (!may_lose(node)) {
      return;
    } else if (drawer_.count(node) != 0 && random_.chance(2, 3)) {
      ++seen_["disk.old_one_back"];
      std::swap(*host.disk, drawer_.at(node));
    } else {
      ++seen_["disk.lost"];
      drawer_[node] = *host.disk;
      world_.new_disk(node, RecordRole::amnesiac);
    }
  }

  bool may_lose(std::uint32_t node) const {
    if (!last_set_ || last_done_ != last_epoch_) return false;
    std::vector<Disk> left;
    for (const auto& [id, host] : hosts()) {
      if (base::value(id) != node) left.push_back({id, host.disk->store});
    }
    // What is in doubt needs its majority too.
    const auto bears_it = [&](const Attempt& attempt) {
      return is_majority(*attempt.basis->set, left);
    };
    const auto bear_it = [&](const auto& entry) {
      const Host& host = entry.second;
      const std::vector<Attempt>& attempts = host.disk->attempts;
      return std::all_of(attempts.begin(), attempts.end(), bears_it) &&
             (!host.writing || std::all_of(host.writing->record.attempts.begin(),
                                           host.writing->record.attempts.end(), bears_it));
    };
    return is_majority(*last_set_, left) && std::all_of(hosts().begin(), hosts().end(), bear_it);
  }

  const std::map<NodeId, Host>& hosts() const {
    return const_cast<MembersHistory*>(this)->world_.hosts();
  }

  void tell_notices() {
    for (auto& [from, sender] : world_.hosts()) {
      if (!runs(sender)) continue;
      for (auto& [to, receiver] : world_.hosts()) {
        if (!runs(receiver) || from == to || random_.chance(1, 3)) continue;
        receiver.replica->handle_notice(world_.now(receiver), sender.replica->notice());
      }
    }
  }

  // A person at this node wants something; now and then what another had looked at before.
  void ask(std::uint32_t node) {
    if (!runs(world_[node]) || world_.replica(node).table() == nullptr) return;
    Replica& replica = world_.replica(node);
    const Membership* membership = replica.table()->membership();
    if (planned_ && random_.chance(1, 2)) {
      submit(replica, node, *std::exchange(planned_, {}));
      return;
    }
    auto at = world_.hosts().begin();
    std::advance(at, static_cast<std::ptrdiff_t>(random_.below(world_.hosts().size())));
    MemberWish wish;
    wish.node = at->first;
    wish.kind = static_cast<MemberWish::Kind>(random_.below(4));
    wish.votes =
        static_cast<std::uint8_t>(wish.kind == MemberWish::Kind::add ? 1 : random_.below(3));
    wish.by = "somebody";
    const MembersStatus status = replica.members();
    ChangePlan plan = plan_change(wish, *membership, status.disks, status.done);
    if (plan.outcome != ChangePlan::Outcome::possible) {
      seen_["change.refused"] += plan.outcome == ChangePlan::Outcome::refused ? 1 : 0;
      return;
    }
    plan.set->id = random_.u64();
    if (random_.chance(1, 4)) {
      planned_ = std::move(plan.set);
    } else {
      submit(replica, node, *plan.set);
    }
  }

  void submit(Replica& replica, std::uint32_t node, const MemberSet& set) {
    ++seen_["change.asked"];
    static_cast<void>(replica.submit(world_.now(world_[node]), ChangeMembers{set}));
  }

  // ---- Rings

  bool allows(const Host& host, NodeId other) const {
    const std::vector<NodeId>& nodes = host.replica->ring_nodes();
    return std::find(nodes.begin(), nodes.end(), other) != nodes.end();
  }

  // Of these nodes a ring can have those who all let each other in.
  std::vector<std::uint32_t> companions(std::vector<std::uint32_t> nodes) {
    for (std::size_t i = nodes.size(); i > 1; --i) std::swap(nodes[i - 1], nodes[random_.below(i)]);
    std::vector<std::uint32_t> ring;
    for (const std::uint32_t node : nodes) {
      const bool fits = std::all_of(ring.begin(), ring.end(), [&](std::uint32_t other) {
        return allows(world_[node], NodeId{other}) && allows(world_[other], NodeId{node});
      });
      if (fits) ring.push_back(node);
    }
    std::sort(ring.begin(), ring.end());
    return ring;
  }

  std::vector<std::uint32_t> running(std::uint64_t of_four) {
    std::vector<std::uint32_t> nodes;
    for (auto& [id, host] : world_.hosts()) {
      if (runs(host) && random_.below(4) < of_four) nodes.push_back(base::value(id));
    }
    return nodes;
  }

  void change_ring() override {
    const std::vector<std::uint32_t> ring = companions(running(3));
    if (ring.empty()) return;
    std::string members;
    for (const std::uint32_t node : ring) members += " " + std::to_string(node);
    say("ring" + members);
    install(ring);
  }

  // Nothing keeps them apart but whom they let in.
  void connect_all() {
    std::vector<std::uint32_t> left = running(4);
    while (!left.empty()) {
      const std::vector<std::uint32_t> ring = companions(left);
      install(ring);
      std::erase_if(left, [&](std::uint32_t node) {
        return std::binary_search(ring.begin(), ring.end(), node);
      });
    }
  }

  // A replica that wants a new ring gets one of those who are still there.
  void attend_to_changes() override {
    if (!healing_) {
      if (random_.chance(1, 20)) ask(base::value(any_host().self.node));
      if (random_.chance(1, 20)) tell_notices();
      if (random_.chance(disturbance_, 1000)) disturb(any_host());
      if (random_.chance(1, 10)) flow();
    }
    for (auto& [id, host] : world_.hosts()) {
      if (!runs(host) || !host.replica->poll_new_ring()) continue;
      std::vector<std::uint32_t> nodes;
      for (const Processor& member : host.ring->configuration.members) {
        Host& other = world_[base::value(member.node)];
        if (runs(other) && other.self == member) nodes.push_back(base::value(member.node));
      }
      const std::vector<std::uint32_t> ring = companions(nodes);
      ++seen_["rings.for_a_change"];
      install(ring);
      return;
    }
  }

  // ---- Judgement

  void activated(const Epoch& epoch, const std::vector<Processor>&, const std::vector<Processor>&,
                 const Activate& activate, const evs::Configuration& configuration) override {
    if (configuration.kind != evs::ConfigurationKind::regular) return;
    const MemberSet& set = activate.set;
    if (epoch.number <= last_epoch_) return;
    if (last_set_ && set.id != last_set_->id) ++seen_["change.in_force"];
    if (last_set_ && set.founded != last_set_->founded) fail("the cluster was founded twice");
    if (epoch.number > last_done_ && set.version < done_version_) {
      fail("version " + std::to_string(done_version_) + " was done, and " +
           std::to_string(set.version) + " is in force after it");
    }
    say("epoch " + to_string(epoch) + " " + text(set));
    last_epoch_ = epoch.number;
    last_set_ = set;
  }

  void applied(const Epoch&, const evs::Delivery&, const evs::Configuration&, const State&,
               const Effects&) override {}

  void judge() override {
    History::judge();
    for (auto& [id, host] : world_.hosts()) {
      if (!runs(host) || !host.replica->members().done) continue;
      const MemberSet& set = *host.replica->members().in_force;
      const bool told_off =
          host.replica->neighbours().keeps_out(host.replica->own_cluster()) != nullptr;
      for (const Member& member : set.members) {
        if (set.format == kNewestFormat && gone_back_.contains(member.id)) continue;
        // A node in an outdated ring can learn of a removal from a notice [safety rule 37].
        if (last_set_ && last_set_->version > set.version && last_set_->find(member.id) == nullptr)
          continue;
        if (told_off || set.find(id) == nullptr || allows(host, member.id)) continue;
        fail("node " + base::to_string(id) + " lets nobody in from member " +
             base::to_string(member.id) + everybody());
        return;
      }
      const std::uint64_t epoch = host.replica->status(world_.now(host)).epoch->number;
      if (epoch <= last_done_) continue;
      say("done " + std::to_string(epoch));
      last_done_ = epoch;
      done_version_ = host.replica->members().in_force->version;
    }
  }

  // Everybody is there, and whoever is a member holds the table in the end, with a vote.
  void heal() override {
    healing_ = true;
    for (auto& [id, host] : world_.hosts()) {
      host.frozen = false;
      if (host.config.reads < kNewestFormat) crash(host);
      host.config.reads = kNewestFormat;
      if (host.up && host.replica->status(world_.now(host)).phase == ReplicaPhase::stopped) return;
      if (host.up && host.replica->ring_nodes().size() == 1) crash(host);
      if (host.disk->role == RecordRole::removed) {
        crash(host);
        world_.new_disk(base::value(id), RecordRole::amnesiac);
      }
      if (!host.up) start(base::value(id));
    }
    for (int i = 0; i < 120 && !failed_; ++i) {
      tell_notices();
      if (i % 10 == 0) connect_all();
      attend_to_changes();
      world_.run(60ms, 60ms);
      take_told();
      judge();
      replace_disks();
    }
    if (failed_ || !last_set_) return;
    for (const Member& member : last_set_->members) {
      Host& host = world_[base::value(member.id)];
      const ReplicaStatus status = host.replica->status(world_.now(host));
      if (status.phase != ReplicaPhase::active || status.amnesiac) {
        fail("member " + base::to_string(member.id) + " is " +
             std::string(to_string(status.phase)) + (status.amnesiac ? " without a vote" : "") +
             " in the end" + everybody());
      }
    }
    ++seen_["ended_well"];
  }

  static std::string text(const MemberSet& set) {
    std::string found = "v" + std::to_string(set.version) + "{";
    for (const Member& member : set.members) {
      found += " " + base::to_string(member.id) + ":" + std::to_string(member.votes) +
               (member.joining ? "?" : "") + "/" + std::to_string(member.store[0]);
    }
    return found + " }";
  }

  // How all nodes are: for whoever looks after a failure.
  std::string everybody() {
    std::string found;
    for (auto& [id, host] : world_.hosts()) {
      const Record& record = *host.disk;
      found += "\n  node " + base::to_string(id) + ": store " + std::to_string(record.store[0]) +
               " role " + std::to_string(static_cast<int>(record.role)) + " last " +
               to_string(record.last_active) + (record.set ? " " + text(*record.set) : "");
      for (const Attempt& attempt : record.attempts) {
        found += " in doubt " + to_string(attempt.epoch);
        found += (attempt.basis->by_all ? " all " : " ") + text(*attempt.basis->set);
      }
      for (const Overruled& over : record.overruled) found += " over " + to_string(over.epoch);
      if (!host.up) continue;
      const ReplicaStatus status = host.replica->status(world_.now(host));
      found += "\n    " + std::string(to_string(status.phase)) +
               (status.not_founded ? " not founded" : "") +
               (status.lists_differ ? " lists differ" : "") + (status.record_full ? " full" : "") +
               (status.two_clusters ? " two clusters" : "") + " ring";
      for (const Processor& member : host.ring->configuration.members) {
        found += " " + base::to_string(member.node);
      }
      found += " may be with";
      for (const NodeId node : host.replica->ring_nodes()) found += " " + base::to_string(node);
    }
    return found;
  }

  void replace_disks() {
    for (auto& [id, host] : world_.hosts()) {
      if (host.replica->table() == nullptr) continue;
      const Membership* membership = host.replica->table()->membership();
      const MembersStatus status = host.replica->members();
      for (const Disk& disk : status.disks) {
        MemberWish wish;
        wish.kind = MemberWish::Kind::replace;
        wish.node = disk.node;
        ChangePlan plan = plan_change(wish, *membership, status.disks, status.done);
        if (plan.outcome != ChangePlan::Outcome::possible) continue;
        plan.set->id = random_.u64();
        submit(*host.replica, base::value(id), *plan.set);
        return;
      }
      return;
    }
  }

  std::map<std::string, std::uint64_t>& seen_;
  std::uint64_t disturbance_ = random_.between(5, 60);
  bool healing_ = false;
  bool updating_ = false;                   // From old versions, node by node.
  std::map<std::uint32_t, Record> drawer_;  // Disks that were taken out.
  std::set<NodeId> gone_back_;              // The format may have risen without them.
  std::optional<MemberSet> planned_;
  std::uint64_t last_epoch_ = 0;
  std::optional<MemberSet> last_set_;
  std::uint64_t last_done_ = 0;
  std::uint32_t done_version_ = 0;
};

TEST_CASE("random histories with changes of members keep every promise, and end well") {
  // MEMBERS_SEEDS=A-B runs others than the default ones.
  std::uint64_t first = 1;
  std::uint64_t last = 200;
  if (const char* range = std::getenv("MEMBERS_SEEDS")) {
    char* end = nullptr;
    first = std::strtoull(range, &end, 10);
    last = *end == '-' ? std::strtoull(end + 1, nullptr, 10) : first;
  }
  MembersTally tally;
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    CAPTURE(seed);
    MembersHistory history(seed, tally);
    history.run(1000);
    REQUIRE_FALSE(history.failed());
  }
  std::string seen = "grants=" + std::to_string(tally.grants);
  for (const auto& [what, times] : tally.seen) seen += " " + what + "=" + std::to_string(times);
  MESSAGE(seen);
}

}  // namespace
}  // namespace lockd::test
