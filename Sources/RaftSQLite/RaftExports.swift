// One import is enough for a program with a server.
@_exported public import RaftService
