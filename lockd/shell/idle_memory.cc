#include "lockd/shell/idle_memory.h"

#include <malloc.h>
#include <sys/mman.h>

#include <fstream>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "lockd/shell/block_cache.h"

namespace lockd {

namespace {

struct Mapping {
  void* begin = nullptr;
  void* end = nullptr;
};

// Mappings of files that cannot be written and have no page of their own. The loader, a debugger or
// a live patch may have changed pages of the others.
std::vector<Mapping> unchanged_mappings() {
  std::vector<Mapping> found;
  std::ifstream smaps("/proc/self/smaps");
  Mapping last;
  bool read_only_file = false;
  for (std::string line; std::getline(smaps, line);) {
    std::istringstream words(line);
    std::string word;
    if (line.find('-') < line.find(' ')) {
      char dash = 0;
      words >> last.begin >> dash >> last.end >> word;
      read_only_file = (word == "r--p" || word == "r-xp") && line.find('/') != std::string::npos;
    } else if (read_only_file && line.starts_with("Anonymous:")) {
      words >> word >> word;
      if (word == "0") found.push_back(last);
    }
  }
  return found;
}

}  // namespace

void IdleMemory::give_back() {
  block_cache.clear();
#ifdef __GLIBC__
  malloc_trim(0);
#endif
  if (std::exchange(start_dropped_, true)) return;
  for (const auto& [begin, end] : unchanged_mappings()) {
    const auto bytes = static_cast<char*>(end) - static_cast<char*>(begin);
    madvise(begin, static_cast<std::size_t>(bytes), MADV_DONTNEED);
  }
}

}  // namespace lockd
