// Parses the cluster's key file, and the file with the tokens of HTTP callers.
#include "base/key_set.h"
#include "lockd/web/locks/callers.h"
#include "tests/fuzz/fuzz.h"
#include "tests/fuzz/memory_file.h"

namespace fuzz::secret_files {

void run(const std::uint8_t* data, std::size_t size) {
  const base::Bytes bytes = bytes_of(data, size);
  if (const auto keys = base::parse_key_set(bytes)) {
    require(keys->find(keys->in_use) != nullptr, "the key in use exists");
    const base::Buffer text = base::format_key_set(*keys);
    const auto again = base::parse_key_set(text);
    require(again && base::format_key_set(*again) == text, "keys survive a round trip");
  }

  const MemoryFile file(bytes);
  if (const auto callers = lockd::web::Callers::read(file.path())) {
    require(!callers->name_of(""), "an empty token identifies nobody");
  } else {
    require(callers.error().starts_with(file.path() + ", line "), "an error names the line");
  }
}

}  // namespace fuzz::secret_files
