// A slow disk for LD_PRELOAD: fsync and fdatasync block while the file SLOW_SYNC_WHILE exists,
// but for at most SLOW_SYNC_MS milliseconds.
#define _GNU_SOURCE
#include <limits.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static int sync_when_allowed(long call, int fd) {
  const char* path = secure_getenv("SLOW_SYNC_WHILE");
  const char* limit = secure_getenv("SLOW_SYNC_MS");
  const long long end = limit != NULL ? now_ms() + strtol(limit, NULL, 10) : LLONG_MAX;
  while (path != NULL && access(path, F_OK) == 0 && now_ms() < end) usleep(10000);
  return (int)syscall(call, fd);
}

int fsync(int fd) {
  return sync_when_allowed(SYS_fsync, fd);
}

int fdatasync(int fildes) {
  return sync_when_allowed(SYS_fdatasync, fildes);
}
