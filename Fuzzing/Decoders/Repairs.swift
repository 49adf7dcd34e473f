@testable import Raft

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
        ])
    ]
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
