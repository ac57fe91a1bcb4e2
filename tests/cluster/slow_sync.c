// A slow disk for LD_PRELOAD: fsync and fdatasync block while the file SLOW_SYNC_WHILE exists,
// but for at most SLOW_SYNC_MS milliseconds.
#define _GNU_SOURCE
#include <limits.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int sync_when_allowed(long call, int fd) {
  const char* path = secure_getenv("SLOW_SYNC_WHILE");
  const char* limit = secure_getenv("SLOW_SYNC_MS");
  long left_ms = limit != NULL ? strtol(limit, NULL, 10) : LONG_MAX;
  for (; left_ms > 0 && path != NULL && access(path, F_OK) == 0; left_ms -= 10) usleep(10000);
  return (int)syscall(call, fd);
}

int fsync(int fd) {
  return sync_when_allowed(SYS_fsync, fd);
}

int fdatasync(int fildes) {
  return sync_when_allowed(SYS_fdatasync, fildes);
}
