// Keeps small blocks of the heap that were freed, for the next allocations of their size. A turn of
// the daemon allocates thousands of them and then frees them all, and the C library keeps only
// seven of a size at hand. All blocks come from malloc(), so free() takes each of them too.
#pragma once

#include <array>
#include <cstddef>
#include <cstdlib>

namespace lockd {

class BlockCache {
 public:
  static constexpr std::size_t kBlockBytesMax = 2040;  // A datagram fits.

  // It keeps nothing before this. The threads that do not call it leave nothing behind.
  void keep_up_to(std::size_t bytes) { bytes_max_ = bytes; }

  // Null if there is no memory.
  void* allocate(std::size_t bytes) {
    if (bytes > kBlockBytesMax) return std::malloc(bytes);
    const std::size_t size = size_of(bytes);
    Block* const block = kept_[size];
    if (block == nullptr) return std::malloc(bytes_of(size));
    kept_[size] = block->next;
    bytes_ -= bytes_of(size);
    // The next one has probably left the processor's caches, and is written soon.
    for (std::size_t at = 0; block->next != nullptr && at < bytes; at += kLineBytes) {
      __builtin_prefetch(reinterpret_cast<const char*>(block->next) + at, 1);
    }
    return block;
  }

  // `bytes` is what allocate() was asked for, of this cache or another one.
  void free(void* memory, std::size_t bytes) {
    const std::size_t size = size_of(bytes);
    if (memory == nullptr || bytes > kBlockBytesMax || bytes_ + bytes_of(size) > bytes_max_) {
      std::free(memory);
      return;
    }
    auto* const block = static_cast<Block*>(memory);
    block->next = kept_[size];
    kept_[size] = block;
    bytes_ += bytes_of(size);
  }

  // Frees all that it keeps.
  void clear() {
    for (Block*& first : kept_) {
      while (Block* const block = first) {
        first = block->next;
        std::free(block);
      }
    }
    bytes_ = 0;
  }

  std::size_t bytes() const { return bytes_; }

 private:
  struct Block {
    Block* next;
  };

  static constexpr std::size_t kLineBytes = 64;

  // The sizes that malloc() rounds to in any case: 8, 24, 40 and so on.
  static constexpr std::size_t kGrain = 16;
  static std::size_t size_of(std::size_t bytes) { return (bytes + kGrain / 2 - 1) / kGrain; }
  static std::size_t bytes_of(std::size_t size) { return size * kGrain + kGrain / 2; }

  std::array<Block*, kBlockBytesMax / kGrain + 1> kept_{};
  std::size_t bytes_ = 0;
  std::size_t bytes_max_ = 0;
};

// The program lockd has its operators new and delete use this one.
inline constinit thread_local BlockCache block_cache;

}  // namespace lockd
