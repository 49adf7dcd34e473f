// RocksDB's own log of its problems, on a disk that may be full.
#pragma once

#ifdef __cplusplus
extern "C" {
#endif

struct rocksdb_logger_t;

// A log that appends warnings and errors to a file, and goes on without what cannot be written.
//
// RocksDB's default log ends the process when it is written to again after a write has failed
// (librocksdb 7.8, as Debian builds it). NULL if the package was built without RocksDB.
struct rocksdb_logger_t *raft_rocksdb_log_create(const char *path);

// Lets go of the log; databases that use it keep it open.
void raft_rocksdb_log_destroy(struct rocksdb_logger_t *log);

#ifdef __cplusplus
}
#endif
