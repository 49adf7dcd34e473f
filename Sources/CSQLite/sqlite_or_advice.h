// SQLite's C API, which the system provides, and the parts of it that Swift cannot express.
#pragma once

#if __has_include(<sqlite3.h>)
#include <sqlite3.h>
#else
#error "The trait SQLite needs SQLite's C library, which is not installed: on Debian and Ubuntu 'apt-get install libsqlite3-dev'; or build without --traits SQLite."
#endif

static inline int raft_sqlite_configure(sqlite3 *database, int option, int value) {
  return sqlite3_db_config(database, option, value, (int *)0);
}

static inline int raft_sqlite_allocator(int option, sqlite3_mem_methods *methods) {
  return sqlite3_config(option, methods);
}

static inline sqlite3_destructor_type raft_sqlite_transient(void) { return SQLITE_TRANSIENT; }

static inline long raft_sqlite_stack_position(void) { return (long)__builtin_frame_address(0); }

// Whether `words` has each half of a word of `known` that is not 0; the count is a multiple of 32.
static inline _Bool raft_sqlite_includes(const unsigned *words, const unsigned *known, long count) {
  typedef short lanes __attribute__((vector_size(128), aligned(4), may_alias));
  lanes differences = {0};
  for (long index = 0; index < count; index += 32) {
    lanes expected = *(const lanes *)(known + index);
    differences |= (expected != 0) & (*(const lanes *)(words + index) ^ expected);
  }
  short any = 0;
  for (int lane = 0; lane < 64; lane++) any |= differences[lane];
  return any == 0;
}

// SQLITE_DBCONFIG_FP_DIGITS, which older headers lack and older libraries ignore.
static const int raft_sqlite_real_digits = 1023;

static const int raft_sqlite_bad_checksum = SQLITE_IOERR_DATA;
static const int raft_sqlite_short_read = SQLITE_IOERR_SHORT_READ;
static const int raft_sqlite_failed_write = SQLITE_IOERR_WRITE;
static const int raft_sqlite_no_temporary_file = SQLITE_IOERR_GETTEMPPATH;

// The functions of the pre-update hook, which are null if the library was built without it.
typedef struct {
  void *(*install)(sqlite3 *,
                   void (*)(void *, sqlite3 *, int, const char *, const char *, sqlite3_int64, sqlite3_int64),
                   void *);
  int (*count)(sqlite3 *);
  int (*before)(sqlite3 *, int, sqlite3_value **);
  int (*after)(sqlite3 *, int, sqlite3_value **);
} raft_sqlite_preupdate;

#ifdef __APPLE__
// Apple's header omits them, and its linker rejects even a weak symbol that the SDK does not list.
#include <dlfcn.h>
#define RAFT_SQLITE_FIND(name) dlsym(RTLD_DEFAULT, #name)
#else
// Unlike dlsym, weak symbols also work in a static program.
extern __typeof__(*((raft_sqlite_preupdate *)0)->install) sqlite3_preupdate_hook __attribute__((weak));
extern int sqlite3_preupdate_count(sqlite3 *) __attribute__((weak));
extern int sqlite3_preupdate_old(sqlite3 *, int, sqlite3_value **) __attribute__((weak));
extern int sqlite3_preupdate_new(sqlite3 *, int, sqlite3_value **) __attribute__((weak));
#define RAFT_SQLITE_FIND(name) name
#endif

static inline raft_sqlite_preupdate raft_sqlite_find_preupdate(void) {
  return (raft_sqlite_preupdate){RAFT_SQLITE_FIND(sqlite3_preupdate_hook), RAFT_SQLITE_FIND(sqlite3_preupdate_count),
                                 RAFT_SQLITE_FIND(sqlite3_preupdate_old), RAFT_SQLITE_FIND(sqlite3_preupdate_new)};
}

// Copies of the system's tables of functions, some of which are replaced.
typedef struct {
  sqlite3_vfs base;
  sqlite3_vfs *system;
  void *owner;
} raft_sqlite_vfs;

typedef struct {
  sqlite3_io_methods base;
  const sqlite3_io_methods *system;
  void *owner;
} raft_sqlite_methods;
