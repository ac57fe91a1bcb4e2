#include "recovery.h"

#include <map>

namespace journal_recovery {
namespace {

// The regions that a repair may access, and the token for each.
using Tokens = std::map<std::string, std::uint64_t>;

Tokens tokens_of_repair(Volume& volume) {
  Tokens tokens;
  for (const auto& lock : volume.repair->locks()) tokens[lock.name] = lock.token;
  if (!volume.repair->is_cold_start()) return tokens;

  // The lockspace is closed until the commit, so one new token is enough for the whole disk.
  tell("the cluster has forgotten its locks; checking all journals");
  ringlock::terms terms;
  terms.flags = LOCK_FLAG_RECOVERY;
  const auto token = volume.client.acquire({kLockspace, "disk"}, ringlock::mode::nl, terms).token();
  for (unsigned i = 1; i <= volume.superblock.journals; ++i) tokens[journal_region(i)] = token;
  for (unsigned i = 0; i < volume.superblock.blocks; ++i) tokens[block_region(i)] = token;
  return tokens;
}

void recover_journal(Volume& volume, const std::string& journal, const Tokens& tokens) {
  // From this read on, the disk rejects the old owner, so it can commit nothing more.
  const std::uint64_t token = tokens.at(journal);
  Header header = volume.read_header(journal, token);
  if (header.is_clean()) return;
  header.state = State::recovering;
  header.token = token;
  tell(journal + ": recovering on this node with token " + std::to_string(token));
  volume.write("recovering", {journal, 0, token, text_of(header)});

  std::vector<std::string> sectors;
  for (unsigned at = 1; at < journal_sectors(volume.superblock); ++at) {
    sectors.push_back(volume.read(journal, at, token));
  }
  const Replay replay = replay_of(header, sectors);
  if (replay.damaged) throw std::runtime_error(journal + " is damaged");
  for (const Intent& intent : replay.committed) {
    for (const Block& block : {intent.from, intent.to}) {
      const std::string region = block_region(block.number);
      if (!tokens.contains(region))
        throw std::runtime_error(region + " was not retained with " + journal);
      volume.write("replay", {region, 0, tokens.at(region), text_of(block)});
    }
  }

  header.state = State::recovered;
  header.replayed = static_cast<unsigned>(replay.committed.size());
  header.dropped = replay.dropped;
  volume.write("recovered", {journal, 0, token, text_of(header)});
  tell(journal + ": replayed " + std::to_string(header.replayed) + ", dropped " +
       std::to_string(header.dropped));
}

}  // namespace

void require_retention(Volume& volume) {
  const auto mark = volume.recovery.retention();
  if (mark.in_effect != 0 && mark.dead_writers != 0 && mark.repair != 0) return;
  throw std::runtime_error(std::string("the lockspace would not retain the locks of a failed "
                                       "process for repair; run: lockctl lockspace retain ") +
                           kLockspace + " --dead-writers --repair");
}

bool recover_failures(Volume& volume) {
  const std::vector<lock_failure> failures = volume.recovery.failures();
  for (const lock_failure& failure : failures) {
    // An ordinary disk checks no tokens. With one, leave this step to the fencing service.
    if (failure.stage == LOCK_STAGE_FENCING)
      volume.recovery.confirm(failure.id, LOCK_PROOF_TOKENS_CHECKED);
    if (failure.stage != LOCK_STAGE_REPAIR) continue;
    volume.repair = volume.recovery.try_repair(failure.id);
    if (!volume.repair) continue;
    const Tokens tokens = tokens_of_repair(volume);
    volume.update_deadline();
    for (const auto& [region, token] : tokens) {
      if (region.starts_with("journal/")) recover_journal(volume, region, tokens);
      if (!volume.repair->is_cold_start()) continue;
      // Checking the whole disk could outlast the lease, and there are no adopted locks to divide.
      volume.client.dispatch();
      volume.update_deadline();
    }
    volume.repair->commit();
    volume.repair.reset();
    tell("recovery " + std::to_string(failure.id) + " is complete");
  }
  return !failures.empty();
}

}  // namespace journal_recovery
