#include "transfer.h"

#include <chrono>
#include <utility>

namespace journal_recovery {
namespace {

Block read(Volume& volume, unsigned number, std::uint64_t token) {
  const auto block = parse_block(volume.read(block_region(number), 0, token));
  if (!block) throw std::runtime_error(block_region(number) + " is damaged");
  return *block;
}

}  // namespace

bool carry_out(Volume& volume, const Transfer& transfer, std::uint64_t sequence) {
  const std::string from = block_region(transfer.from);
  const std::string to = block_region(transfer.to);
  // This thread also repairs, so it must not wait for a retained block.
  auto locks = volume.client.acquire_all_for({{kLockspace, from}, {kLockspace, to}},
                                             std::chrono::milliseconds(0));
  if (!locks) return false;
  volume.blocks = std::move(*locks);
  volume.update_deadline();
  const std::uint64_t from_token = volume.blocks[0].token();
  const std::uint64_t to_token = volume.blocks[1].token();

  Intent intent{{volume.header.journal, volume.header.life, sequence},
                read(volume, transfer.from, from_token),
                read(volume, transfer.to, to_token)};
  intent.from.balance -= transfer.amount;
  intent.to.balance += transfer.amount;
  for (Block* block : {&intent.from, &intent.to}) {
    ++block->version;
    block->by = intent.name;
  }

  const std::string journal = journal_region(volume.header.journal);
  const std::uint64_t token = volume.journal->token();
  const unsigned mark_at = mark_sector(volume.superblock, sequence);
  volume.write("intent",
               {journal, intent_sector(volume.superblock, sequence), token, text_of(intent)});
  // After this write, the transaction takes effect even if the process dies.
  volume.write("commit", {journal, mark_at, token, text_of(Mark{intent.name, false})});
  volume.write("block", {from, 0, from_token, text_of(intent.from)});
  volume.write("second", {to, 0, to_token, text_of(intent.to)});
  volume.write("done", {journal, mark_at, token, text_of(Mark{intent.name, true})});
  volume.blocks.clear();
  return true;
}

}  // namespace journal_recovery
