// For LD_PRELOAD: kills the process after INTERRUPT_AFTER steps. A step is a change of a file, a
// signal, the exit of a child, or a pause between two requests. Children are not affected.
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static pid_t victim;
static long steps_left;

__attribute__((constructor)) static void choose_victim(void) {
  const char* steps = secure_getenv("INTERRUPT_AFTER");
  if (steps == NULL) return;
  victim = getpid();
  steps_left = strtol(steps, NULL, 10);
  unsetenv("INTERRUPT_AFTER");
}

static int step(long result) {
  if (result >= 0 && getpid() == victim && --steps_left == 0) raise(SIGKILL);
  return (int)result;
}

// lockctl calls this on each new file, which is still empty.
int fchmod(int fd, mode_t mode) {
  return step(syscall(SYS_fchmod, fd, mode));
}

int rename(const char* old, const char* new) {
  return step(renameat(AT_FDCWD, old, AT_FDCWD, new));
}

int unlink(const char* name) {
  return step(unlinkat(AT_FDCWD, name, 0));
}

int kill(pid_t pid, int sig) {
  return step(syscall(SYS_kill, pid, sig));
}

pid_t waitpid(pid_t pid, int* stat_loc, int options) {
  return step(wait4(pid, stat_loc, options, NULL));
}

int nanosleep(const struct timespec* requested_time, struct timespec* remaining) {
  const long result = syscall(SYS_nanosleep, requested_time, remaining);
  return secure_getenv("INTERRUPT_IGNORES_PAUSES") != NULL ? (int)result : step(result);
}
