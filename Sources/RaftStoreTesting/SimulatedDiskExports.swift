// Programs that test a store need no further import for its disk.
@_exported public import enum RaftMemoryStore.CrashMode
@_exported public import enum RaftMemoryStore.FileCoverage
@_exported public import struct RaftMemoryStore.FileEvent
@_exported public import struct RaftMemoryStore.FileJournal
@_exported public import enum RaftMemoryStore.ReadFault
@_exported public import class RaftMemoryStore.SimulatedFileSystem
