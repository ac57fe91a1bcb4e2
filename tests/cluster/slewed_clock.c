/* With this library preloaded, a process sees the clocks of a machine whose time daemon takes away
 * $SLEW_PERCENT. As in the kernel, that affects all timers, and every clock except the raw one.
 * While the file $SLEW_SUSPEND_FLAG exists, another 100 s seem to have passed, and the machine then
 * seems to have been suspended for 15 s. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved. */

static const long long kSecond = 1000000000;
static const long long kAwakeSeconds = 100;
static const long long kSuspendedSeconds = 15;

static long long nanoseconds(const struct timespec* time) {
  return time->tv_sec * kSecond + time->tv_nsec;
}

static struct timespec timespec_of(long long time) {
  return (struct timespec){time / kSecond, time % kSecond};
}

/* This is the rate of the slewed clocks, in percent. */
static long long rate(void) {
  const char* slew = getenv("SLEW_PERCENT");
  return 100 - (slew != NULL ? strtol(slew, NULL, 10) : 0);
}

static long long read_clock(clockid_t clock) {
  struct timespec time;
  syscall(SYS_clock_gettime, clock, &time);
  const char* flag = getenv("SLEW_SUSPEND_FLAG");
  const int has_slept = flag != NULL && access(flag, F_OK) == 0;
  const long long real = nanoseconds(&time) + (has_slept ? kAwakeSeconds * kSecond : 0);
  if (clock != CLOCK_MONOTONIC && clock != CLOCK_BOOTTIME)
    return clock == CLOCK_MONOTONIC_RAW ? real : nanoseconds(&time);
  const int counts_suspend = has_slept && clock == CLOCK_BOOTTIME;
  return real / 100 * rate() + (counts_suspend ? kSuspendedSeconds * kSecond : 0);
}

static long long real_length(long long length) {
  return length > 0 ? length / rate() * 100 + 1 : 1;
}

int clock_gettime(clockid_t clock, struct timespec* time) {
  *time = timespec_of(read_clock(clock));
  return 0;
}

int ppoll(struct pollfd* sources, nfds_t count, const struct timespec* time, const sigset_t* mask) {
  struct timespec wait = timespec_of(time != NULL ? real_length(nanoseconds(time)) : 0);
  return (int)syscall(SYS_ppoll, sources, count, time != NULL ? &wait : NULL, mask, _NSIG / 8);
}

int poll(struct pollfd* sources, nfds_t count, int milliseconds) {
  const struct timespec time = timespec_of(milliseconds * (kSecond / 1000));
  return ppoll(sources, count, milliseconds < 0 ? NULL : &time, NULL);
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock,
                           const struct timespec* until) {
  int (*wait)(pthread_cond_t*, pthread_mutex_t*, clockid_t, const struct timespec*) = NULL;
  *(void**)&wait = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
  struct timespec end;
  syscall(SYS_clock_gettime, clock, &end);
  end = timespec_of(nanoseconds(&end) + real_length(nanoseconds(until) - read_clock(clock)));
  return wait(condition, mutex, clock, &end);
}

/* All timers of Ringlock use the boot clock. */
int timerfd_settime(int timer, int flags, const struct itimerspec* to, struct itimerspec* old) {
  struct itimerspec setting = *to;
  const long long origin = (flags & TFD_TIMER_ABSTIME) != 0 ? read_clock(CLOCK_BOOTTIME) : 0;
  if (nanoseconds(&to->it_value) != 0)
    setting.it_value = timespec_of(real_length(nanoseconds(&to->it_value) - origin));
  return (int)syscall(SYS_timerfd_settime, timer, 0, &setting, old);
}

/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
