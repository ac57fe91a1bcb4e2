/* Drives the C library for the counter test. tests/http/client_drivers.py describes the commands.
 */
#include <liblock/lock.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void increment(const char* path) {
  char text[32];
  FILE* file = fopen(path, "r+");
  if (file == NULL || fgets(text, sizeof text, file) == NULL) abort();
  const long next = strtol(text, NULL, 10) + 1;
  rewind(file);
  fprintf(file, "%ld", next);
  fclose(file);
  printf("%ld\n", next);
}

int main(void) {
  lock_client* client = NULL;
  lock_grant grant = {0};
  char line[512];
  if (lock_connect(NULL, &client) != 0) return 1;
  while (fgets(line, sizeof line, stdin) != NULL) {
    const char* command = strtok(line, " \n");
    const char* first = strtok(NULL, " \n");
    const char* name = strtok(NULL, " \n");
    if (strcmp(command, "take") == 0 &&
        lock_acquire(client, NULL, name, strlen(name), LOCK_MODE_EX, -1, &grant) == 0) {
      printf("%llu\n", (unsigned long long)grant.token);
    } else if (strcmp(command, "valid") == 0) {
      printf("%llu\n", (unsigned long long)lock_valid_for_ns(client, &grant) / 1000000);
    } else if (strcmp(command, "release") == 0 && lock_release(client, &grant) == 0) {
      puts("ok");
    } else if (strcmp(command, "increment") == 0 && lock_valid_for_ns(client, &grant) > 0) {
      increment(first);
    } else {
      puts("error lost");
    }
    fflush(stdout);
  }
  return 0;
}
