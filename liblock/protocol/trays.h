// Memory in which an EVS instance hands messages to its daemon without a system call for each. It
// puts a frame on a free tray, and says EvsPosted on the socket. Until the daemon takes the tray,
// the instance adds further frames. To the daemon all of this is bytes from outside.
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

  // Adds a frame behind the `filled` bytes that the instance has put here. False if there is no
  // room, or the daemon has come first. With 0 it is false unless the tray is free.
  bool add(std::size_t filled, base::Bytes frame) {
    auto expected = static_cast<std::uint32_t>(filled);
    if (frame.size() > kBytes - filled || filled_.load() != expected) return false;
    std::memcpy(bytes_.data() + filled, frame.data(), frame.size());
    return filled_.compare_exchange_strong(expected,
                                           static_cast<std::uint32_t>(filled + frame.size()));
  }

  // ---- The daemon ----

  // Nothing is added from now on. The bytes can still change, so they are to be copied before they
  // are read. None if the tray is empty, or says nonsense.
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

// Those in memory that both have, which was filled with 0. Null if there is none.
inline std::shared_ptr<Trays> trays_in(std::shared_ptr<void> memory) {
  auto* trays = static_cast<Trays*>(memory.get());
  return {std::move(memory), trays};
}

}  // namespace liblock::protocol
