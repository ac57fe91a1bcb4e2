#include <liblock/fence.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "liblock/api/copy_text.h"
#include "liblock/api/guarded.h"
#include "liblock/api/owner.h"
#include "liblock/fence/fence_file.h"
#include "liblock/fence/fence_record.h"
#include "liblock/fence/fence_table.h"
#include "liblock/protocol/messages.h"

namespace {

using liblock::FenceAccess;
using liblock::FenceFile;
using liblock::FenceName;
using liblock::FenceRecord;
using liblock::FenceTokens;
using liblock::FenceUse;
using liblock::guarded;

static_assert(LOCK_FENCE_LOCKS_MAX == liblock::kFenceRecordsMax);

constexpr std::size_t kInsideMax = 65'536;

// Of the last lock_fence_create() or lock_fence_open() in this thread that failed.
thread_local std::string open_advice;

// The ranges of the callers that are inside for one lock, by pass.
struct Occupants {
  std::map<std::uint64_t, base::Range> readers;
  std::map<std::uint64_t, base::Range> writers;

  bool conflict_with(const FenceAccess& access) const {
    const auto overlaps = [&](const auto& one) { return one.second.overlaps(access.range); };
    return std::ranges::any_of(writers, overlaps) ||
           (access.use == FenceUse::write && std::ranges::any_of(readers, overlaps));
  }
};

std::optional<FenceName> name_of(const char* lockspace, const void* name, size_t name_len) {
  const std::string_view space = lockspace == nullptr ? "default" : lockspace;
  if (name == nullptr || name_len == 0 || name_len > liblock::protocol::kResourceBytesMax ||
      space.empty() || space.size() > liblock::protocol::kLockspaceBytesMax) {
    return std::nullopt;
  }
  return FenceName{std::string(space), std::string(static_cast<const char*>(name), name_len)};
}

// Rounded up to whole groups of the file; 0 if it is too many.
std::uint32_t capacity_of(unsigned locks_max) {
  if (locks_max > LOCK_FENCE_LOCKS_MAX) return 0;
  constexpr unsigned kGroup = liblock::kFenceGroupRecords;
  const unsigned wanted = locks_max == 0 ? LOCK_FENCE_LOCKS_DEFAULT : locks_max;
  return (wanted + kGroup - 1) / kGroup * kGroup;
}

int fail(const FenceFile::Error& error) {
  open_advice = error.text;
  switch (error.trouble) {
    case FenceFile::Trouble::in_use:
      return LOCK_ERROR_IN_USE;
    case FenceFile::Trouble::damaged:
      return LOCK_ERROR_DAMAGED;
    case FenceFile::Trouble::unusable:
      break;
  }
  return LOCK_ERROR_FILE;
}

}  // namespace

// Everything but `owner` is guarded by the mutex, also while the disk works: what is raised is
// raised in one order, in memory and in the file.
struct lock_fence {
  lock_fence(std::optional<FenceFile> opened, std::uint32_t room)
      : file(std::move(opened)), table(file ? file->capacity() : room) {
    if (!file) return;
    advice = file->repaired();
    for (const FenceRecord& record : file->take_records()) table.put(record);
  }

  int enter(const FenceAccess& access, int timeout_ms, lock_fence_pass* pass) {
    const auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(timeout_ms);
    bool time_is_over = timeout_ms == 0;
    std::unique_lock guard(mutex);
    if (failed) return LOCK_ERROR_FILE;
    for (;;) {
      if (!admits(access)) return LOCK_ERROR_STALE;
      // The token is recorded before the wait, so that no older holder can enter meanwhile.
      if (const int error = record(access); error != 0) return error;
      if (!occupants[access.lock].conflict_with(access)) break;
      if (time_is_over) return LOCK_ERROR_IN_USE;
      if (timeout_ms < 0) {
        left.wait(guard);
      } else {
        time_is_over = left.wait_until(guard, end) == std::cv_status::timeout;
      }
      if (failed) return LOCK_ERROR_FILE;
    }
    if (inside.size() >= kInsideMax) {
      advice = std::to_string(kInsideMax) +
               " callers are inside this fence: each must call lock_fence_leave()";
      return LOCK_ERROR_LIMIT;
    }
    Occupants& lock = occupants[access.lock];
    inside.emplace(++last_pass, &lock);
    (access.use == FenceUse::write ? lock.writers : lock.readers).emplace(last_pass, access.range);
    pass->id = last_pass;
    return 0;
  }

  int leave(std::uint64_t pass) {
    const std::lock_guard guard(mutex);
    const auto found = inside.find(pass);
    if (found == inside.end()) return LOCK_ERROR_NOT_HELD;
    found->second->readers.erase(pass);
    found->second->writers.erase(pass);
    inside.erase(found);
    left.notify_all();
    return 0;
  }

  int record(const FenceAccess& access) {
    if (table.has_recorded(access)) return 0;
    auto next = table.prepare(access);
    while (!next) {
      const auto summary = table.prepare_summary();
      if (!summary) return refuse_as_full();
      if (const int error = store(*summary); error != 0) return error;
      if (!admits(access)) return LOCK_ERROR_STALE;
      next = table.prepare(access);
    }
    return store(*next);
  }

  bool admits(const FenceAccess& access) const {
    return table.seen(access.lock, access.range).admits(access.use, access.token);
  }

  int refuse_as_full() {
    advice = "this fence is full with " + std::to_string(table.capacity()) +
             " records, and never forgets a token: open it with a higher locks_max (at most " +
             std::to_string(LOCK_FENCE_LOCKS_MAX) +
             "), use fewer names, or divide the names between several fences";
    return LOCK_ERROR_LIMIT;
  }

  int store(FenceRecord next) {
    // If memory runs out in between, the table no longer matches the file.
    failed = true;
    if (next.needs_both_copies()) {
      if (!write(next)) return LOCK_ERROR_FILE;
      ++next.generation;  // The next generation is synced in the other copy.
    }
    if (!write(next)) return LOCK_ERROR_FILE;
    table.put(next);
    failed = false;
    return 0;
  }

  bool write(const FenceRecord& next) {
    if (!file) return true;
    const auto written = file->write(next);
    if (!written) advice = written.error().text;
    return written.has_value();
  }

  const liblock::Owner owner;
  std::mutex mutex;
  std::condition_variable left;  // Somebody has.
  std::optional<FenceFile> file;
  liblock::FenceTable table;
  std::map<FenceName, Occupants> occupants;  // It has only locks that are in the table.
  std::unordered_map<std::uint64_t, Occupants*> inside;
  std::uint64_t last_pass = 0;
  bool failed = false;
  std::string advice;
};

extern "C" {

int lock_fence_create(const char* path, unsigned locks_max) {
  const std::uint32_t capacity = capacity_of(locks_max);
  if (path == nullptr || *path == '\0' || capacity == 0) return LOCK_ERROR_INVALID;
  return guarded([&] {
    open_advice.clear();
    const auto created = FenceFile::create(path, capacity);
    return created ? 0 : fail(created.error());
  });
}

int lock_fence_open(const char* path, unsigned locks_max, lock_fence** fence) {
  if (fence == nullptr) return LOCK_ERROR_INVALID;
  *fence = nullptr;
  const std::uint32_t capacity = capacity_of(locks_max);
  if (capacity == 0 || (path != nullptr && *path == '\0')) return LOCK_ERROR_INVALID;
  return guarded([&] {
    open_advice.clear();
    std::optional<FenceFile> file;
    if (path != nullptr) {
      auto opened = FenceFile::open(path, locks_max == 0 ? 0 : capacity);
      if (!opened) return fail(opened.error());
      file = std::move(*opened);
    }
    *fence = std::make_unique<lock_fence>(std::move(file), capacity).release();
    return 0;
  });
}

void lock_fence_close(lock_fence* fence) {
  if (fence == nullptr) return;
  // In a forked child the object may be in any state, another thread having been at work on it:
  // only the copy of the descriptor is closed.
  if (!fence->owner.asks()) {
    fence->file.reset();
  } else {
    delete fence;
  }
}

int lock_fence_enter(lock_fence* fence, const char* lockspace, const void* name, size_t name_len,
                     enum lock_fence_use use, uint64_t token, int timeout_ms,
                     lock_fence_pass* pass) {
  return lock_fence_enter_range(fence, lockspace, name, name_len, 0, base::Range::kEnd, use, token,
                                timeout_ms, pass);
}

int lock_fence_enter_range(lock_fence* fence, const char* lockspace, const void* name,
                           size_t name_len, uint64_t start, uint64_t end, enum lock_fence_use use,
                           uint64_t token, int timeout_ms, lock_fence_pass* pass) {
  if (fence == nullptr || pass == nullptr || token == 0 || start >= end ||
      (use != LOCK_FENCE_READ && use != LOCK_FENCE_WRITE)) {
    return LOCK_ERROR_INVALID;
  }
  if (!fence->owner.asks()) return LOCK_ERROR_FORKED;
  return guarded([&] {
    const auto wanted = name_of(lockspace, name, name_len);
    if (!wanted) return int{LOCK_ERROR_INVALID};
    const FenceUse kind = use == LOCK_FENCE_WRITE ? FenceUse::write : FenceUse::read;
    return fence->enter({*wanted, {start, end}, kind, token}, timeout_ms, pass);
  });
}

int lock_fence_leave(lock_fence* fence, const lock_fence_pass* pass) {
  if (fence == nullptr || pass == nullptr) return LOCK_ERROR_INVALID;
  if (!fence->owner.asks()) return LOCK_ERROR_FORKED;
  return guarded([&] { return fence->leave(pass->id); });
}

int lock_fence_seen(lock_fence* fence, const char* lockspace, const void* name, size_t name_len,
                    lock_fence_tokens* tokens) {
  return lock_fence_seen_range(fence, lockspace, name, name_len, 0, base::Range::kEnd, tokens);
}

int lock_fence_seen_range(lock_fence* fence, const char* lockspace, const void* name,
                          size_t name_len, uint64_t start, uint64_t end,
                          lock_fence_tokens* tokens) {
  if (fence == nullptr || tokens == nullptr) return LOCK_ERROR_INVALID;
  *tokens = {};
  if (!fence->owner.asks()) return LOCK_ERROR_FORKED;
  return guarded([&] {
    const auto wanted = name_of(lockspace, name, name_len);
    if (!wanted || start >= end) return int{LOCK_ERROR_INVALID};
    const std::lock_guard guard(fence->mutex);
    const FenceTokens seen = fence->table.seen(*wanted, {start, end});
    *tokens = {.any = seen.any, .written = seen.written};
    return 0;
  });
}

size_t lock_fence_advice(lock_fence* fence, char* text, size_t size) {
  if (text == nullptr || size == 0) return 0;
  *text = '\0';
  if (fence == nullptr) return liblock::copy_text(open_advice, text, size);
  if (!fence->owner.asks()) return 0;
  try {
    const std::lock_guard guard(fence->mutex);
    return liblock::copy_text(fence->advice, text, size);
  } catch (const std::exception&) {
    return 0;
  }
}

}  // extern "C"
