#ifndef CRAFT_MEMORY_H
#define CRAFT_MEMORY_H

#include <stddef.h>

// What the C library offers for memory and Swift's Glibc module leaves out.

/// Makes all threads allocate from one arena. In the arenas that glibc gives to further threads, it
/// asks the system for every single page, which slows a program that keeps millions of strings.
/// Large blocks go back to the system when they are freed, and threads get stacks of 1 MiB.
///
/// To be called before there are other threads. Without glibc it does nothing.
void raft_share_memory(void);

/// Gives stacks of this size to the threads that start from now on. Without glibc it does nothing.
void raft_set_stack_bytes(size_t size);

/// The bytes that the allocator has handed out and not got back; 0 without glibc 2.33.
size_t raft_heap_bytes(void);

/// The most bytes that any running thread has ever used of its stack, in whole pages.
///
/// It sees only stacks of this size, as `raft_set_stack_bytes` makes them. Without glibc it returns 0.
size_t raft_deepest_stack(size_t size);

#endif
