// A private file in memory, for parsers that take a path.
#pragma once

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <string>

#include "liblock/api/descriptor.h"
#include "tests/fuzz/fuzz.h"

namespace fuzz {

class MemoryFile {
 public:
  explicit MemoryFile(base::Bytes content) : file_(memfd_create("fuzz", MFD_CLOEXEC)) {
    require(fchmod(file_.get(), 0600) == 0 &&
                write(file_.get(), content.data(), content.size()) == std::ssize(content),
            "the input can be written to a file");
  }

  std::string path() const { return "/proc/self/fd/" + std::to_string(file_.get()); }

 private:
  liblock::Descriptor file_;
};

}  // namespace fuzz
