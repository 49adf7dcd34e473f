#define _GNU_SOURCE
#include "CRaftMemory.h"

#include <pthread.h>
#ifdef __GLIBC__
#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>
#endif

void raft_share_memory(void) {
#ifdef M_ARENA_MAX
  mallopt(M_ARENA_MAX, 1);
  // By default, blocks of up to 32 MiB come to lie in the heap, where freed ones leave holes.
  mallopt(M_MMAP_THRESHOLD, 4 << 20);
  mallopt(M_TRIM_THRESHOLD, 16 << 20);
  // Stacks count in full against a limit of the data segment; the default is 8 MiB for each thread.
  raft_set_stack_bytes(1 << 20);
#endif
}

#ifdef __GLIBC__
void raft_set_stack_bytes(size_t size) {
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, size);
  pthread_setattr_default_np(&attributes);
  pthread_attr_destroy(&attributes);
}

size_t raft_heap_bytes(void) {
#if __GLIBC_PREREQ(2, 33)
  struct mallinfo2 info = mallinfo2();
  return info.uordblks + info.hblkhd;
#else
  return 0;
#endif
}

// A stack grows downwards, and a page gets memory when it is first used. So the lowest page that has
// memory marks the deepest call.
static size_t used_of_stack(unsigned long lowest, size_t size, size_t page) {
  size_t count = size / page;
  unsigned char is_resident[count];
  if (mincore((void *)lowest, size, is_resident) != 0) return 0;
  for (size_t index = 0; index < count; index++) {
    if (is_resident[index] & 1) return size - index * page;
  }
  return 0;
}

size_t raft_deepest_stack(size_t size) {
  FILE *maps = fopen("/proc/self/maps", "re");
  if (maps == NULL) return 0;
  size_t page = (size_t)getpagesize();
  size_t deepest = 0;
  unsigned long guard_end = 0;
  unsigned long start, end;
  char rights[5];
  // A stack is a writable mapping directly above a short one without rights, its guard.
  while (fscanf(maps, "%lx-%lx %4s%*[^\n]", &start, &end, rights) == 3) {
    if (start == guard_end && end - start >= size && strcmp(rights, "rw-p") == 0) {
      size_t used = used_of_stack(start, size, page);
      if (used > deepest) deepest = used;
    }
    guard_end = strcmp(rights, "---p") == 0 && end - start <= (64 << 10) ? end : 0;
  }
  fclose(maps);
  return deepest;
}
#else
void raft_set_stack_bytes(size_t size) { (void)size; }

size_t raft_heap_bytes(void) { return 0; }

size_t raft_deepest_stack(size_t size) {
  (void)size;
  return 0;
}
#endif
