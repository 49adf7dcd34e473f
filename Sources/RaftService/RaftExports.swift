// One import is enough for a program with a server.
@_exported public import Raft
@_exported public import RaftCluster
@_exported public import RaftCoordination
