#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/epoll.h>
#include <sys/event.h>
#include <sys/eventfd.h>

// What is known of a descriptor, which may be in one queue at a time.
struct watch {
  bool isRead, isWritten, isEdgeTriggered;
  void *name;
};
static struct watch watches[1 << 16];

// Always readable: a queue that is asked to watch it once has an event at once.
static int trigger;
static void *triggerName;

__attribute__((constructor)) static void prepare(void) { trigger = eventfd(1, EFD_CLOEXEC); }

int kqueue(void) { return epoll_create1(EPOLL_CLOEXEC); }

static int control(int queue, int action, int descriptor, uint32_t events) {
  struct epoll_event event = {.events = events, .data.fd = descriptor};
  return epoll_ctl(queue, action, descriptor, &event);
}

static int update(int queue, int action, int descriptor) {
  struct watch watch = watches[descriptor];
  if (!watch.isRead && !watch.isWritten) return control(queue, EPOLL_CTL_DEL, descriptor, 0);
  uint32_t reads = watch.isRead ? EPOLLIN | EPOLLRDHUP : 0;
  // epoll has one trigger for both filters: beside writes, only errors are left of an
  // edge-triggered read.
  if (watch.isEdgeTriggered) reads = watch.isWritten ? 0 : reads | EPOLLET;
  return control(queue, action, descriptor, reads | (watch.isWritten ? EPOLLOUT : 0));
}

static void set(struct kevent change, bool isOn) {
  struct watch *watch = &watches[change.ident];
  if (isOn) watch->name = change.udata;
  if (change.filter == EVFILT_WRITE) {
    watch->isWritten = isOn;
  } else {
    watch->isRead = isOn;
    watch->isEdgeTriggered = isOn && (change.flags & EV_CLEAR) != 0;
  }
}

static int apply(int queue, struct kevent change) {
  bool isOn = (change.flags & EV_ADD) != 0;
  if (change.filter == EVFILT_USER) {
    triggerName = change.udata;
    return isOn ? control(queue, EPOLL_CTL_ADD, trigger, 0)
                : control(queue, EPOLL_CTL_MOD, trigger, EPOLLIN | EPOLLONESHOT);
  }
  if (change.ident >= sizeof watches / sizeof *watches) {
    errno = EBADF;
    return -1;
  }
  struct watch *watch = &watches[change.ident];
  if (!isOn && !(change.filter == EVFILT_WRITE ? watch->isWritten : watch->isRead)) {
    errno = ENOENT;
    return -1;
  }
  set(change, isOn);
  int result = update(queue, EPOLL_CTL_MOD, (int)change.ident);
  if (result == 0 || !isOn || errno != ENOENT) return result;
  // The first filter. Others are of an earlier descriptor with this number, which was closed.
  *watch = (struct watch){0};
  set(change, true);
  return update(queue, EPOLL_CTL_ADD, (int)change.ident);
}

int kevent(int queue, const struct kevent *changes, int changeCount, struct kevent *events,
    int capacity, const struct timespec *limit) {
  for (int number = 0; number < changeCount; number++) {
    if (apply(queue, changes[number]) != 0) return -1;
  }
  if (capacity == 0) return 0;
  struct epoll_event ready[64];
  // Each may be two events.
  int most = capacity / 2 < 64 ? capacity / 2 : 64, count = 0;
  int wait = limit == NULL ? -1 : (int)(limit->tv_sec * 1000 + limit->tv_nsec / 1000000);
  int found = epoll_wait(queue, ready, most, wait);
  for (int number = 0; number < found; number++) {
    int descriptor = ready[number].data.fd;
    if (descriptor == trigger) {
      EV_SET(&events[count++], 0, EVFILT_USER, 0, 0, 0, triggerName);
      continue;
    }
    struct watch watch = watches[descriptor];
    uint32_t kinds = ready[number].events, failure = (kinds & EPOLLERR) != 0 ? EIO : 0;
    uint16_t end = (kinds & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0 ? EV_EOF : 0;
    if (watch.isRead && (kinds & ~(uint32_t)EPOLLOUT) != 0) {
      EV_SET(&events[count++], descriptor, EVFILT_READ, end, failure, 0, watch.name);
    }
    if (watch.isWritten && (kinds & (EPOLLOUT | EPOLLHUP | EPOLLERR)) != 0) {
      EV_SET(&events[count++], descriptor, EVFILT_WRITE, end, failure, 0, watch.name);
    }
  }
  return found < 0 ? -1 : count;
}
