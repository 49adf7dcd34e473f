import RaftCodec

/// Asks a peer for something that is corrupt at the sender.
package struct RepairRequest: Equatable, Sendable, Codable {
  package static let call = "repair"
  /// The most bytes of entries or of a snapshot in a response, unless a single entry is longer.
  static let pieceSize = 384 << 10
  /// With the headers of so many entries, a response stays within the 512 KiB that all transports carry.
  static let entriesMax: UInt64 = 2048

  enum Subject: Equatable, Sendable, Codable {
    case entries(LogGap)
    /// A piece of a snapshot that includes this index; offset 0 begins a transfer.
    case snapshot(including: LogIndex, offset: UInt64)
    /// A request for the ``RepairableState``.
    case state([UInt8])
  }

  let cluster: ClusterID
  let sender: NodeID
  let isWitness: Bool
  let subject: Subject
}

/// The response to a ``RepairRequest``.
package struct RepairResponse: Equatable, Sendable, Codable {
  enum Content: Equatable, Sendable, Codable {
    /// Entry blocks, from the first entry of the gap on.
    case entries([UInt8])
    /// The first entry of the gap is not in the peer's log.
    case absent
    /// That entry conflicts with one that the peer knows to be committed.
    case superseded
    /// The peer's snapshot has replaced that index.
    case purged
    /// The peer cannot supply it, but may have acknowledged it.
    case unavailable
    /// A snapshot's encoded description, and the next bytes of its content.
    case snapshot(meta: [UInt8], piece: [UInt8])
    case state([UInt8])
  }

  let node: NodeID
  let incarnation: Incarnation
  let vote: Vote
  let isLeader: Bool
  let content: Content

  /// The entries in the response; empty if it has none, or they cannot be decoded.
  package var entries: [EntrySlice] {
    guard case .entries(let bytes) = self.content else { return [] }
    var reader = ByteReader(bytes)
    var slices: [EntrySlice] = []
    while reader.remaining > 0 {
      guard let block = try? reader.readEntryBlock() else { return [] }
      slices.append(EntrySlice(EntryChunk(run: block.run, bytes: block.bytes, ends: block.ends)))
    }
    return slices
  }

  /// The piece of a snapshot in the response.
  package var snapshot: (meta: SnapshotMeta, piece: [UInt8])? {
    guard case .snapshot(let bytes, let piece) = self.content else { return nil }
    var reader = ByteReader(bytes)
    return (try? reader.readSnapshotMeta()).map { ($0, piece) }
  }
}

extension RepairResponse.Content {
  init(_ slices: [EntrySlice]) {
    var writer = ByteWriter()
    for slice in slices {
      writer.write(
        EntryBlock(
          run: slice.run, bytes: slice.chunk.bytes, ends: slice.chunk.ends, offsets: slice.offsets))
    }
    self = .entries(writer.takeBytes())
  }

  init(_ meta: SnapshotMeta, piece: [UInt8]) {
    var writer = ByteWriter()
    writer.write(meta)
    self = .snapshot(meta: writer.takeBytes(), piece: piece)
  }
}
