// Tells a trap from the other ways in which a process can end.
#define _GNU_SOURCE
#include "CRaftPlatform.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

// The list only grows and its elements are reused, so the handler can walk it without a lock.
struct raft_trap_flag {
  _Atomic(volatile uint8_t *) byte;
  struct raft_trap_flag *next, *next_unused;
};

static _Atomic(struct raft_trap_flag *) flags;
static struct raft_trap_flag *unused;
static pthread_mutex_t flags_lock = PTHREAD_MUTEX_INITIALIZER;

static const int signals[] = {SIGILL, SIGTRAP, SIGABRT, SIGSEGV, SIGBUS, SIGFPE};
static struct sigaction earlier_actions[NSIG];

static void set_flags(uint8_t value) {
  for (struct raft_trap_flag *flag = flags; flag != NULL; flag = flag->next) {
    volatile uint8_t *byte = flag->byte;
    if (byte != NULL) *byte = value;
  }
}

// Whether a process has sent the signal, as opposed to an instruction that has failed.
static bool is_sent(const siginfo_t *info) {
#ifdef __APPLE__
  return info->si_pid != 0;
#else
  return info->si_code <= 0;
#endif
}

static void handle(int number, siginfo_t *info, void *context) {
  const int error = errno;
  const struct sigaction *earlier = &earlier_actions[number];
  // A service manager's watchdog sends SIGABRT, which says nothing about the code that runs.
  const bool was_sent = info != NULL && is_sent(info);
  const bool is_trap = !was_sent || info->si_pid == getpid();
  if (is_trap) set_flags(1);
  if (earlier->sa_handler == SIG_DFL) {
    signal(number, SIG_DFL);
    // Other instructions fail again after the return, so a core file has the original cause.
    if (was_sent || number == SIGTRAP || number == SIGABRT) raise(number);
  } else {
    if (earlier->sa_flags & SA_SIGINFO) {
      earlier->sa_sigaction(number, info, context);
    } else {
      earlier->sa_handler(number);
    }
    // A handler that returns and stays installed has dealt with the fault, as virtual machines do.
    struct sigaction now;
    if (is_trap && number != SIGABRT && sigaction(number, NULL, &now) == 0 &&
        now.sa_sigaction == handle) {
      set_flags(0);
    }
  }
  errno = error;
}

static void install_handlers(void) {
  for (size_t index = 0; index < sizeof signals / sizeof *signals; index++) {
    struct sigaction *earlier = &earlier_actions[signals[index]];
    if (sigaction(signals[index], NULL, earlier) != 0 || earlier->sa_handler == SIG_IGN) continue;
    struct sigaction action = *earlier;
    action.sa_sigaction = handle;
    action.sa_flags |= SA_SIGINFO | SA_ONSTACK;
    sigaction(signals[index], &action, NULL);
  }
}

struct raft_trap_flag *raft_add_trap_flag(void *byte) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, install_handlers);
  pthread_mutex_lock(&flags_lock);
  struct raft_trap_flag *flag = unused;
  if (flag != NULL) {
    unused = flag->next_unused;
  } else if ((flag = calloc(1, sizeof *flag)) != NULL) {
    flag->next = flags;
    flags = flag;
  }
  if (flag != NULL) flag->byte = byte;
  pthread_mutex_unlock(&flags_lock);
  return flag;
}

void raft_remove_trap_flag(struct raft_trap_flag *flag) {
  if (flag == NULL) return;
  pthread_mutex_lock(&flags_lock);
  flag->byte = NULL;
  flag->next_unused = unused;
  unused = flag;
  pthread_mutex_unlock(&flags_lock);
}

// The earlier handlers run on this stack too. Only the pages that they touch take memory.
enum { signal_stack_bytes = 256 << 10 };
static pthread_key_t stack_key;
static bool has_stack_key;

static void free_signal_stack(void *memory) {
  stack_t stack;
  if (sigaltstack(NULL, &stack) != 0) return;
  stack.ss_flags = SS_DISABLE;
  if (stack.ss_sp != memory || sigaltstack(&stack, NULL) == 0) munmap(memory, signal_stack_bytes);
}

static void make_stack_key(void) {
  has_stack_key = pthread_key_create(&stack_key, free_signal_stack) == 0;
}

__attribute__((noinline)) static void add_signal_stack(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, make_stack_key);
  stack_t stack;
  if (!has_stack_key || sigaltstack(NULL, &stack) != 0 || !(stack.ss_flags & SS_DISABLE)) return;
  void *memory = mmap(NULL, signal_stack_bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANON, -1, 0);
  if (memory == MAP_FAILED) return;
  stack = (stack_t){.ss_sp = memory, .ss_size = signal_stack_bytes};
  if (sigaltstack(&stack, NULL) == 0) {
    pthread_setspecific(stack_key, memory);
  } else {
    munmap(memory, signal_stack_bytes);
  }
}

void raft_prepare_for_overflow(void) {
  static _Thread_local bool is_prepared;
  if (is_prepared) return;
  is_prepared = true;
  add_signal_stack();
}
