// For LD_PRELOAD: the process receives the signal SIGNAL_AFTER_LISTEN after its first listen(), or
// SIGNAL_AFTER_SYNC after the first fdatasync() of a background thread. With SYNCED_TEXT, that call
// counts only if the file contains this text.
#define _GNU_SOURCE
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

static void signal_once(const char* variable) {
  static atomic_flag sent = ATOMIC_FLAG_INIT;
  const char* number = secure_getenv(variable);
  if (number != NULL && !atomic_flag_test_and_set(&sent))
    kill(getpid(), (int)strtol(number, NULL, 10));
}

static bool has_wanted_text(int fd) {
  const char* text = secure_getenv("SYNCED_TEXT");
  if (text == NULL) return true;
  struct stat file;
  if (fstat(fd, &file) != 0) return false;
  const size_t size = (size_t)file.st_size;
  void* content = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
  if (content == MAP_FAILED) return false;
  const bool found = memmem(content, size, text, strlen(text)) != NULL;
  munmap(content, size);
  return found;
}

int listen(int fd, int n) {
  const int result = (int)syscall(SYS_listen, fd, n);
  signal_once("SIGNAL_AFTER_LISTEN");
  return result;
}

int fdatasync(int fildes) {
  const int result = (int)syscall(SYS_fdatasync, fildes);
  if (gettid() != getpid() && has_wanted_text(fildes)) signal_once("SIGNAL_AFTER_SYNC");
  return result;
}
