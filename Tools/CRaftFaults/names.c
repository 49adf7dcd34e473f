#ifdef __linux__
#define _GNU_SOURCE
#include "raft_faults.h"

#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <time.h>

// The names server-N.localhost resolve to 127.0.0.1 without a name server: at once, slowly or never.

typedef int lookup_function(
  const char *, const char *, const struct addrinfo *, struct addrinfo **);

// The N in such a name; 0 for any other.
static int number_in(const char *name) {
  int number = 0, length = 0;
  if (name != NULL) sscanf(name, "server-%5d.localhost%n", &number, &length);
  return length > 0 && name[length] == 0 ? number : 0;
}

static void pause_for(int64_t milliseconds) {
  const struct timespec time = {milliseconds / 1000, milliseconds % 1000 * 1000000};
  if (milliseconds > 0) nanosleep(&time, NULL);
}

int getaddrinfo(
  const char *restrict name, const char *restrict service, const struct addrinfo *restrict hints,
  struct addrinfo **restrict result) {
  lookup_function *original = (lookup_function *)dlsym(RTLD_NEXT, "getaddrinfo");
  int number = number_in(name);
  if (number <= 0) return original(name, service, hints, result);
  if (raft_faults_word(RAFT_FAULTS_HANGING_NAME) == number) {
    raft_faults_add(RAFT_FAULTS_SEEN_HANGING, 1);
    while (raft_faults_word(RAFT_FAULTS_HANGING_NAME) == number) pause_for(20);
    return EAI_AGAIN;
  }
  pause_for(raft_faults_word(RAFT_FAULTS_LOOKUP_DELAY));
  return original("127.0.0.1", service, hints, result);
}
#endif
