// A wrong clock for LD_PRELOAD: the wall clock is an hour late. A time namespace cannot shift it.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock_id, struct timespec* tp) {
  const int result = (int)syscall(SYS_clock_gettime, clock_id, tp);
  if (result == 0 && clock_id == CLOCK_REALTIME) tp->tv_sec -= 3600;
  return result;
}
