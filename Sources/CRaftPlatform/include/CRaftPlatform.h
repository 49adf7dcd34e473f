#ifndef CRAFT_PLATFORM_H
#define CRAFT_PLATFORM_H

// What systems do differently, or do not offer to Swift: the same functions for all of them.
//
// linux.c serves Linux with glibc and with musl. macos.c serves macOS; it compiles against the
// headers of macOS, but has not run there yet. Functions return -1 with errno set if they fail,
// unless stated otherwise.

#include "RaftReadiness.h"

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <time.h>

// MARK: Clocks, in nanoseconds

#ifdef __APPLE__
#define RAFT_MONOTONIC_CLOCK CLOCK_UPTIME_RAW
#define RAFT_BOOT_CLOCK CLOCK_MONOTONIC_RAW
#else
#define RAFT_MONOTONIC_CLOCK CLOCK_MONOTONIC
#define RAFT_BOOT_CLOCK CLOCK_BOOTTIME
#endif

static inline uint64_t raft_time(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

/// The time since an arbitrary start, without the time that the computer was suspended.
static inline uint64_t raft_monotonic_time(void) { return raft_time(RAFT_MONOTONIC_CLOCK); }

/// The time since the computer started, with the time that it was suspended.
static inline uint64_t raft_boot_time(void) { return raft_time(RAFT_BOOT_CLOCK); }

/// The time since 1970, as the system's date has it.
static inline uint64_t raft_wall_time(void) { return raft_time(CLOCK_REALTIME); }

/// A span as a timespec.
///
/// Swift attributes that type to the module in which it meets it first, which can hide its members.
static inline struct timespec raft_timespec(uint64_t span) {
  return (struct timespec){.tv_sec = (time_t)(span / 1000000000), .tv_nsec = (long)(span % 1000000000)};
}

/// Asks the processor to load this memory into its cache, all at once.
static inline void raft_prefetch(const void *start, size_t count) {
  for (size_t offset = 0; offset < count; offset += 64) {
    __builtin_prefetch((const char *)start + offset, 1);
  }
}

/// Fills at most 256 bytes from the system's source of randomness; returns 0 if that has worked.
int raft_fill_random(void *bytes, size_t count);

// MARK: Files

/// Makes all bytes of a file durable that were written before, and its size.
///
/// Linux: fdatasync, which also flushes the cache of the device. macOS: F_FULLFSYNC, since fsync
/// leaves the bytes in that cache, and F_BARRIERFSYNC only orders them: both lose acknowledged
/// writes in a power cut. File systems without F_FULLFSYNC, such as network shares, get an fsync.
int raft_sync_file(int file);

/// The device and the number of a file.
struct raft_file_id {
  uint64_t device, number;
};

/// Identifies the file at a path, or without one the open file; returns 0, or -1 and sets errno.
///
/// glibc: statx, without the times. Once those are read, Linux 6.13 and later change them with the
/// next write, and its sync may then have to write the inode too.
int raft_identify_file(int file, const char *path, struct raft_file_id *id);

/// When the content of a file was changed last.
static inline struct timespec raft_modification_time(const struct stat *status) {
#ifdef __APPLE__
  return status->st_mtimespec;
#else
  return status->st_mtim;
#endif
}

/// Makes the creations, renames and removals in a directory durable.
///
/// Linux: fsync. macOS: as for a file.
int raft_sync_directory(int directory);

/// Has the system begin to write these bytes of a file to its device, and does not wait for that.
///
/// Makes nothing durable. Returns 0 where the file system lacks support. macOS: does nothing.
int raft_begin_writeback(int file, int64_t offset, int64_t count);

/// Extends a file to at least this size and reserves the space; returns an error number, or 0.
///
/// Linux: posix_fallocate, which also fills holes. macOS: F_PREALLOCATE, which reserves only what
/// is new.
int raft_reserve(int file, int64_t size);

/// Asks btrfs not to copy this file on write, since a write to its mapping would end the process on
/// a full disk. Call it before the file is mapped. It does nothing on other file systems, to a file
/// that another process has locked, or to an existing one if the disk is nearly full.
void raft_overwrite_in_place(int file);

/// Gives the pages of a shared mapping their space on the disk; `false` if that is full, so that a
/// write to them would end the process. Only Linux can tell, from version 5.14 on.
bool raft_allocate_mapping(void *start, size_t size);

/// How many bytes this process may still write to the file system of a path; UINT64_MAX if it
/// reports no blocks.
int raft_available_bytes(const char *path, uint64_t *bytes);

/// Has the system forget its copy of a file in memory. macOS: does nothing.
void raft_drop_cache(int file);

/// Whether this process, which wrote its id into a file, holds the lock of flock on it.
///
/// Linux: asks /proc/locks, since a process in a container writes another id than it has outside.
/// macOS: asks whether the process is there.
bool raft_holds_lock(int file, int process);

// MARK: Sockets

#ifdef __APPLE__
// Sockets are opened so that they send no SIGPIPE, and there is no hint that more bytes follow.
enum { RAFT_SEND = MSG_DONTWAIT, RAFT_SEND_MORE = MSG_DONTWAIT };
#else
/// The flags for sending without waiting and without SIGPIPE; RAFT_SEND_MORE if more bytes follow.
enum { RAFT_SEND = MSG_NOSIGNAL | MSG_DONTWAIT, RAFT_SEND_MORE = RAFT_SEND | MSG_MORE };
#endif

/// The kind of TCP sockets, for getaddrinfo.
enum { RAFT_STREAM = SOCK_STREAM };

/// Opens a nonblocking TCP socket that child processes do not inherit.
///
/// macOS marks it in a second call, so a process that another thread starts in between does inherit
/// it, unless by `raft_spawn`.
int raft_open_socket(int family);

/// Accepts one connection, as a socket like those of `raft_open_socket`.
int raft_accept(int listener);

/// Lets the system end a connection whose peer does not respond.
///
/// After `idle` seconds without a byte it asks the peer `probes` times, every `interval` seconds,
/// and it waits `unanswered` seconds for the confirmation of sent bytes.
void raft_watch_for_dead_peer(int socket, int idle, int interval, int probes, int unanswered);

/// How many descriptors this process may have.
uint64_t raft_descriptor_limit(void);

/// Raises that limit as far as the process may; the usual one exists for programs that use `select`.
void raft_raise_descriptor_limit(void);

// MARK: Threads

/// A thread that was started: a pthread_t, which is a pointer on some systems.
struct raft_thread {
  uintptr_t handle;
};

/// Starts a thread, to be joined or detached once; returns an error number, or 0.
int raft_start_thread(struct raft_thread *thread, void *(*body)(void *), void *context);

/// Waits for the end of a thread; returns an error number, or 0.
int raft_join_thread(struct raft_thread thread);

/// Lets a thread end by itself.
void raft_detach_thread(struct raft_thread thread);

/// Runs the body on a new thread with a stack of this size and waits for it. Does nothing if the
/// system provides no such thread.
void raft_run_with_stack(long size, void *(*body)(void *), void *context);

/// The lowest address and the size of the calling thread's stack; false if they are unknown.
bool raft_stack_bounds(uintptr_t *lowest, size_t *size);

/// Whether less than a quarter of the calling thread's stack is left, and less than 1 MiB.
bool raft_stack_is_low(void);

/// Names the calling thread for the system's tools. Linux: they show the first 15 bytes.
void raft_name_thread(const char *name);

/// Gives the calling thread a low priority for good, with which it still gets on.
///
/// Linux: nice value 10, with which it gets about a tenth of a core that others always want.
/// macOS: the quality of service "utility".
void raft_lower_priority(void);

/// Returns the allocator's free pages to the system.
///
/// glibc keeps all that are not at the end of a heap. Others: nothing, since they return them.
static inline void raft_trim_heap(void) {
#ifdef __GLIBC__
  extern int malloc_trim(size_t);
  malloc_trim(0);
#endif
}

/// A number that no other running thread has, and that is not 0.
static inline uintptr_t raft_thread_number(void) { return (uintptr_t)pthread_self(); }

/// The mark that this thread was given, or NULL: tells a loop whether it runs on its own thread.
void *raft_thread_mark(void);

/// Gives this thread its mark.
void raft_set_thread_mark(void *mark);

/// Prepares a mutex for short critical sections; returns an error number, or 0.
///
/// glibc: it spins for a moment before it sleeps. Others: the default one.
int raft_prepare_mutex(pthread_mutex_t *mutex);

/// Prepares a condition for `raft_wait_until`; returns an error number, or 0.
int raft_prepare_condition(pthread_cond_t *condition);

/// Waits like pthread_cond_timedwait, until a time of `raft_monotonic_time`.
int raft_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t deadline);

// MARK: Processes

/// Puts the absolute path of the file that holds this code into a buffer of PATH_MAX bytes.
///
/// That is the program, except in tests on macOS, which another program loads from their bundle.
int raft_own_path(char *path);

/// The first four bytes of the ID that the linker has given the running program; 0 if it has none.
uint32_t raft_build_id(void);

/// A number that changes whenever the computer starts; 0 if it is unknown.
uint64_t raft_boot_number(void);

/// Opens a pipe that child processes do not inherit; on macOS as for `raft_open_socket`.
int raft_open_pipe(int *ends);

/// Starts the program `words[0]`, which is searched in PATH; returns an error number, or 0.
///
/// Its standard output is `output`, or /dev/null for -1. Unless `errors` is -1, that is its standard
/// error, and it has `input` or /dev/null as its standard input, no other descriptors, default signals
/// and its own process group. musl and glibc before 2.34: it does inherit a descriptor that another thread opens
/// meanwhile without O_CLOEXEC.
int raft_spawn(
    pid_t *process, char *const *words, char *const *environment, int input, int output, int errors);

/// Returns 1 if a child has ended, and otherwise waits for that or returns 0.
///
/// The child keeps its ID until `raft_reap`.
int raft_await_end(pid_t process, bool waits);

/// How a child has ended.
struct raft_process_end {
  /// Its exit status; -1 after a signal, or if something else has reaped it.
  int status;
  /// The signal that has ended it, or 0.
  int signal;
};

/// Waits for the end of a child, and lets the system reuse its ID; call it once.
struct raft_process_end raft_reap(pid_t process);

/// Has this process killed when its parent ends; call it on the main thread.
///
/// The parent may have ended before, so check getppid afterwards. Linux: the end of the parent's
/// starting thread counts. macOS: a thread waits for it, which a stopped process cannot do.
int raft_end_with_parent(void);

/// The processor time of all threads of a process in nanoseconds; -1 if it does not exist.
int64_t raft_processor_time(pid_t process);

/// The most memory that a process ever had, in bytes; 0 if it has ended.
int64_t raft_peak_memory(pid_t process);

// MARK: Signals

/// Whether this process ignores a signal.
bool raft_ignores_signal(int signal);

struct raft_trap_flag;

/// Has this byte set to 1 when the process traps or aborts; returns NULL if there is no memory.
///
/// The first call installs handlers for SIGILL, SIGTRAP, SIGABRT, SIGSEGV, SIGBUS and SIGFPE. They
/// pass each signal on to the earlier handler or to the default action. A signal from another process
/// is no trap.
struct raft_trap_flag *raft_add_trap_flag(void *byte);

/// Ends that, before the byte's memory is freed.
void raft_remove_trap_flag(struct raft_trap_flag *flag);

/// Gives the calling thread a stack on which handlers can run after its own has overflowed, unless it
/// has one. Further calls cost almost nothing.
void raft_prepare_for_overflow(void);

#endif
