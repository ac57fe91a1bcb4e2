// A listing in pages has every lock that was held throughout, whatever happens to the others.
#include <doctest/doctest.h>

#include <cstdint>
#include <map>
#include <set>

#include "base/random.h"
#include "dlm/table.h"

namespace dlm {
namespace {

// Readers hold one byte each, and writers wait for it.
struct BusyFile {
  void acquire(Mode mode) {
    const std::uint64_t byte = random.below(100);
    Acquire request{{SessionId{1}, RequestId{++last}}, name, mode,
                    base::lock_flag::no_order,         {},   0};
    request.range = {byte, byte + 1};
    Effects effects;
    table.acquire(request, effects);
    bytes[last] = byte;
  }

  // Returns the lock that has ended, or 0.
  std::uint64_t change(std::uint64_t number) {
    const LockName lock{SessionId{1}, RequestId{number}};
    Effects effects;
    if (!bytes.contains(number)) return 0;
    if (random.chance(1, 2) && table.find(lock)->granted) {
      table.convert({lock, RequestId{++last}, Mode::cr, 0, {}, 0, {}}, effects);
      return 0;
    }
    table.release({lock, {}, base::lock_flag::force, {}}, effects);
    bytes.erase(number);
    return number;
  }

  base::Random random;
  ResourceName name{base::bytes_of("default"), base::bytes_of("file")};
  Table table{};
  std::map<std::uint64_t, std::uint64_t> bytes{};  // Of each lock.
  std::uint64_t last = 0;
};

TEST_CASE("a listing has every lock in its range that was held throughout, and ends") {
  for (std::uint64_t seed = 1; seed <= 50; ++seed) {
    CAPTURE(seed);
    BusyFile file{base::Random(seed)};
    for (int i = 0; i < 400; ++i) file.acquire(i < 300 ? Mode::pr : Mode::ex);
    const Range range = seed % 2 == 0 ? Range{} : Range{20, 70};
    const auto is_in_range = [&](std::uint64_t byte) { return range.overlaps({byte, byte + 1}); };
    std::set<std::uint64_t> missing;
    for (const auto& [number, byte] : file.bytes) {
      if (is_in_range(byte)) missing.insert(number);
    }
    std::set<std::uint64_t> waited;
    for (const std::uint64_t number : missing) {
      if (!file.table.find({SessionId{1}, RequestId{number}})->granted) waited.insert(number);
    }

    base::LockCursor cursor;
    for (int pages = 0;; ++pages) {
      REQUIRE(pages < 400);
      const Table::Page page = file.table.list_locks(file.name, range, cursor, 4);
      for (const LockView& lock : page.locks) {
        CHECK(is_in_range(lock.range.start));
        missing.erase(base::value(lock.lock.acquired_by));
      }
      if (!page.more) break;
      if (file.random.chance(1, 2)) missing.erase(file.change(base::value(cursor.lock)));
      missing.erase(file.change(1 + file.random.below(400)));
      for (int i = 0; i < 5; ++i) file.acquire(Mode::nl);
    }
    std::erase_if(missing, [&](std::uint64_t number) {
      return waited.contains(number) && file.table.find({SessionId{1}, RequestId{number}})->granted;
    });
    CHECK(missing.empty());
  }
}

}  // namespace
}  // namespace dlm
