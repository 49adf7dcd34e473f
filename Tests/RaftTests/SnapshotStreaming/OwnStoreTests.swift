import RaftConcurrency
import RaftMemoryStore
import RaftStoreTesting
import TestNodes
import Testing

@testable import Raft

@Suite("Nodes check snapshots themselves, whatever their stores are", .timeLimit(.minutes(30)))
struct OwnStoreTests {
  private struct Stores: StoreFactory {
    let hashing: PlainSnapshotStore.Hashing
    let retention = StoreRetention.acrossReopening

    func makePlace() -> StorePair {
      StorePair(log: MemoryLogStore(), snapshots: PlainSnapshotStore(hashing: self.hashing))
    }

    func openStores(at location: StorePair) -> StorePair { location }

    func removePlace(_ location: StorePair) {}
  }

  @Test(
    "A store without the nodes' hash keeps the rule",
    arguments: SnapshotStoreSuite.cases + ClusterSuite.cases, PlainSnapshotStore.Hashing.allCases)
  func conforms(_ rule: StoreCase, hashing: PlainSnapshotStore.Hashing) async throws {
    try await rule.run(against: Stores(hashing: hashing), waitingAtMost: .generous)
  }

  /// Runs the body with a follower on this store, and a function that offers it content under a hash.
  private func withFollower(
    on store: PlainSnapshotStore,
    _ body: (_ offer: ([UInt8], UInt64) async -> Bool) async throws -> Void
  ) async throws {
    try await withLoneNode(
      HastyMachine(), SoloNode.configuration, log: MemoryLogStore(), snapshots: store
    ) { node in
      _ = try? await node.readBarrier()
      try await body { content, hash in
        var request: SnapshotRequest = ScriptedLeader.snapshot(
          at: 6, announcing: UInt64(content.count))
        request.snapshot.contentHash = hash
        request.content = PieceReader(content)
        return (try? await node.respond(to: request)) != nil
      }
    }.get()
  }

  /// Takes any content, and reads only its first piece.
  private struct HastyMachine: StateMachine {
    func apply(_ command: [UInt8], in context: ApplyContext) {}
    func freeze() -> any FrozenState { TrialMachine().freeze() }
    func restore(from snapshot: SnapshotMeta, reading content: any SnapshotReader) async throws {
      _ = try await content.next()
    }
  }

  private static func keepEarlierSnapshot(in store: PlainSnapshotStore) async throws {
    // A store that has given up its hash still has the value that it once computed.
    let meta = SnapshotMeta(
      lastLogID: ScriptedLeader.logID(2), membership: .none,
      contentHash: PlainSnapshotStore.ownHash(of: []))
    _ = try await store.begin(meta).commit()
  }

  private static let content: [UInt8] = Array("abc".utf8)
  private static let xxh64: UInt64 = 0x44BC_2CF5_AD77_0999

  @Test(
    "Content that changes in transit is never committed, even if it changes alike each time",
    arguments: PlainSnapshotStore.Hashing.allCases, [false, true])
  func changed(hashing: PlainSnapshotStore.Hashing, hasEarlierSnapshot: Bool) async throws {
    let store = PlainSnapshotStore(hashing: hashing)
    try await self.withFollower(on: store) { offer in
      if hasEarlierSnapshot { try await Self.keepEarlierSnapshot(in: store) }
      for last in [1, 2, 3, 3, 3, 3] as [UInt8] {
        #expect(await !offer([97, 98, last], Self.xxh64))
      }
      #expect(store.latest()?.meta.lastLogID.index == (hasEarlierSnapshot ? 2 : nil))
      // The attempt after a failure may be checked with the store's own hash.
      var isTaken: Bool = await offer(Self.content, Self.xxh64)
      if !isTaken, hashing == .own { isTaken = await offer(Self.content, Self.xxh64) }
      #expect(isTaken)
    }
  }

  @Test(
    "A sender of 0.6.0 with the same kind of store succeeds at its second attempt, unless its content is wrong"
  )
  func olderSender() async throws {
    let hash: UInt64 = PlainSnapshotStore.ownHash(of: Self.content)
    let store = PlainSnapshotStore(hashing: .own)
    try await self.withFollower(on: store) { offer in
      try await Self.keepEarlierSnapshot(in: store)
      for _ in 0..<4 { #expect(await !offer([1, 2, 3], hash)) }
      #expect(await !offer(Self.content, hash))
      #expect(await offer(Self.content, hash))
    }
  }

  @Test(
    "A receiver of 0.6.0 with the same kind of store gets the store's hash at the second attempt")
  func olderReceiver() async throws {
    let accepted = Promise<SnapshotMeta>()
    let peerStore = PlainSnapshotStore(hashing: .own)
    // The peer lacks all entries, and passes the announced hash to its store, as that release does.
    let transport = MessageTransport { request, _, _ in
      switch request.content {
      case .append(let header, _):
        let outcome: AppendOutcome =
          header.previous == nil
          ? .matched(through: nil) : .conflict(rejected: header.previous, hint: nil)
        return TransportResponse(.append(AppendResponse(outcome: outcome)))
      case .snapshotPiece(let piece):
        let writer: any SnapshotWriter = peerStore.begin(piece.snapshot)
        do throws(StorageError) {
          try await writer.write(piece.content)
          accepted.fulfill(try await writer.commit().meta)
        } catch {
          throw TransportError(.interrupted(error))
        }
        return TransportResponse(.snapshotPiece(.done(SnapshotResponse(vote: piece.vote))))
      default:
        throw TransportError.unsupported("elections")
      }
    }
    try await withLoneNode(
      TrialMachine(), TestCluster.configuration, log: MemoryLogStore(),
      snapshots: PlainSnapshotStore(hashing: .own), transport: transport
    ) { node in
      try await node.bootstrap(with: [TestCluster.member(1)])
      try await node.until(.servingLeader)
      try await node.write([1])
      let end: LogIndex = try await node.readBarrier().index
      node.triggers.buildSnapshot()
      try await node.until(.snapshot(atLeast: end))
      node.triggers.purgeLog(through: end)
      try await node.until(.purged(atLeast: end))
      _ = try await node.changeMembership(.addLearners([TestCluster.member(2)]))
      #expect(await accepted.value(within: .generous)?.lastLogID.index == end)
    }.get()
  }

  @Test("A snapshot whose content has another length than its store has recorded is not announced")
  func shortened() async throws {
    struct Shortened: StoredSnapshot {
      let meta = SnapshotMeta(lastLogID: ScriptedLeader.logID(6), membership: .none, byteCount: 3)

      func read() -> any SnapshotReader { PieceReader([1, 2]) }
    }
    try await withLoneNode(
      HastyMachine(), SoloNode.configuration, log: MemoryLogStore(),
      snapshots: MemorySnapshotStore()
    ) { node in
      let error: StorageError? = await #expect(throws: StorageError.self) {
        try await node.core.announcement(of: Shortened())
      }
      #expect(error?.kind == .corrupted)
    }.get()
  }

  @Test("Corruption that a store reports at the end of the content stops a machine that reads less")
  func corruptEnd() async throws {
    final class Store: SnapshotStore, SnapshotWriter, StoredSnapshot {
      let meta: SnapshotMeta = ScriptedLeader.snapshot(at: 6).snapshot

      func latest() -> (any StoredSnapshot)? { nil }
      func begin(_ meta: SnapshotMeta) -> any SnapshotWriter { self }
      func write(_ bytes: [UInt8]) {}
      func commit() -> any StoredSnapshot { self }
      func abandon() {}
      func read() -> any SnapshotReader { BreakingReader([1, 2, 3]) }
    }
    let end = try await withLoneNode(
      HastyMachine(), SoloNode.configuration, log: MemoryLogStore(), snapshots: Store()
    ) { node in
      _ = try? await node.readBarrier()
      _ = try? await node.respond(to: ScriptedLeader.snapshot(at: 6))
      _ = try? await node.wait(for: .applied(atLeast: 6), within: .generous)
    }
    #expect(end.failure?.storageError?.message.contains("breaks off here") == true)
  }
}
