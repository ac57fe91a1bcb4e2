// What all parts of a node work with: the disk, the locks, and the one way to write.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <liblock/lock.hpp>
#include <liblock/recovery.hpp>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "disk_server.h"

namespace journal_recovery {

// What a node says of what it does, a line each.
inline void tell(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

// A place in the course of a node at which it can be told to stand still, so that whoever tries or
// tests this example hits the very moment that he wants to: "commit", or "commit:5" for the fifth
// time that it comes there.
class StopPoint {
 public:
  StopPoint() = default;  // Nowhere.
  explicit StopPoint(const std::string& text);

  // Here it stops by SIGSTOP, once, until SIGCONT (or SIGKILL) comes.
  void pass(const std::string& name);

 private:
  std::string name_;
  unsigned times_ = 0;
};

// The deadline of a lock has passed, so another process may be recovering it.
struct Lost : std::runtime_error {
  using std::runtime_error::runtime_error;
};

struct Volume {
  Volume(const std::string& disk_socket, const StopPoint& stop);

  // Call this after taking locks. It notes how long they are all valid, or throws Lost.
  void update_deadline();
  void check_deadline() const;

  // These throw Lost and Refused.
  std::string read(const std::string& region, unsigned sector, std::uint64_t token);
  Header read_header(const std::string& region, std::uint64_t token);
  void write(const std::string& point, const Write& sector);

  ringlock::client client;
  ringlock::recovery recovery;
  Disk disk;
  const Superblock superblock;
  StopPoint stop_point;
  Header header;  // The header of the mounted journal.

  // The locks are kept here, because an exception must not release them while work is unfinished.
  std::optional<ringlock::held> journal;
  std::vector<ringlock::held> blocks;
  std::optional<ringlock::repair> repair;
  std::chrono::steady_clock::time_point deadline;
};

}  // namespace journal_recovery
