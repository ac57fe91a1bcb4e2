// Makes system calls fail while an object exists. record_test.cc defines the functions that do so.
#pragma once

#include <optional>
#include <string>

struct FileSystemFaults {
  FileSystemFaults() { in_use = this; }
  ~FileSystemFaults() { in_use = nullptr; }
  FileSystemFaults(const FileSystemFaults&) = delete;
  FileSystemFaults& operator=(const FileSystemFaults&) = delete;

  bool no_birth_times = false;
  bool no_statx = false;
  std::string unreadable;  // The name of a file.

  // After this many writes, syncs, renames and removals, all further ones fail. That leaves the
  // files as a crash would. The number then becomes negative.
  std::optional<int> steps_left;

  static inline FileSystemFaults* in_use = nullptr;
};
