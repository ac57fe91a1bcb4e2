// Checks fencing tokens at the resource, for C++20. This is a header-only wrapper for
// liblock/fence.h, which documents the rules. A scope guard leaves the fence on every path.
//
//   ringlock::fence fence("/srv/jobs/fence");
//   if (const auto inside = fence.enter("jobs", ringlock::fence_use::write, token)) {
//     write_record(record);  // This must complete before the guard is destroyed.
//   } else {
//     answer("stale token");
//   }
//
// Failures other than a stale token throw std::system_error, as in liblock/lock.hpp.
#ifndef LIBLOCK_FENCE_HPP
#define LIBLOCK_FENCE_HPP
#if __cplusplus <= 201703L
#error "liblock/fence.hpp needs C++20: compile with -std=c++20"
#else

#include <liblock/fence.h>
#include <liblock/lock.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace ringlock {

enum class fence_use {
  read = LOCK_FENCE_READ,    // Shared.
  write = LOCK_FENCE_WRITE,  // Exclusive.
};

class fence {
 public:
  // A guard that leaves the fence when it is destroyed.
  class pass {
   public:
    pass(lock_fence* from, const lock_fence_pass& id) : fence_(from), id_(id) {}
    pass(pass&& other) noexcept : fence_(std::exchange(other.fence_, nullptr)), id_(other.id_) {}
    pass& operator=(pass&& other) noexcept {
      std::swap(fence_, other.fence_);
      std::swap(id_, other.id_);
      return *this;
    }
    ~pass() {
      if (fence_ != nullptr) lock_fence_leave(fence_, &id_);
    }

   private:
    lock_fence* fence_;
    lock_fence_pass id_;
  };

  // Creates an empty fence file. Call it only once, when the resource is created.
  static void create(const std::string& path, unsigned locks_max = 0) {
    check_opened(lock_fence_create(path.c_str(), locks_max));
  }

  explicit fence(const std::string& path, unsigned locks_max = 0) {
    check_opened(lock_fence_open(path.c_str(), locks_max, &fence_));
  }
  fence(const fence&) = delete;
  fence& operator=(const fence&) = delete;
  ~fence() { lock_fence_close(fence_); }

  // Waits until conflicting users have left. Returns std::nullopt if the token is stale, in which
  // case the caller must not access the resource. If `what` has a range, only those bytes are
  // checked.
  std::optional<pass> enter(const resource& what, fence_use use, std::uint64_t token) {
    lock_fence_pass id{};
    const byte_range range = what.range.value_or(byte_range{0, LOCK_RANGE_END});
    const int error = lock_fence_enter_range(fence_, what.lockspace.c_str(), what.name.data(),
                                             what.name.size(), range.start, range.end,
                                             static_cast<lock_fence_use>(use), token, -1, &id);
    if (error == LOCK_ERROR_STALE) return std::nullopt;
    if (error < 0) throw std::system_error(code_of(error), advice(fence_));
    return pass(fence_, id);
  }

  lock_fence* native_handle() const { return fence_; }

 private:
  static std::string advice(lock_fence* from) {
    char text[1024];
    return std::string(text, lock_fence_advice(from, text, sizeof text));
  }
  static void check_opened(int error) {
    if (error < 0) throw std::system_error(code_of(error), advice(nullptr));
  }

  lock_fence* fence_ = nullptr;
};

}  // namespace ringlock

#endif
#endif
