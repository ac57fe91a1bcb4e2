#include "node.h"

#include <chrono>
#include <csignal>
#include <cstdlib>
#include <random>
#include <thread>

#include "recovery.h"
#include "transfer.h"

namespace journal_recovery {
namespace {

constexpr std::chrono::milliseconds kPause(10);  // Between two transactions.
constexpr std::uint64_t kTellEach = 100;
constexpr std::int64_t kAmountMax = 50;
constexpr int kShutOut = 3;

volatile std::sig_atomic_t ended = 0;

// No destructor runs, so the cluster retains all locks of the process in one failure.
[[noreturn]] void exit_with_locks(int code, const std::string& reason) {
  tell(reason + "; no further writes will be made");
  std::_Exit(code);
}

class Node {
 public:
  Node(const std::string& disk_socket, const NodeOptions& options)
      : volume_(disk_socket, options.stop), pair_(options.pair) {
    require_retention(volume_);
  }

  void run() try {
    while (ended == 0) {
      step();
      std::this_thread::sleep_for(kPause);
    }
    if (volume_.journal) unmount();
  } catch (const Lost& lost) {
    exit_with_locks(kShutOut, std::string("LOST: ") + lost.what());
  } catch (const Refused& refused) {
    exit_with_locks(kShutOut, std::string("REFUSED by the disk: ") + refused.what());
  } catch (const std::exception& error) {
    exit_with_locks(1, std::string("ERROR: ") + error.what());
  }

 private:
  void step() try {
    volume_.client.dispatch();
    volume_.update_deadline();
    const bool had_failures = recover_failures(volume_);
    if (!volume_.journal) {
      if (!had_failures) mount();
    } else if (carry_out(volume_, draw(), sequence_ + 1)) {
      if (++sequence_ % kTellEach == 1)
        tell("transaction " + std::to_string(sequence_) + " is done");
    }
  } catch (const std::system_error& error) {
    if (error.code() == ringlock::errc::lost) throw Lost(error.what());
    // Either the outage ends, or the lease does.
    const bool outage =
        error.code() == ringlock::errc::not_quorate || error.code() == ringlock::errc::daemon_gone;
    if (!outage || volume_.repair) throw;
  }

  // Takes the first free journal. The lock of a journal that needs recovery is never free.
  void mount() {
    for (unsigned number = 1; number <= volume_.superblock.journals; ++number) {
      const std::string region = journal_region(number);
      auto lock = volume_.client.try_acquire({kLockspace, region});
      if (!lock) continue;
      const std::uint64_t token = lock->token();
      const Header before = volume_.read_header(region, token);
      if (!before.is_clean()) throw std::runtime_error(region + " was freed without a recovery");
      volume_.journal = std::move(lock);
      volume_.update_deadline();
      volume_.header = {
          .journal = number, .state = State::used, .life = before.life + 1, .token = token};
      volume_.write("mount", {region, 0, token, text_of(volume_.header)});
      random_.seed(number);
      return tell(region + " is mounted as incarnation " + std::to_string(volume_.header.life) +
                  ", with token " + std::to_string(token));
    }
  }

  void unmount() {
    const std::string region = journal_region(volume_.header.journal);
    volume_.update_deadline();
    volume_.header.state = State::free;
    volume_.write("leave", {region, 0, volume_.header.token, text_of(volume_.header)});
    volume_.journal->release();
    tell(region + " was unmounted cleanly after " + std::to_string(sequence_) + " transactions");
  }

  Transfer draw() {
    const unsigned blocks = volume_.superblock.blocks;
    std::uniform_int_distribution<unsigned> any(0, blocks - 1);
    std::uniform_int_distribution<unsigned> other(1, blocks - 1);
    Transfer transfer;
    transfer.from = any(random_);
    transfer.to = (transfer.from + other(random_)) % blocks;
    if (pair_) std::tie(transfer.from, transfer.to) = *pair_;
    transfer.amount = std::uniform_int_distribution<std::int64_t>(1, kAmountMax)(random_);
    return transfer;
  }

  Volume volume_;
  const std::optional<std::pair<unsigned, unsigned>> pair_;
  std::minstd_rand random_;
  std::uint64_t sequence_ = 0;
};

}  // namespace

void run_node(const std::string& disk_socket, const NodeOptions& options) {
  std::signal(SIGTERM, [](int) { ended = 1; });
  Node(disk_socket, options).run();
}

}  // namespace journal_recovery
