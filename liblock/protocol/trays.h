// Shared-memory send buffers ("trays"), through which an EVS instance passes messages to its daemon
// without a system call for each. The instance writes a frame to a free buffer, sends EvsPosted on
// the socket, and appends frames until the daemon takes the buffer. The daemon treats the memory as
// untrusted.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <utility>

#include "base/bytes.h"
#include "base/mutant.h"

namespace liblock::protocol {

class Tray {
 public:
  static constexpr std::size_t kBytes = std::size_t{64} * 1024 - 64;

  // ---- The instance ----

  // Appends a frame after the `filled` bytes that the instance has written. Returns false if there
  // is no room or the daemon has taken the buffer. If `filled` is 0, the buffer must be free.
  bool add(std::size_t filled, base::Bytes frame) {
    auto expected = static_cast<std::uint32_t>(filled);
    if (frame.size() > kBytes - filled || filled_.load() != expected) return false;
    std::memcpy(bytes_.data() + filled, frame.data(), frame.size());
    return filled_.compare_exchange_strong(expected,
                                           static_cast<std::uint32_t>(filled + frame.size()));
  }

  // ---- The daemon ----

  // Closes the buffer to further frames. The client can still modify the bytes, so copy them before
  // parsing. Returns nullopt if the buffer is empty or its state is invalid.
  std::optional<base::Bytes> take() {
    const std::uint32_t filled =
        MUTANT("tray_filled_after_take") ? filled_.load() : filled_.exchange(kTaken);
    if (filled == 0 || filled > kBytes) return std::nullopt;
    return base::Bytes(bytes_).first(filled);
  }

  void give_back() { filled_.store(0); }

 private:
  static constexpr std::uint32_t kTaken = UINT32_MAX;

  std::atomic<std::uint32_t> filled_{0};
  alignas(64) std::array<std::byte, kBytes> bytes_;
};

using Trays = std::array<Tray, 8>;

static_assert(sizeof(Tray) == std::size_t{64} * 1024);
static_assert(std::atomic<std::uint32_t>::is_always_lock_free);

// Returns the buffers in zero-filled shared memory, or null if there is no memory.
inline std::shared_ptr<Trays> trays_in(std::shared_ptr<void> memory) {
  auto* trays = static_cast<Trays*>(memory.get());
  return {std::move(memory), trays};
}

}  // namespace liblock::protocol
