/* A program that stands still inside lock_acquire() until its deadline is over, as if it had been
 * stopped. promise_test.py runs it.
 *
 *   stalled_acquire SOCKET NAME N
 *
 * It uses the lock until the daemon has lent it, and then stalls when the library reads a clock for
 * the Nth time. Afterwards it takes and releases the lock once more, prints "released" or the
 * error, and keeps its session until its standard input ends. */
#include <liblock/lock.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum {
  kUsesBefore = 50,
  kAcquireMs = 60000,
  kNsPerMs = 1000000,
  kPastDeadlineMs = 100,
  kDispatchMs = 20,
  kDecimal = 10
};

/* The replaced clock_gettime() has no other way to get these. */
static __thread long readings_left; /* NOLINT(*-avoid-non-const-global-variables) */
static __thread int stall_ms;       /* NOLINT(*-avoid-non-const-global-variables) */

/* Takes the place of the C library's function, also for liblock. */
/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
__attribute__((visibility("default"))) int clock_gettime(clockid_t clock, struct timespec* time) {
  if (readings_left > 0 && --readings_left == 0) poll(NULL, 0, stall_ms);
  return (int)syscall(SYS_clock_gettime, clock, time);
}

static int use(lock_client* client, const char* name) {
  lock_grant grant;
  const int error =
      lock_acquire(client, NULL, name, strlen(name), LOCK_MODE_EX, kAcquireMs, &grant);
  if (error != 0) return error;
  stall_ms = (int)(lock_valid_for_ns(client, &grant) / kNsPerMs) + kPastDeadlineMs;
  return lock_release(client, &grant);
}

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  const lock_options options = {.size = sizeof options, .socket_path = argv[1]};
  lock_client* client = NULL;
  int error = lock_connect(&options, &client);
  for (int i = 0; error == 0 && i < kUsesBefore; ++i) error = use(client, argv[2]);
  if (error == 0) {
    readings_left = strtol(argv[3], NULL, kDecimal);
    while (readings_left > 0) use(client, argv[2]);
    do {
      error = use(client, argv[2]);
    } while (error == LOCK_ERROR_LOST);
  }
  if (puts(error == 0 ? "released" : lock_strerror(error)) < 0 || fflush(stdout) != 0) return 1;
  struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
  while (client != NULL && poll(&input, 1, kDispatchMs) == 0) lock_dispatch(client);
  lock_close(client);
  return 0;
}
