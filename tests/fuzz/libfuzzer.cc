// The entry points of libFuzzer, which ignores options that start with two hyphens.
#include "tests/fuzz/targets.h"

namespace {

fuzz::Target selected_target = nullptr;

}  // namespace

extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  selected_target = fuzz::select_target(*argc, *argv);
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  selected_target(data, size);
  return 0;
}
