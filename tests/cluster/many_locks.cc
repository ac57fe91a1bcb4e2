// Holds many locks in one session, through liblock or libdlm. It reads one command per line, and
// answers with one line. many_locks_test.py starts it.
#include <libdlm.h>
#include <liblock/request.h>
#include <poll.h>

#include <cerrno>
#include <cstddef>
#include <deque>
#include <iostream>
#include <stdexcept>
#include <string>

namespace {

constexpr std::size_t kOutstandingMax = 1000;
constexpr const char* kLockspace = "default";

std::string name_of(std::size_t number) {
  return "inode/" + std::to_string(number);
}

void await_input(int fd) {
  pollfd input{fd, POLLIN, 0};
  poll(&input, 1, 100);
}

struct Counts {
  std::size_t outstanding = 0;
  std::size_t granted = 0;
  std::size_t lost = 0;
  std::size_t notified = 0;
} counts;

class Native {
 public:
  explicit Native(int lease_ms) {
    lock_options options{};
    options.size = sizeof options;
    options.lease_ms = lease_ms;
    if (lock_connect(&options, &client_) != 0) throw std::runtime_error("cannot connect");
    lock_on_lost(
        client_,
        [](lock_client*, const lock_grant* grant, void*) { counts.lost += grant != nullptr; },
        nullptr);
  }

  bool lock(std::size_t number) {
    const std::string name = name_of(number);
    lock_request request{};
    // This is the struct of version 0.9.0, so the library must ignore the rubbish at its end.
    request.size = offsetof(lock_request, range);
    const lock_range reversed{2, 1};
    request.unused = ~0U;
    request.range = &reversed;
    request.name = name.data();
    request.name_len = name.size();
    request.mode = LOCK_MODE_EX;
    request.notify = [](lock_client*, const lock_grant*, lock_mode, void*) { ++counts.notified; };
    const auto done = [](lock_client*, const lock_outcome* outcome, void*) {
      --counts.outstanding;
      counts.granted += outcome->error == 0;
    };
    return lock_acquire_with_async(client_, &request, done, nullptr, nullptr) == 0;
  }

  void dispatch() {
    await_input(lock_fd(client_));
    lock_dispatch(client_);
  }

  std::string advice() {
    char text[512];
    lock_advice(client_, text, sizeof text);
    return text;
  }

  int close() {
    lock_close(client_);
    return 0;
  }

 private:
  lock_client* client_ = nullptr;
};

// With LIBDLM_ON_LOST=ignore, a loss calls the blocking callback and leaves a null lock.
class Dlm {
 public:
  bool lock(std::size_t number) {
    const std::string name = name_of(number);
    dlm_lksb& block = blocks_.emplace_back();
    const auto done = [](void* status) {
      --counts.outstanding;
      counts.granted += static_cast<dlm_lksb*>(status)->sb_status == 0;
    };
    return dlm_ls_lock(
               handle_, LKM_EXMODE, &block, 0, name.data(), static_cast<unsigned>(name.size()), 0,
               done, &block, [](void*) { ++counts.lost; }, nullptr) == 0;
  }

  void dispatch() {
    await_input(dlm_ls_get_fd(handle_));
    dlm_dispatch(dlm_ls_get_fd(handle_));
  }

  int close() { return dlm_release_lockspace(kLockspace, handle_, 0) == 0 ? 0 : errno; }

 private:
  dlm_lshandle_t handle_ = dlm_create_lockspace(kLockspace, 0600);
  std::deque<dlm_lksb> blocks_;
};

template <typename Library>
void serve(Library library) {
  std::size_t next = 0;
  for (std::string verb; std::cin >> verb; std::cout << '\n' << std::flush) {
    if (verb == "take" || verb == "queue") {
      std::size_t count = 0;
      for (std::cin >> count; count > 0 && library.lock(next++); --count) {
        ++counts.outstanding;
        while (verb == "take" && counts.outstanding > kOutstandingMax) library.dispatch();
      }
      while (verb == "take" && counts.outstanding > 0) library.dispatch();
      std::cout << counts.granted;
    } else if (verb == "lost" || verb == "notified") {
      library.dispatch();
      std::cout << (verb == "lost" ? counts.lost : counts.notified);
    } else if (verb == "close") {
      std::cout << library.close();
    } else if constexpr (requires { library.advice(); }) {
      std::cout << library.advice();
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc > 1 && std::string(argv[1]) == "libdlm") {
    serve(Dlm());
  } else {
    serve(Native(argc > 2 ? std::stoi(argv[2]) : 0));
  }
}
