version: 1
builder:
  configs:
    - platform: linux
      documentation_targets:
        - Raft
        - RaftEngine
        - RaftService
        - RaftCluster
        - RaftSessions
        - RaftCoordination
        - RaftMemoryStore
        - RaftFileStore
        - RaftRocksDBStore
        - RaftSQLite
        - RaftFiles
        - RaftStoreCoding
        - RaftTCPTransport
        - RaftHTTPTransport
        - RaftHTTP
        - RaftSockets
        - RaftTLS
        - RaftTesting
        - RaftStoreTesting
        - RaftTransportTesting
        - RaftSimulator
