#include "liblock/ticket/registry.h"

#include <pthread.h>

#include <new>
#include <utility>
#include <vector>

#include "liblock/api/quiet_thread.h"

namespace liblock::ticket {
namespace {

std::mutex mutex;
Registry* current = nullptr;

// The parent's objects are left alone, because its other threads may have been waiting on them.
void start_child() {
  if (current != nullptr) std::exchange(current, nullptr)->close_handles_of_parent();
  mutex.unlock();
}

void add_fork_handlers() {
  if (pthread_atfork([] { mutex.lock(); }, [] { mutex.unlock(); }, start_child) != 0)
    throw std::bad_alloc();
}

}  // namespace

Lock lock_registry() {
  static std::once_flag handlers;
  std::call_once(handlers, add_fork_handlers);
  return Lock(mutex);
}

Registry& registry() {
  if (current == nullptr) current = new Registry;
  return *current;
}

void run_in_background(std::function<void(Lock&)> job) {
  quiet_thread([job = std::move(job)]() mutable {
    pthread_setname_np(pthread_self(), "liblock");
    Lock lock = lock_registry();
    std::exchange(job, nullptr)(lock);
  }).detach();
}

int Registry::add(const std::shared_ptr<Operation>& operation) {
  if (operations_.size() >= kTicketsMax) return LOCK_ERROR_LIMIT;
  const bool added = operation->id() != 0 && operations_.emplace(operation->id(), operation).second;
  return added ? 0 : LOCK_ERROR_INVALID;
}

void Registry::remove(lock_ticket id) {
  const auto entry = operations_.extract(id);
  if (entry.empty()) return;
  entry.mapped()->end();
  entry.mapped()->finish(LOCK_ERROR_NOT_HELD);
}

void Registry::remove_all_of(lock_ticket client) {
  std::vector<lock_ticket> ids;
  for (const auto& [id, operation] : operations_) {
    if (operation->client() == client) ids.push_back(id);
  }
  for (const lock_ticket id : ids) remove(id);
}

void Registry::close_after_fork(const void* handle, std::function<void()> close) {
  closers_[handle] = std::move(close);
}

void Registry::close_handles_of_parent() const {
  for (const auto& [handle, close] : closers_) close();
}

}  // namespace liblock::ticket
