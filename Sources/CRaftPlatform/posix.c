// The same on all systems, but Swift sees other types on each.
#define _GNU_SOURCE
#include "CRaftPlatform.h"

#include <signal.h>
#include <sys/resource.h>

static _Thread_local void *thread_mark;

void *raft_thread_mark(void) { return thread_mark; }

void raft_set_thread_mark(void *mark) { thread_mark = mark; }

int raft_start_thread(struct raft_thread *thread, void *(*body)(void *), void *context) {
  pthread_t handle;
  int failure = pthread_create(&handle, NULL, body, context);
  if (failure == 0) thread->handle = (uintptr_t)handle;
  return failure;
}

int raft_join_thread(struct raft_thread thread) {
  return pthread_join((pthread_t)thread.handle, NULL);
}

void raft_detach_thread(struct raft_thread thread) { pthread_detach((pthread_t)thread.handle); }

void raft_run_with_stack(long size, void *(*body)(void *), void *context) {
  pthread_attr_t attributes;
  pthread_t handle;
  if (pthread_attr_init(&attributes) != 0) return;
  if (pthread_attr_setstacksize(&attributes, (size_t)size) == 0 &&
      pthread_create(&handle, &attributes, body, context) == 0) {
    pthread_join(handle, NULL);
  }
  pthread_attr_destroy(&attributes);
}

bool raft_stack_is_low(void) {
  static _Thread_local uintptr_t limit;
  uintptr_t here = (uintptr_t)__builtin_frame_address(0);
  if (limit == 0) {
    uintptr_t lowest;
    size_t size;
    bool isKnown = raft_stack_bounds(&lowest, &size);
    limit = isKnown ? lowest + (size < (4 << 20) ? size / 4 : 1 << 20) : here - (64 << 10);
  }
  return here < limit;
}

uint64_t raft_descriptor_limit(void) {
  struct rlimit limit;
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : UINT64_MAX;
}

void raft_raise_descriptor_limit(void) {
  struct rlimit limit;
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  const rlim_t current = limit.rlim_cur;
  // macOS reports a hard limit that it does not grant.
  for (limit.rlim_cur = limit.rlim_max; limit.rlim_cur > current; limit.rlim_cur /= 2) {
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0) return;
  }
}

bool raft_ignores_signal(int signal) {
  struct sigaction action;
  return sigaction(signal, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}
