// The same on all systems, but Swift sees other types on each.
#define _GNU_SOURCE
#include "CRaftPlatform.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>
#ifdef __GLIBC__
#include <sys/sysmacros.h>
#endif
#ifdef __APPLE__
#include <sys/random.h>
#include <sys/sysctl.h>
#endif

int raft_fill_random(void *bytes, size_t count) { return getentropy(bytes, count); }

static _Thread_local void *thread_mark;

void *raft_thread_mark(void) { return thread_mark; }

void raft_set_thread_mark(void *mark) { thread_mark = mark; }

int raft_start_thread(struct raft_thread *thread, void *(*body)(void *), void *context) {
  pthread_t handle;
#ifdef __GLIBC__
  int failure = pthread_create(&handle, NULL, body, context);
#else
  // Application code runs on these threads, and the default is 128 KiB in musl and 512 KiB on macOS.
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, 8 << 20);
  int failure = pthread_create(&handle, &attributes, body, context);
  pthread_attr_destroy(&attributes);
#endif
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
  limit.rlim_cur = limit.rlim_max;
#ifdef __APPLE__
  // macOS reports a hard limit that it does not grant.
  int granted;
  size_t size = sizeof granted;
  if (sysctlbyname("kern.maxfilesperproc", &granted, &size, NULL, 0) == 0 &&
      (rlim_t)granted < limit.rlim_cur) {
    limit.rlim_cur = (rlim_t)granted;
  }
#endif
  while (limit.rlim_cur > current && setrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur /= 2;
}

int raft_open_pipe(int *ends) {
#ifdef __APPLE__
  if (pipe(ends) != 0) return -1;
  fcntl(ends[0], F_SETFD, FD_CLOEXEC);
  fcntl(ends[1], F_SETFD, FD_CLOEXEC);
  return 0;
#else
  return pipe2(ends, O_CLOEXEC);
#endif
}

// Closes all but the three standard descriptors in the child; returns an error number, or 0.
static int close_other_descriptors(posix_spawn_file_actions_t *actions) {
#if defined(__APPLE__)
  // POSIX_SPAWN_CLOEXEC_DEFAULT does that.
  (void)actions;
  return 0;
#elif defined(__GLIBC__) && (__GLIBC__ > 2 || __GLIBC_MINOR__ >= 34)
  return posix_spawn_file_actions_addclosefrom_np(actions, 3);
#else
  DIR *directory = opendir("/proc/self/fd");
  if (directory == NULL) return errno;
  int failure = 0;
  struct dirent *entry;
  while (failure == 0 && (entry = readdir(directory)) != NULL) {
    const int descriptor = atoi(entry->d_name);
    // The result -1, for a descriptor that was closed meanwhile, has this bit too.
    if (descriptor < 3 || (fcntl(descriptor, F_GETFD) & FD_CLOEXEC) != 0) continue;
    failure = posix_spawn_file_actions_addclose(actions, descriptor);
  }
  closedir(directory);
  return failure;
#endif
}

// Gives the child its descriptors; returns an error number, or 0.
static int arrange_descriptors(
    posix_spawn_file_actions_t *actions, int input, int output, int errors) {
  // Copies come first: in a process that has closed its standard descriptors, these have low numbers.
  int failure = input < 0 ? 0 : posix_spawn_file_actions_adddup2(actions, input, 0);
  if (failure == 0 && output >= 0) failure = posix_spawn_file_actions_adddup2(actions, output, 1);
  if (failure == 0 && errors >= 0) failure = posix_spawn_file_actions_adddup2(actions, errors, 2);
  if (failure == 0 && output < 0) {
    failure = posix_spawn_file_actions_addopen(actions, 1, "/dev/null", O_WRONLY, 0);
  }
  if (failure != 0) return failure;
  if (errors >= 0) {
    if (input < 0) failure = posix_spawn_file_actions_addopen(actions, 0, "/dev/null", O_RDONLY, 0);
    return failure != 0 ? failure : close_other_descriptors(actions);
  }
#ifdef __APPLE__
  posix_spawn_file_actions_addinherit_np(actions, 0);
  posix_spawn_file_actions_addinherit_np(actions, 2);
#endif
  return 0;
}

int raft_spawn(
    pid_t *process, char *const *words, char *const *environment, int input, int output, int errors) {
  posix_spawn_file_actions_t actions;
  posix_spawnattr_t attributes;
  short flags = 0;
  posix_spawn_file_actions_init(&actions);
  posix_spawnattr_init(&attributes);
  if (errors >= 0) {
    sigset_t signals;
    sigemptyset(&signals);
    posix_spawnattr_setsigmask(&attributes, &signals);
    sigfillset(&signals);
    posix_spawnattr_setsigdefault(&attributes, &signals);
    // In a group of its own, the child does not get Ctrl-C; its parent ends it in order.
    posix_spawnattr_setpgroup(&attributes, 0);
    flags = POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF;
  }
#ifdef __APPLE__
  flags |= POSIX_SPAWN_CLOEXEC_DEFAULT;
#endif
  posix_spawnattr_setflags(&attributes, flags);
  int failure = arrange_descriptors(&actions, input, output, errors);
  if (failure == 0) {
    failure = posix_spawnp(process, words[0], &actions, &attributes, words, environment);
  }
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&actions);
  return failure;
}

int raft_await_end(pid_t process, bool waits) {
  siginfo_t info = {0};
  while (waitid(P_PID, (id_t)process, &info, WEXITED | WNOWAIT | (waits ? 0 : WNOHANG)) != 0) {
    if (errno != EINTR) return -1;
  }
  return info.si_pid != 0;
}

struct raft_process_end raft_reap(pid_t process) {
  int status;
  while (waitpid(process, &status, 0) < 0) {
    if (errno != EINTR) return (struct raft_process_end){.status = -1};
  }
  if (WIFSIGNALED(status)) return (struct raft_process_end){.status = -1, .signal = WTERMSIG(status)};
  return (struct raft_process_end){.status = WEXITSTATUS(status)};
}

bool raft_ignores_signal(int signal) {
  struct sigaction action;
  return sigaction(signal, NULL, &action) == 0 && action.sa_handler == SIG_IGN;
}

int raft_identify_file(int file, const char *path, struct raft_file_id *id) {
#ifdef __GLIBC__
  struct statx found;
  if (statx(path ? AT_FDCWD : file, path ? path : "", path ? 0 : AT_EMPTY_PATH, STATX_INO, &found) == 0) {
    *id = (struct raft_file_id){makedev(found.stx_dev_major, found.stx_dev_minor), found.stx_ino};
    return 0;
  }
#endif
  struct stat status;
  if ((path ? stat(path, &status) : fstat(file, &status)) != 0) return -1;
  *id = (struct raft_file_id){(uint64_t)status.st_dev, status.st_ino};
  return 0;
}
