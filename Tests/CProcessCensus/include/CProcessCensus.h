#ifndef CPROCESS_CENSUS_H
#define CPROCESS_CENSUS_H

#include <stdbool.h>
#include <stdint.h>

/// What all threads of this process have done with the heap and with their stacks.
///
/// A program that links this library sends each call of malloc, free and their relatives through
/// it. No other library of that program may replace those functions, so the tests cannot link it.
struct raft_census {
  /// The blocks that are allocated now.
  int64_t live_blocks;
  /// Their size.
  int64_t live_bytes;
  /// The blocks that were ever allocated.
  int64_t allocations;
  /// The most bytes of stack that a thread has used while it allocated or freed a block.
  int64_t deepest_stack;
};

/// Whether anything is counted; that needs glibc, and a build without a sanitizer.
bool raft_census_is_taken(void);

/// The present counts.
struct raft_census raft_census_read(void);

/// Begins a new search for the deepest stack.
void raft_census_reset_stack(void);

#endif
