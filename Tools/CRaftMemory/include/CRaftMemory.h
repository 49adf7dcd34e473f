#ifndef CRAFT_MEMORY_H
#define CRAFT_MEMORY_H

// What the C library offers for memory and Swift's Glibc module leaves out.

/// Makes all threads allocate from one arena. In the arenas that glibc gives to further threads, it
/// asks the system for every single page, which slows a program that keeps millions of strings.
/// Large blocks go back to the system when they are freed, and threads get stacks of 1 MiB.
///
/// To be called before there are other threads. Without glibc it does nothing.
void raft_share_memory(void);

#endif
