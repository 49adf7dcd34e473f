#define _GNU_SOURCE
#include "CRaftMemory.h"

#include <pthread.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

void raft_share_memory(void) {
#ifdef M_ARENA_MAX
  mallopt(M_ARENA_MAX, 1);
  // By default, blocks of up to 32 MiB come to lie in the heap, where freed ones leave holes.
  mallopt(M_MMAP_THRESHOLD, 4 << 20);
  mallopt(M_TRIM_THRESHOLD, 16 << 20);
  // Stacks count in full against a limit of the data segment; the default is 8 MiB for each thread.
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, 1 << 20);
  pthread_setattr_default_np(&attributes);
  pthread_attr_destroy(&attributes);
#endif
}
