// The vocabulary of the protocol is part of this module's face.
@_exported public import RaftEngine

// Only this type: the module's other names collide with those of swift-collections.
@_exported public import struct RaftCollections.SortedMap
