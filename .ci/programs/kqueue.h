// kqueue for Linux, as far as readiness-kqueue.c needs it: .ci/check-kqueue compiles that file with
// it.
#ifndef KQUEUE_H
#define KQUEUE_H

#include <stdint.h>
#include <time.h>

struct kevent {
  uintptr_t ident;
  int16_t filter;
  uint16_t flags;
  uint32_t fflags;
  intptr_t data;
  void *udata;
};

#define EV_SET(event, ident, filter, flags, fflags, data, udata) \
  (*(event) = (struct kevent){(uintptr_t)(ident), (filter), (flags), (fflags), (data), (udata)})

#define EVFILT_READ (-1)
#define EVFILT_WRITE (-2)
#define EVFILT_USER (-10)
#define EV_ADD 0x0001
#define EV_DELETE 0x0002
#define EV_CLEAR 0x0020
#define EV_EOF 0x8000
#define NOTE_TRIGGER 0x01000000

int kqueue(void);
int kevent(int queue, const struct kevent *changes, int changeCount, struct kevent *events,
    int capacity, const struct timespec *limit);

#endif
