// watchful_holder NAME LEASE_MS token|descriptor: holds a lock, and prints "lost" when it learns of
// the loss in the given way. With "descriptor", the library never runs again after the grant.
//
// The input line "valid" prints the milliseconds that are left. After "starve", every allocation
// fails until "feed".
#include <poll.h>
#include <liblock/lock.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <new>
#include <stop_token>
#include <string>
#include <string_view>

namespace {

std::atomic<bool> starves = false;

void say(const char* line) {
  std::puts(line);
  std::fflush(stdout);
}

void serve_input(const ringlock::held& lock) {
  for (std::array<char, 16> line{}; std::fgets(line.data(), line.size(), stdin) != nullptr;) {
    const std::string_view command = line.data();
    if (command == "valid\n") {
      std::printf("%lld\n",
                  static_cast<long long>(lock.valid_for() / std::chrono::milliseconds(1)));
      std::fflush(stdout);
    } else {
      starves = command == "starve\n";
      say("ok");
    }
  }
}

}  // namespace

[[gnu::noinline]] void* operator new(std::size_t size) {
  void* memory = starves ? nullptr : std::malloc(size + 1);
  if (memory == nullptr) throw std::bad_alloc();
  return memory;
}

[[gnu::noinline]] void operator delete(void* memory) noexcept {
  std::free(memory);
}

[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept {
  std::free(memory);
}

int main(int argc, char** argv) try {
  if (argc != 4) return EXIT_FAILURE;
  ringlock::options options;
  options.lease = std::chrono::milliseconds(std::stoi(argv[2]));
  options.own_thread = std::string_view(argv[3]) == "token";
  ringlock::client client(options);
  const ringlock::held lock = client.acquire(argv[1]);
  const std::stop_callback on_loss(options.own_thread ? lock.lost_token() : std::stop_token(),
                                   [] { say("lost"); });
  pollfd loss{lock_lost_fd(client.native_handle()), POLLIN, 0};
  say("held");
  if (!options.own_thread && ::poll(&loss, 1, -1) == 1) say("lost");
  serve_input(lock);
} catch (const std::exception& error) {
  say(error.what());
  return EXIT_FAILURE;
}
