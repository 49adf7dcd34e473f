# The Swift Package Index builds its API reference from this file, and opens it at the first target.
# The format has no key for traits. None is needed, since SwiftPM enables all traits when it extracts
# symbols for DocC. The builder must have the libraries of SQLite, OpenSSL and RocksDB for that.
version: 1
builder:
  configs:
    - platform: linux
      documentation_targets:
        - RaftService
        - RaftSQLite
        - RaftTesting
        - Raft
        - RaftEngine
        - RaftCluster
        - RaftSessions
        - RaftCoordination
        - RaftMemoryStore
        - RaftFileStore
        - RaftRocksDBStore
        - RaftFiles
        - RaftStoreCoding
        - RaftTCPTransport
        - RaftHTTPTransport
        - RaftHTTP
        - RaftSockets
        - RaftTLS
        - RaftStoreTesting
        - RaftTransportTesting
        - RaftSimulator
