// Parses a file of `lockctl export`.
#include "liblock/reports/name.h"
#include "tests/fuzz/fuzz.h"
#include "tools/lockctl/ask/settings.h"

namespace fuzz::export_file {

void run(const std::uint8_t* data, std::size_t size) {
  using namespace tools::lockctl;
  const auto settings = settings_in(base::text_of(bytes_of(data, size)));
  if (settings) {
    require(settings_in(file_of(*settings)) == settings, "an export survives a round trip");
  } else {
    require(liblock::reports::is_readable(settings.error()), "the error is safe to print");
  }
}

}  // namespace fuzz::export_file
