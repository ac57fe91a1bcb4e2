// lock_load: clients of a lock service for tests/bench/locks_vs_peers.
//
//   lock_load CLIENTS known|hasty|fresh|unawaited|one|threads|shared|idle|once|paced SECONDS
//   PAUSE_US PAUSE_US ADDRESS...
//
// With `threads` each client is a thread with blocking calls, and with `shared` eight threads have
// one connection. The pause, between its least and its most: before a client tries again whom
// nobody tells of his turn, and with `one` before it asks again. What the line of the answer says
// is in cycles.h. With `idle` a client pauses after each cycle, and the output is the time of each
// acquisition in milliseconds. `unawaited` is like `fresh`, but no client waits for a release.
// `once` starts a scheduled job with each new name, and `paced` only locks it. Both then pause.
#include <cstdio>

#include "tests/bench/load/program.h"
#include "tests/bench/lock_load/cycles.h"

namespace tests::lock_load {
namespace {

constexpr std::size_t kClientsMost = 200;

Names names_of(const std::string& word) {
  for (const char* known : {"known", "hasty", "threads", "shared"})
    if (word == known) return Names::known;
  for (const char* fresh : {"fresh", "unawaited", "idle", "once", "paced"})
    if (word == fresh) return Names::fresh;
  if (word == "one") return Names::one;
  throw load::Usage(
      word + ": not known, hasty, fresh, unawaited, one, threads, shared, idle, once or paced");
}

void run(const std::vector<std::string>& words) {
  if (words.size() < 6)
    throw load::Usage(
        "CLIENTS known|hasty|fresh|unawaited|one|threads|shared|idle|once|paced SECONDS "
        "PAUSE_US PAUSE_US ADDRESS...");
  Cycles cycles;
  cycles.clients = load::count_of(words[0], 1, kClientsMost);
  cycles.names = names_of(words[1]);
  // No session may end meanwhile that nobody keeps alive.
  cycles.time = load::time_of(words[2], std::chrono::seconds(1), load::kSessionTime / 3);
  Client client;
  client.addresses = {words.begin() + 5, words.end()};
  client.contended = cycles.names == Names::one;
  client.hasty = words[1] == "hasty" || words[1] == "unawaited";
  cycles.threads = words[1] == "threads" || words[1] == "shared";
  if (words[1] == "shared") client.connections = (cycles.clients + 7) / 8;
  for (const auto& [word, limit] :
       {std::pair(words[3], &client.retry.least), std::pair(words[4], &client.retry.most)})
    *limit = load::time_of(word, std::chrono::microseconds(1), std::chrono::seconds(1));
  if (client.retry.least > client.retry.most)
    throw load::Usage("the least pause is longer than the longest");
  client.runs_jobs = words[1] == "once";
  if (client.contended || client.runs_jobs || words[1] == "idle" || words[1] == "paced")
    cycles.pause = client.retry;
  load::Loop loop;
  const auto make = [&](std::size_t number) {
    client.number = number;
    return open_locks(loop, client);
  };
  Found found = measure(loop, cycles, make);
  if (words[1] == "idle") {
    for (const base::Duration time : found.acquire)
      std::printf("%f\n", std::chrono::duration<double, std::milli>(time).count());
  } else {
    std::puts(line_of(std::move(found)).c_str());
  }
}

}  // namespace
}  // namespace tests::lock_load

int main(int argc, char** argv) {
  return tests::load::run_program("lock_load", argc, argv, tests::lock_load::run);
}
