// Holds a lock during a computation, without calling the library: long_job [SECONDS]
#include <liblock/lock.hpp>

#include <chrono>
#include <cstdlib>
#include <iostream>

int main(int argc, char** argv) {
  const std::chrono::seconds length(argc > 1 ? std::atoi(argv[1]) : 60);
  ringlock::client client;
  const ringlock::held job = client.acquire("jobs");  // Given back at the end of the scope.
  const std::stop_token lost = job.lost_token();      // Stopped if the lock is lost.
  std::cout << "it is my turn" << std::endl;

  const auto end = std::chrono::steady_clock::now() + length;
  while (!lost.stop_requested() && std::chrono::steady_clock::now() < end) {
  }
  std::cout << (lost.stop_requested() ? "the lock was lost" : "done") << std::endl;
  return lost.stop_requested() ? 1 : 0;
}
