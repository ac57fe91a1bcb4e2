#include "volume.h"

#include <algorithm>
#include <csignal>

namespace journal_recovery {
namespace {

// The library gives up lost locks one by one, and an outage could then divide a journal and its
// blocks between two failures. So it has no thread, and is not called while work is unfinished.
ringlock::options without_thread() {
  ringlock::options options;
  options.own_thread = false;
  return options;
}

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

Volume::Volume(const std::string& disk_socket, const StopPoint& stop)
    : client(without_thread()),
      recovery(client, kLockspace),
      disk(disk_socket),
      superblock(disk.superblock()),
      stop_point(stop) {}

void Volume::update_deadline() {
  const auto now = std::chrono::steady_clock::now();
  deadline = std::chrono::steady_clock::time_point::max();
  // A time daemon can slow this clock by a tenth.
  const auto limit = [&](std::chrono::nanoseconds valid) {
    deadline = std::min(deadline, now + valid / 10 * 9);
  };
  if (journal) limit(journal->valid_for());
  if (repair) limit(repair->valid_for());
  for (const ringlock::held& block : blocks) limit(block.valid_for());
  check_deadline();
}

void Volume::check_deadline() const {
  if (std::chrono::steady_clock::now() >= deadline) throw Lost("the lease has run out");
}

std::string Volume::read(const std::string& region, unsigned sector, std::uint64_t token) {
  check_deadline();
  return disk.read(region, sector, token);
}

Header Volume::read_header(const std::string& region, std::uint64_t token) {
  const auto found = parse_header(read(region, 0, token));
  if (!found) throw std::runtime_error(region + ": the header is damaged");
  return *found;
}

// The process can stall after it has checked its deadline, which is why the disk checks the token.
void Volume::write(const std::string& point, const Write& sector) {
  check_deadline();
  stop_point.pass(point);
  disk.write(sector.region, sector.sector, sector.token, sector.text);
}

}  // namespace journal_recovery
