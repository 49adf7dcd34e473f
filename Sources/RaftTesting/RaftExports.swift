// One import is enough for a test.
@_exported public import RaftService
