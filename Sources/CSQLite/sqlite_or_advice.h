// SQLite's C API, which the system provides, and the parts of it that Swift cannot express.
#pragma once

#if __has_include(<sqlite3.h>)
#define SQLITE_ENABLE_PREUPDATE_HOOK 1
#include <sqlite3.h>
#else
#error "The trait SQLite needs SQLite's C library, which is not installed: on Debian and Ubuntu 'apt-get install libsqlite3-dev'; or build without --traits SQLite."
#endif

static inline int raft_sqlite_configure(sqlite3 *database, int option, int value) {
  return sqlite3_db_config(database, option, value, (int *)0);
}

static inline sqlite3_destructor_type raft_sqlite_transient(void) { return SQLITE_TRANSIENT; }

static const int raft_sqlite_bad_checksum = SQLITE_IOERR_DATA;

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
