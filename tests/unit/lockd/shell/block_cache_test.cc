#include <doctest/doctest.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>
#include <vector>

#include "lockd/shell/block_cache.h"

namespace lockd {
namespace {

TEST_CASE("a block from the cache is large enough, whichever size was freed before") {
  BlockCache cache;
  cache.keep_up_to(1'000'000);
  for (std::size_t bytes = 0; bytes < BlockCache::kBlockBytesMax + 40; ++bytes) {
    void* const block = cache.allocate(bytes);
    REQUIRE(malloc_usable_size(block) >= bytes);
    cache.free(block, bytes);
  }
  void* const block = cache.allocate(100);
  cache.free(block, 100);
  void* const again = cache.allocate(100);
  CHECK(again == block);
  cache.free(again, 100);
  cache.clear();
}

TEST_CASE("the cache of blocks keeps no more than it may, and nothing unless it is told to") {
  for (const std::size_t most : {0U, 10'000U}) {
    BlockCache cache;
    if (most > 0) cache.keep_up_to(most);
    std::vector<void*> blocks(100);
    for (void*& block : blocks) block = cache.allocate(1000);
    for (void* const block : blocks) cache.free(block, 1000);
    CHECK(cache.bytes() == most);
    cache.clear();
    CHECK(cache.bytes() == 0);
  }
}

}  // namespace
}  // namespace lockd
