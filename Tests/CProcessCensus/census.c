#include "CProcessCensus.h"

#include <errno.h>
#include <stddef.h>

static struct raft_census census;

struct raft_census raft_census_read(void) {
  return (struct raft_census){
      .live_blocks = __atomic_load_n(&census.live_blocks, __ATOMIC_RELAXED),
      .live_bytes = __atomic_load_n(&census.live_bytes, __ATOMIC_RELAXED),
      .allocations = __atomic_load_n(&census.allocations, __ATOMIC_RELAXED),
      .deepest_stack = __atomic_load_n(&census.deepest_stack, __ATOMIC_RELAXED),
  };
}

void raft_census_reset_stack(void) { __atomic_store_n(&census.deepest_stack, 0, __ATOMIC_RELAXED); }

// A sanitizer has an allocator of its own.
#if defined(__GLIBC__) && !__has_feature(thread_sanitizer) && !__has_feature(address_sanitizer)
#include <malloc.h>
#include <stdlib.h>

// glibc's own names of what is replaced here.
extern void *__libc_malloc(size_t size);
extern void *__libc_calloc(size_t count, size_t size);
extern void *__libc_realloc(void *block, size_t size);
extern void *__libc_memalign(size_t alignment, size_t size);
extern void __libc_free(void *block);

bool raft_census_is_taken(void) { return true; }

// The highest address of this thread's stack that was seen. It stands in for the stack's base, for
// which the C library cannot be asked without an allocation.
static __thread __attribute__((tls_model("initial-exec"))) uintptr_t stack_base;

static void note_stack(void) {
  uintptr_t frame = (uintptr_t)__builtin_frame_address(0);
  if (frame > stack_base) stack_base = frame;
  int64_t depth = (int64_t)(stack_base - frame);
  if (depth > __atomic_load_n(&census.deepest_stack, __ATOMIC_RELAXED)) {
    __atomic_fetch_max(&census.deepest_stack, depth, __ATOMIC_RELAXED);
  }
}

static void *note_allocated(void *block) {
  if (block == NULL) return NULL;
  note_stack();
  __atomic_fetch_add(&census.allocations, 1, __ATOMIC_RELAXED);
  __atomic_fetch_add(&census.live_blocks, 1, __ATOMIC_RELAXED);
  __atomic_fetch_add(&census.live_bytes, (int64_t)malloc_usable_size(block), __ATOMIC_RELAXED);
  return block;
}

static void note_freed(size_t size) {
  note_stack();
  __atomic_fetch_sub(&census.live_blocks, 1, __ATOMIC_RELAXED);
  __atomic_fetch_sub(&census.live_bytes, (int64_t)size, __ATOMIC_RELAXED);
}

void *malloc(size_t size) { return note_allocated(__libc_malloc(size)); }

void *calloc(size_t count, size_t size) { return note_allocated(__libc_calloc(count, size)); }

void *realloc(void *block, size_t size) {
  if (block == NULL) return malloc(size);
  size_t former_size = malloc_usable_size(block);
  void *moved = __libc_realloc(block, size);
  // A size of 0 frees the block, and a failure leaves it as it is.
  if (moved != NULL || size == 0) note_freed(former_size);
  return note_allocated(moved);
}

void *memalign(size_t alignment, size_t size) {
  return note_allocated(__libc_memalign(alignment, size));
}

void *aligned_alloc(size_t alignment, size_t size) { return memalign(alignment, size); }

int posix_memalign(void **block, size_t alignment, size_t size) {
  *block = memalign(alignment, size);
  return *block != NULL ? 0 : ENOMEM;
}

void free(void *block) {
  if (block == NULL) return;
  note_freed(malloc_usable_size(block));
  __libc_free(block);
}
#else
bool raft_census_is_taken(void) { return false; }
#endif
