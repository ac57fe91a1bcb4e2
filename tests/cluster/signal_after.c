// For LD_PRELOAD: the process receives the signal SIGNAL_AFTER_LISTEN after its first listen(), or
// SIGNAL_AFTER_SYNC after the first fdatasync() of a background thread. If SIGNAL_IF_EXISTS names a
// file, calls count only once it exists.
#define _GNU_SOURCE
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static void signal_once(const char* variable) {
  static atomic_flag sent = ATOMIC_FLAG_INIT;
  const char* file = secure_getenv("SIGNAL_IF_EXISTS");
  if (file != NULL && access(file, F_OK) != 0) return;
  const char* number = secure_getenv(variable);
  if (number != NULL && !atomic_flag_test_and_set(&sent))
    kill(getpid(), (int)strtol(number, NULL, 10));
}

int listen(int fd, int n) {
  const int result = (int)syscall(SYS_listen, fd, n);
  signal_once("SIGNAL_AFTER_LISTEN");
  return result;
}

int fdatasync(int fildes) {
  const int result = (int)syscall(SYS_fdatasync, fildes);
  if (gettid() != getpid()) signal_once("SIGNAL_AFTER_SYNC");
  return result;
}
