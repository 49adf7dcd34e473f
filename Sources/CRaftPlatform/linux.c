#define _GNU_SOURCE
#include "CRaftPlatform.h"

#ifdef __linux__
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/statfs.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

// MARK: Files

int raft_sync_file(int file) { return fdatasync(file); }

int raft_sync_directory(int directory) { return fsync(directory); }

int raft_begin_writeback(int file, int64_t offset, int64_t count) {
  // Without the flags that wait: they would take the device's errors from the next sync.
  int result = sync_file_range(file, offset, count, SYNC_FILE_RANGE_WRITE);
  return result != 0 && (errno == EINVAL || errno == ENOSYS || errno == ESPIPE) ? 0 : result;
}

int raft_reserve(int file, int64_t size) {
  int result;
  do {
    result = posix_fallocate(file, 0, size);
  } while (result == EINTR);
  return result;
}

void raft_overwrite_in_place(int file) {
  // From <linux/magic.h> and <linux/fs.h>, which musl does not bring.
  enum { no_copies = 0x00800000 };
  const uint32_t btrfs = 0x9123683E;
  struct statfs system;
  struct stat status;
  struct flock lock = {.l_type = F_WRLCK};
  int flags;
  if (fstatfs(file, &system) != 0 || (uint32_t)system.f_type != btrfs ||
      ioctl(file, _IOR('f', 1, long), &flags) != 0 || (flags & no_copies) ||
      fstat(file, &status) != 0 || fcntl(file, F_GETLK, &lock) != 0 || lock.l_type != F_UNLCK) {
    return;
  }
  // Only an empty file takes the flag, so the content is written again.
  const ssize_t size = status.st_size;
  if (size > 0 && system.f_bavail < ((uint64_t)size + (8 << 20)) / system.f_bsize) return;
  char *content = malloc(size + 1);
  if (content != NULL && pread(file, content, size, 0) == size && ftruncate(file, 0) == 0) {
    flags |= no_copies;
    ioctl(file, _IOW('f', 2, long), &flags);
    if (size > 0 && pwrite(file, content, size, 0) == size) fdatasync(file);
  }
  free(content);
}

bool raft_allocate_mapping(void *start, size_t size) {
  // MADV_POPULATE_WRITE, which older headers lack.
  return madvise(start, size, 23) == 0 || errno != EFAULT;
}

int raft_available_bytes(const char *path, uint64_t *bytes) {
  struct statvfs record;
  if (statvfs(path, &record) != 0) return -1;
  if (record.f_blocks == 0 || __builtin_mul_overflow(record.f_bavail, record.f_frsize, bytes)) {
    *bytes = UINT64_MAX;
  }
  return 0;
}

void raft_drop_cache(int file) { posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED); }

bool raft_holds_lock(int file, int process) {
  struct stat status;
  FILE *table = fstat(file, &status) == 0 ? fopen("/proc/locks", "re") : NULL;
  if (table == NULL) return false;
  bool is_found = false;
  char line[256];
  while (!is_found && fgets(line, sizeof line, table) != NULL) {
    // 1: FLOCK  ADVISORY  WRITE 2331 fe:00:16237054 0 EOF
    int holder;
    unsigned long long number;
    is_found = sscanf(line, "%*d: FLOCK %*s %*s %d %*x:%*x:%llu", &holder, &number) == 2 &&
               holder == process && number == status.st_ino;
  }
  fclose(table);
  return is_found;
}

// MARK: Sockets

int raft_open_socket(int family) {
  return socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

int raft_accept(int listener) {
  return accept4(listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

void raft_watch_for_dead_peer(int socket, int idle, int interval, int probes, int unanswered) {
  int on = 1, milliseconds = unanswered * 1000;
  setsockopt(socket, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof interval);
  setsockopt(socket, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);
  setsockopt(socket, IPPROTO_TCP, TCP_USER_TIMEOUT, &milliseconds, sizeof milliseconds);
}

// MARK: Threads

bool raft_stack_bounds(uintptr_t *lowest, size_t *size) {
  pthread_attr_t attributes;
  void *address = NULL;
  if (pthread_getattr_np(pthread_self(), &attributes) != 0) return false;
  int failure = pthread_attr_getstack(&attributes, &address, size);
  pthread_attr_destroy(&attributes);
  *lowest = (uintptr_t)address;
  return failure == 0;
}

void raft_name_thread(const char *name) {
  char shown[16] = {0};
  strncpy(shown, name, sizeof shown - 1);
  pthread_setname_np(pthread_self(), shown);
}

// The system's calls know a priority for each thread, and 0 stands for the calling one. With less
// than nice value 10, a snapshot would take so long that the log would grow by as much as the
// snapshot saves.
void raft_lower_priority(void) { setpriority(PRIO_PROCESS, 0, 10); }

int raft_prepare_mutex(pthread_mutex_t *mutex) {
  pthread_mutexattr_t attributes;
  pthread_mutexattr_init(&attributes);
#ifdef __GLIBC__
  pthread_mutexattr_settype(&attributes, PTHREAD_MUTEX_ADAPTIVE_NP);
#endif
  int failure = pthread_mutex_init(mutex, &attributes);
  pthread_mutexattr_destroy(&attributes);
  return failure;
}

int raft_prepare_condition(pthread_cond_t *condition) {
  // Changes of the wall clock must not affect the time limit of a wait.
  pthread_condattr_t attributes;
  pthread_condattr_init(&attributes);
  pthread_condattr_setclock(&attributes, RAFT_MONOTONIC_CLOCK);
  int failure = pthread_cond_init(condition, &attributes);
  pthread_condattr_destroy(&attributes);
  return failure;
}

int raft_wait_until(pthread_cond_t *condition, pthread_mutex_t *mutex, uint64_t deadline) {
  struct timespec moment = {.tv_sec = deadline / 1000000000, .tv_nsec = deadline % 1000000000};
  return pthread_cond_timedwait(condition, mutex, &moment);
}

// MARK: Processes

int raft_own_path(char *path) {
  ssize_t count = readlink("/proc/self/exe", path, PATH_MAX - 1);
  if (count < 0) return -1;
  path[count] = 0;
  return 0;
}

static int read_build_id(struct dl_phdr_info *program, size_t size, void *id) {
  (void)size;
  for (int index = 0; index < program->dlpi_phnum; index++) {
    const ElfW(Phdr) *segment = &program->dlpi_phdr[index];
    if (segment->p_type != PT_NOTE) continue;
    const char *notes = (const char *)(program->dlpi_addr + segment->p_vaddr);
    size_t padding = segment->p_align == 8 ? 7 : 3;
    for (size_t offset = 0; offset + sizeof(ElfW(Nhdr)) <= segment->p_memsz;) {
      const ElfW(Nhdr) *note = (const ElfW(Nhdr) *)(notes + offset);
      size_t content = (offset + sizeof *note + note->n_namesz + padding) & ~padding;
      offset = (content + note->n_descsz + padding) & ~padding;
      if (note->n_type != NT_GNU_BUILD_ID || note->n_namesz != 4 || note->n_descsz < 4) continue;
      if (offset <= segment->p_memsz && memcmp(note + 1, "GNU", 4) == 0) memcpy(id, notes + content, 4);
    }
  }
  // The program comes first, and its libraries are of no interest.
  return 1;
}

uint32_t raft_build_id(void) {
  uint32_t id = 0;
  dl_iterate_phdr(read_build_id, &id);
  return ntohl(id);
}

uint64_t raft_boot_number(void) {
  uint64_t words[4] = {0};
  int descriptor = open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);
  if (descriptor < 0) return 0;
  ssize_t count = read(descriptor, words, sizeof words);
  close(descriptor);
  return count > 0 ? words[0] + 3 * words[1] + 5 * words[2] + 7 * words[3] : 0;
}

int raft_end_with_parent(void) { return prctl(PR_SET_PDEATHSIG, (unsigned long)SIGKILL); }

int64_t raft_processor_time(pid_t process) {
  clockid_t clock;
  struct timespec time;
  if (clock_getcpuclockid(process, &clock) != 0 || clock_gettime(clock, &time) != 0) return -1;
  return (int64_t)time.tv_sec * 1000000000 + time.tv_nsec;
}

int64_t raft_peak_memory(pid_t process) {
  char line[256];
  snprintf(line, sizeof line, "/proc/%d/status", (int)process);
  FILE *status = fopen(line, "re");
  if (status == NULL) return 0;
  long long kibibytes = 0;
  while (fgets(line, sizeof line, status) != NULL && sscanf(line, "VmHWM: %lld", &kibibytes) != 1) {
  }
  fclose(status);
  return kibibytes * 1024;
}
#endif
