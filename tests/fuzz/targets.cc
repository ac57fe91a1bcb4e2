#include "tests/fuzz/targets.h"

#include <sysexits.h>

#include <cstdio>
#include <cstdlib>
#include <string>
#include <utility>

namespace fuzz {

// The build defines FUZZ_TARGETS as TARGET(name) for each target.
#define TARGET(name)                                    \
  namespace name {                                      \
  void run(const std::uint8_t* data, std::size_t size); \
  }
FUZZ_TARGETS
#undef TARGET

#define TARGET(name) {#name, name::run},
constexpr std::pair<const char*, Target> kTargets[] = {FUZZ_TARGETS};
#undef TARGET

Target select_target(int argc, const char* const* argv) {
  const std::string option = argc > 1 ? argv[1] : "";
  for (const auto& [name, target] : kTargets) {
    if (option == std::string("--target=") + name) return target;
    if (option == "--list") std::puts(name);
  }
  if (option == "--list") std::exit(EX_OK);
  std::fputs("Usage: fuzz --target=NAME INPUT...\nRun \"fuzz --list\" for the names.\n", stderr);
  std::exit(EX_USAGE);
}

}  // namespace fuzz
