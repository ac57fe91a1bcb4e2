/* With this library preloaded, no thread can be started while the file $NO_THREADS_FLAG exists. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

typedef int create_function(pthread_t*, const pthread_attr_t*, void* (*)(void*), void*);

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's are reserved. */
int pthread_create(pthread_t* thread, const pthread_attr_t* attributes, void* (*run)(void*),
                   void* argument) {
  const char* flag = getenv("NO_THREADS_FLAG");
  if (flag != NULL && access(flag, F_OK) == 0) return EAGAIN;
  create_function* create = NULL;
  *(void**)&create = dlsym(RTLD_NEXT, "pthread_create");
  return create(thread, attributes, run, argument);
}
