// A slow disk for LD_PRELOAD: fsync and fdatasync block while the file SLOW_SYNC_WHILE exists.
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int sync_when_allowed(long call, int fd) {
  const char* path = secure_getenv("SLOW_SYNC_WHILE");
  while (path != NULL && access(path, F_OK) == 0) usleep(10000);
  return (int)syscall(call, fd);
}

int fsync(int fd) {
  return sync_when_allowed(SYS_fsync, fd);
}

int fdatasync(int fildes) {
  return sync_when_allowed(SYS_fdatasync, fildes);
}
