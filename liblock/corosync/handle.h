// A handle of one of corosync's libraries: a connection to lockd whose socket the program polls
// itself. There is no thread. Each library turns the daemon's events into its own callbacks.
#pragma once

#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "liblock/api/descriptor.h"
#include "liblock/compat/corosync/corotypes.h"
#include "liblock/evs/evs_machine.h"

namespace corosync {

namespace protocol = liblock::protocol;

// corosync passes a real address for an empty list too, and its Rust bindings rely on that.
template <typename Item>
const Item* address_of(const std::vector<Item>& list) {
  static const Item kNothing{};
  return list.empty() ? &kNothing : list.data();
}

class Handle {
 public:
  explicit Handle(protocol::HelloKind kind);
  virtual ~Handle() = default;
  Handle(const Handle&) = delete;
  Handle& operator=(const Handle&) = delete;

  // Connects. With groups it waits up to kPatience for the first ring, or returns TRY_AGAIN.
  cs_error_t open();

  // Closes the connection. Waiting calls return BAD_HANDLE.
  void finalize();

  // Runs callbacks with no mutex held. ONE returns without an event if the socket was readable for
  // another reason.
  cs_error_t dispatch(cs_dispatch_flags_t how);

  // From now on the program may poll the socket, so questions use a second connection.
  int expose_socket() {
    is_exposed_ = true;
    return socket_.get();
  }

  // Whether the daemon is still connected. This reads nothing.
  bool is_connected() const;

  // Subscribes to the end of each ring's views, and to its quorum.
  cs_error_t follow();

  std::uint32_t node() const { return base::value(machine_.self().node); }

  // The handle's public number, and the program's context pointer.
  std::uint64_t number = 0;
  std::atomic<void*> context = nullptr;

 protected:
  using Lock = std::unique_lock<std::mutex>;

  // Receives the daemon's events with the mutex held. Overrides queue callbacks with tell().
  virtual void hear(liblock::EvsEvent&&) {}

  // Whether the last event is certain to be followed by another soon.
  virtual bool expects_event() const { return false; }

  // Whether finalize() waits for the daemon's confirmation.
  virtual bool takes_leave() const { return false; }

  // Queues a callback for dispatch(). `bytes` is the memory that it occupies until then.
  void tell(std::function<void()> callback, std::size_t bytes = 0);

  // Holds back newly queued callbacks until release().
  void hold() { holds_ = true; }
  void release();

  // Makes the held callbacks wait until the program's poll loop has served its other handles. This
  // affects only CS_DISPATCH_ALL.
  void yield_to_other_handles();

  // The next CS_DISPATCH_ALL does not yield. This needs no mutex.
  void expedite_next_dispatch() { is_expedited_ = true; }

  // Sends all of the machine's output.
  void send(Lock& lock);

  // Reads available input, unless another thread is polling. Returns true if there was any.
  bool read();

  // Check this before a read() that is optional.
  bool has_room() const { return event_bytes_ < kEventBytesMax; }

  // Waits until `done` is true. There is no time-out, because a live daemon always replies.
  template <typename Done>
  cs_error_t wait(Lock& lock, Done done) {
    send(lock);
    for (;;) {
      read();
      if (done()) return leave(lock, CS_OK);
      if (finalized_) return CS_ERR_BAD_HANDLE;
      if (machine_.end()) return error_of_end();
      wait_for_bytes(lock);
    }
  }
  cs_error_t wait_for(Lock& lock, const base::Result<std::uint32_t, liblock::EvsError>& query) {
    if (!query) return error_of(query.error());
    return wait(lock, [&] { return machine_.answered(*query); });
  }

  template <typename Answer, typename Question>
  base::Result<Answer, cs_error_t> ask(Question question) {
    if (!is_connected()) return base::error(CS_ERR_LIBRARY);
    return connection_for_questions().ask_here<Answer>(std::move(question));
  }

  template <typename Answer, typename Question>
  base::Result<Answer, cs_error_t> ask_here(Question question) {
    Lock lock(mutex_);
    const auto query = machine_.question(std::move(question));
    if (const cs_error_t error = wait_for(lock, query); error != CS_OK) return base::error(error);
    std::optional<protocol::Response> response = machine_.take_answer(*query);
    Answer* answer = response ? std::get_if<Answer>(&*response) : nullptr;
    if (answer == nullptr) return base::error(CS_ERR_LIBRARY);
    return std::move(*answer);
  }

  // Sleeps before a retry. The mutex must not be held.
  static void pause() { std::this_thread::sleep_for(std::chrono::milliseconds(20)); }

  // Finishes each call that may have read events. While events are queued here, it keeps the socket
  // readable by leaving the reply to a no-op query unread.
  cs_error_t leave(Lock& lock, cs_error_t result);

  cs_error_t error_of(liblock::EvsError error) const;
  cs_error_t error_of_end() const;

  // The last regular configuration.
  const protocol::EvsConfiguration& ring() const { return ring_; }

  // Removes the witnesses, on which no program runs. It takes the mutex.
  std::vector<std::uint32_t> without_witnesses(std::vector<std::uint32_t> nodes);

  // The version of the daemon does not change after open(), so this needs no mutex.

  bool is_finalized() const { return finalized_; }

  // Whether a write has failed, because the daemon is gone.
  bool is_broken() const { return is_broken_; }

  std::mutex mutex_;  // Guards all below.
  liblock::EvsMachine machine_;

 private:
  static constexpr base::Duration kPatience = std::chrono::seconds(5);

  // The limit on queued events, for a program that sends but never dispatches.
  static constexpr std::size_t kEventBytesMax = std::size_t{192} * 1024 * 1024;

  struct Event {
    std::function<void()> callback;
    std::size_t bytes = 0;
    std::uint64_t due_turn = 0;
  };

  cs_error_t connect();
  Handle& connection_for_questions();
  cs_error_t dispatch_all(Lock& lock);
  void take_events();
  void run_next(Lock& lock);
  void wait_for_bytes(Lock& lock, int timeout_ms = -1);

  const bool has_groups_;
  liblock::Descriptor socket_;
  const uid_t user_ = ::geteuid();
  std::atomic<bool> is_exposed_ = false;
  std::atomic<bool> is_expedited_ = false;
  std::string path_;  // Of the daemon's socket.
  std::unique_ptr<Handle> questions_;
  std::thread::id last_reader_;  // The last thread that has read or dispatched.
  std::set<base::NodeId> witnesses_;
  std::vector<base::Processor> departed_;  // In the last change of the ring.
  bool is_broken_ = false;
  bool finalized_ = false;
  bool polling_ = false;  // A thread waits for bytes, and reads them.
  std::condition_variable polled_;
  base::Buffer received_;
  base::Buffer unwritten_;
  std::size_t written_ = 0;  // Of these.
  protocol::EvsConfiguration ring_;
  std::deque<Event> events_;
  std::deque<Event> held_;
  bool holds_ = false;
  std::size_t event_bytes_ = 0;  // Of both.
  std::uint32_t reminder_ = 0;   // The question whose answer is left in the socket.
  std::uint64_t turn_ = 0;       // This counts the calls of dispatch_all().
};

// The handles of one kind, by number. Numbers are never reused, so a finalized one stays invalid.
template <typename Kind>
class Handles {
 public:
  std::uint64_t add(std::shared_ptr<Kind> one) {
    const std::lock_guard guard(mutex_);
    all_.emplace(++last_, std::move(one));
    return last_;
  }
  std::shared_ptr<Kind> find(std::uint64_t number) {
    const std::lock_guard guard(mutex_);
    const auto found = all_.find(number);
    return found == all_.end() ? nullptr : found->second;
  }
  std::shared_ptr<Kind> remove(std::uint64_t number) {
    const std::lock_guard guard(mutex_);
    auto found = all_.extract(number);
    return found.empty() ? nullptr : std::move(found.mapped());
  }

  // Never destroyed: threads may still run when the process ends.
  static Handles& all() {
    static Handles& handles = *new Handles;
    return handles;
  }

 private:
  std::mutex mutex_;
  std::uint64_t last_ = 0;
  std::map<std::uint64_t, std::shared_ptr<Kind>> all_;
};

// Keeps exceptions out of the C functions, but lets thread cancellation pass.
template <typename Call>
cs_error_t guarded(Call call) {
  try {
    return call();
  } catch (const std::exception&) {
    return CS_ERR_NO_MEMORY;
  }
}

template <typename Kind, typename Call>
cs_error_t with(std::uint64_t number, Call call) {
  return guarded([&]() -> cs_error_t {
    const std::shared_ptr<Kind> handle = Handles<Kind>::all().find(number);
    return handle ? call(*handle) : CS_ERR_BAD_HANDLE;
  });
}

// The functions that the libraries share.

template <typename Kind, typename... Arguments>
cs_error_t initialize(std::uint64_t* number, void* context, Arguments&&... arguments) {
  if (number == nullptr) return CS_ERR_INVALID_PARAM;
  return guarded([&] {
    const auto handle = std::make_shared<Kind>(std::forward<Arguments>(arguments)...);
    handle->context = context;
    if (const cs_error_t error = handle->open(); error != CS_OK) return error;
    handle->number = Handles<Kind>::all().add(handle);
    *number = handle->number;
    return CS_OK;
  });
}

template <typename Kind>
cs_error_t finalize(std::uint64_t number) {
  return guarded([&] {
    const std::shared_ptr<Kind> handle = Handles<Kind>::all().remove(number);
    if (!handle) return CS_ERR_BAD_HANDLE;
    handle->finalize();
    return CS_OK;
  });
}

template <typename Kind>
cs_error_t get_fd(std::uint64_t number, int* fd) {
  return with<Kind>(number, [&](Kind& handle) {
    if (fd == nullptr) return CS_ERR_INVALID_PARAM;
    *fd = handle.expose_socket();
    return CS_OK;
  });
}

template <typename Kind>
cs_error_t get_node(std::uint64_t number, unsigned int* node) {
  return with<Kind>(number, [&](Kind& handle) {
    if (node == nullptr) return CS_ERR_INVALID_PARAM;
    if (!handle.is_connected()) return CS_ERR_LIBRARY;
    *node = handle.node();
    return CS_OK;
  });
}

// `context` is a void** or a const void**.
template <typename Kind, typename Pointer>
cs_error_t get_context(std::uint64_t number, Pointer* context) {
  return with<Kind>(number, [&](Kind& handle) {
    if (context == nullptr) return CS_ERR_INVALID_PARAM;
    *context = handle.context;
    return CS_OK;
  });
}

template <typename Kind>
cs_error_t set_context(std::uint64_t number, const void* context) {
  return with<Kind>(number, [&](Kind& handle) {
    handle.context = const_cast<void*>(context);
    return CS_OK;
  });
}

template <typename Kind>
cs_error_t dispatch(std::uint64_t number, cs_dispatch_flags_t how) {
  return with<Kind>(number, [&](Kind& handle) { return handle.dispatch(how); });
}

// Subscribes to the ring before it returns the handle to the program.
template <typename Kind, typename Callbacks>
cs_error_t initialize_following(std::uint64_t* handle, void* context, const Callbacks& callbacks) {
  const cs_error_t opened = initialize<Kind>(handle, context, callbacks);
  if (opened != CS_OK) return opened;
  const cs_error_t followed = with<Kind>(*handle, [](Kind& one) { return one.follow(); });
  if (followed != CS_OK) finalize<Kind>(*handle);
  return followed;
}

template <typename Kind>
cs_error_t not_supported(std::uint64_t number) {
  return with<Kind>(number, [](Kind&) { return CS_ERR_NOT_SUPPORTED; });
}

}  // namespace corosync
