#include "CRaftPlatform.h"

#ifdef __APPLE__
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <libproc.h>
#include <mach-o/dyld.h>
#include <mach/mach_time.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread/qos.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysctl.h>
#include <unistd.h>

// MARK: Files

int raft_sync_file(int file) {
  int result = fcntl(file, F_FULLFSYNC);
  // Only if the file system lacks the call: after a real failure, an fsync could hide the loss.
  bool isUnknown = result != 0 && (errno == ENOTSUP || errno == ENOTTY || errno == EINVAL);
  return isUnknown ? fsync(file) : result;
}

int raft_sync_directory(int directory) { return raft_sync_file(directory); }

int raft_begin_writeback(int file, int64_t offset, int64_t count) { return 0; }

int raft_reserve(int file, int64_t size) {
  struct stat status;
  if (fstat(file, &status) != 0) return errno;
  if (size <= status.st_size) return 0;
  fstore_t wish = {.fst_flags = F_ALLOCATEALL,
      .fst_posmode = F_PEOFPOSMODE,
      .fst_length = size - status.st_size};
  // A file system that cannot reserve finds out at the write.
  if (fcntl(file, F_PREALLOCATE, &wish) != 0 && errno != ENOTSUP && errno != EINVAL) return errno;
  return ftruncate(file, size) == 0 ? 0 : errno;
}

void raft_overwrite_in_place(int file) {}

bool raft_allocate_mapping(void *start, size_t size) { return true; }

int raft_available_bytes(const char *path, uint64_t *bytes) {
  // The counts of statvfs have only 32 bits.
  struct statfs record;
  if (statfs(path, &record) != 0) return -1;
  if (record.f_blocks == 0 || __builtin_mul_overflow(record.f_bavail, record.f_bsize, bytes)) {
    *bytes = UINT64_MAX;
  }
  return 0;
}

void raft_drop_cache(int file) {}

bool raft_holds_lock(int file, int process) { return kill(process, 0) == 0 || errno == EPERM; }

// MARK: Sockets

// Gives a new socket what Linux sets while it makes one; returns it, or -1.
static int prepare(int socket) {
  int on = 1;
  if (socket < 0) return -1;
  if (fcntl(socket, F_SETFD, FD_CLOEXEC) == 0 && fcntl(socket, F_SETFL, O_NONBLOCK) == 0 &&
      setsockopt(socket, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof on) == 0) {
    return socket;
  }
  // EINVAL: the peer has gone already, as if it had never come.
  int error = errno == EINVAL ? ECONNABORTED : errno;
  close(socket);
  errno = error;
  return -1;
}

int raft_open_socket(int family) { return prepare(socket(family, SOCK_STREAM, 0)); }

int raft_accept(int listener) { return prepare(accept(listener, NULL, NULL)); }

void raft_watch_for_dead_peer(int socket, int idle, int interval, int probes, int unanswered) {
  int on = 1;
  setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPALIVE, &idle, sizeof idle);
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof interval);
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
  setsockopt(socket, IPPROTO_TCP, TCP_RXT_CONNDROPTIME, &unanswered, sizeof unanswered);
}

// MARK: Threads

bool raft_stack_bounds(uintptr_t *lowest, size_t *size) {
  *size = pthread_get_stacksize_np(pthread_self());
  *lowest = (uintptr_t)pthread_get_stackaddr_np(pthread_self()) - *size;
  return true;
}

void raft_name_thread(const char *name) { pthread_setname_np(name); }

void raft_lower_priority(void) { pthread_set_qos_class_self_np(QOS_CLASS_UTILITY, 0); }

int raft_prepare_mutex(pthread_mutex_t *mutex) { return pthread_mutex_init(mutex, NULL); }

int raft_prepare_condition(pthread_cond_t *condition) { return pthread_cond_init(condition, NULL); }

int raft_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t deadline) {
  // Relative, since an absolute limit would follow changes of the wall clock.
  uint64_t now = raft_monotonic_time();
  uint64_t rest = deadline > now ? deadline - now : 0;
  struct timespec limit = {.tv_sec = rest / 1000000000, .tv_nsec = rest % 1000000000};
  return pthread_cond_timedwait_relative_np(condition, mutex, &limit);
}

// MARK: Processes

int raft_own_path(char *path) {
  Dl_info image;
  if (dladdr((const void *)raft_own_path, &image) == 0) {
    errno = ENOENT;
    return -1;
  }
  return realpath(image.dli_fname, path) == NULL ? -1 : 0;
}

uint32_t raft_build_id(void) {
  const struct mach_header_64 *program = (const struct mach_header_64 *)_dyld_get_image_header(0);
  const char *next = (const char *)(program + 1);
  for (uint32_t index = 0; index < program->ncmds; index++) {
    const struct uuid_command *command = (const struct uuid_command *)next;
    if (command->cmd == LC_UUID) return ntohl(*(const uint32_t *)command->uuid);
    next += command->cmdsize;
  }
  return 0;
}

uint64_t raft_boot_number(void) {
  uint64_t words[5] = {0};
  size_t size = sizeof words;
  if (sysctlbyname("kern.bootsessionuuid", words, &size, NULL, 0) != 0) return 0;
  return words[0] + 3 * words[1] + 5 * words[2] + 7 * words[3];
}

static void *wait_for_parent(void *queue) {
  struct kevent event;
  while (kevent((int)(intptr_t)queue, NULL, 0, &event, 1, NULL) < 0 && errno == EINTR) {
  }
  kill(getpid(), SIGKILL);
  return NULL;
}

int raft_end_with_parent(void) {
  int queue = kqueue();
  if (queue < 0) return -1;
  struct kevent watch;
  EV_SET(&watch, getppid(), EVFILT_PROC, EV_ADD, NOTE_EXIT, 0, NULL);
  struct raft_thread thread;
  int failure = kevent(queue, &watch, 1, NULL, 0, NULL) != 0
                    ? errno
                    : raft_start_thread(&thread, wait_for_parent, (void *)(intptr_t)queue);
  if (failure != 0) {
    close(queue);
    errno = failure;
    return -1;
  }
  raft_detach_thread(thread);
  return 0;
}

int64_t raft_processor_time(pid_t process) {
  struct rusage_info_v4 usage;
  mach_timebase_info_data_t tick;
  if (proc_pid_rusage(process, RUSAGE_INFO_V4, (rusage_info_t *)&usage) != 0) return -1;
  mach_timebase_info(&tick);
  return (int64_t)((usage.ri_user_time + usage.ri_system_time) * tick.numer / tick.denom);
}

int64_t raft_peak_memory(pid_t process) {
  struct rusage_info_v4 usage;
  if (proc_pid_rusage(process, RUSAGE_INFO_V4, (rusage_info_t *)&usage) != 0) return 0;
  return (int64_t)usage.ri_lifetime_max_phys_footprint;
}
#endif
