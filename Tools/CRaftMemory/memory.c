#include "CRaftMemory.h"

#include <malloc.h>

void raft_share_memory(void) {
#ifdef M_ARENA_MAX
  mallopt(M_ARENA_MAX, 1);
  // By default, blocks of up to 32 MiB come to lie in the heap, where freed ones leave holes.
  mallopt(M_MMAP_THRESHOLD, 4 << 20);
  mallopt(M_TRIM_THRESHOLD, 16 << 20);
#endif
}
