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
