/* Holds a lock during a computation, without calling the library: long_job [SECONDS] */
#include <liblock/lock.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int main(int argc, char** argv) {
  lock_client* client;
  lock_grant grant;
  int error = lock_connect(NULL, &client);
  if (!error) error = lock_acquire(client, NULL, "jobs", 4, LOCK_MODE_EX, -1, &grant);
  if (!error) {
    const time_t end = time(NULL) + (argc > 1 ? atoi(argv[1]) : 60);
    puts("it is my turn");
    fflush(stdout);
    while (time(NULL) < end) {
    }
    error = lock_release(client, &grant); /* LOCK_ERROR_LOST if it was lost meanwhile. */
  }
  puts(error ? lock_strerror(error) : "done");
  lock_close(client);
  return error != 0;
}
