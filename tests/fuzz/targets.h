// Selects one of the fuzz targets, which are all in one program.
#pragma once

#include <cstddef>
#include <cstdint>

namespace fuzz {

using Target = void (*)(const std::uint8_t* data, std::size_t size);

// The first argument must be --target=NAME. Otherwise the process exits, after printing the
// targets for --list and the usage for anything else.
Target select_target(int argc, const char* const* argv);

}  // namespace fuzz
