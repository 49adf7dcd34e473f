@testable import Raft
@testable import RaftCodec

extension Decoder {
  /// What the nodes of a cluster send each other to repair corrupt data.
  static var repairs: [Decoder] {
    [
      Decoder(
        "repairs",
        oneOf: [
          Decoder(
            "request", Self.repairRequests, write: { [UInt8](encoding: $0) },
            read: { try $0.decoded() }),
          Decoder(
            "response", Self.repairResponses, write: { [UInt8](encoding: $0) },
            read: { bytes in
              let response: RepairResponse = try bytes.decoded()
              _ = (response.entries.map(\.lastLogID), response.snapshot)
              return response
            }),
          Decoder(
            "correction", [[UInt8](repeating: 1, count: 64)], write: { $0 }, read: Self.corrected),
        ])
    ]
  }

  /// Corrects a record whose kind, checksum and body are these bytes.
  private static func corrected(_ input: [UInt8]) throws -> [UInt8] {
    var reader = ByteReader(input)
    let kind = try reader.readCase(of: LogRecord.Kind.self, "it")
    let checksum = try reader.readUInt32("it")
    let start = SegmentPosition(offset: 128, nextSequence: 0, checksum: 0)
    let header = RecordHeader(
      kind: kind, group: 0, position: start, synced: start, bodyLength: reader.remaining,
      bodyChecksum: checksum)
    var bytes = [UInt8](repeating: 0, count: header.recordLength)
    bytes.replaceSubrange(
      RecordHeader.size..<RecordHeader.size + reader.remaining, with: input.suffix(reader.remaining)
    )
    _ = (header.correct(&bytes), ChangedByte.undone(in: input))
    return input
  }

  private static let gap = LogGap(leader: LeaderID(term: 2, node: 1), first: 5, last: 6)

  private static var repairRequests: [RepairRequest] {
    [.entries(Self.gap), .snapshot(including: 5, offset: 9), .state([1])].map {
      RepairRequest(cluster: ClusterID(high: 1, low: 2), sender: 3, isWitness: false, subject: $0)
    }
  }

  private static var repairResponses: [RepairResponse] {
    let run = EntryRun(
      leader: Self.gap.leader, first: 5, count: 2, byteCount: 3, kind: .command, timestamp: .epoch)
    let contents: [RepairResponse.Content] = [
      .init([EntrySlice(EntryChunk(run: run, bytes: [1, 2, 3], ends: [1, 3]))]),
      .init(SnapshotMeta(lastLogID: Self.gap.lastLogID, membership: .none), piece: [4]),
      .absent, .superseded, .purged, .unavailable, .state([1]),
    ]
    return contents.map {
      RepairResponse(
        node: 1, incarnation: Incarnation(4), vote: .initial, isLeader: true, content: $0)
    }
  }
}
