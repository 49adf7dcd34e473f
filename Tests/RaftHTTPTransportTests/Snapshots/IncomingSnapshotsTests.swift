import RaftConcurrency
import TestNetwork
import Testing

@testable import Raft
@testable import RaftHTTPTransport

@Suite("Snapshots that come in pieces")
struct IncomingSnapshotsTests {
  private static let snapshot = SnapshotMeta(
    lastLogID: Sample.logID(4), membership: .none, byteCount: 6)
  private static let response = SnapshotResponse(vote: Sample.vote, incarnation: nil)

  private static func piece(
    at offset: UInt64, _ content: [UInt8], of snapshot: SnapshotMeta = Self.snapshot
  ) -> PieceBody {
    PieceBody(vote: Sample.vote, snapshot: snapshot, offset: offset, content: content)
  }

  /// Takes in snapshots as a node does, one after the other.
  final class Receiver: Sendable {
    let contents = Guarded<[[UInt8]]>([])

    func install(_ request: SnapshotRequest) async throws(RequestError) -> SnapshotResponse {
      var content: [UInt8] = []
      do throws(StorageError) {
        while let piece = try await request.content.next() { content += piece }
      } catch {
        throw .interrupted(error)
      }
      self.contents.withLock { $0.append(content) }
      return IncomingSnapshotsTests.response
    }
  }

  private let receiver = Receiver()
  private let snapshots: IncomingSnapshots

  init() {
    self.snapshots = Self.incoming(self.receiver)
  }

  static func incoming(_ receiver: Receiver) -> IncomingSnapshots {
    IncomingSnapshots { request throws(RequestError) in try await receiver.install(request) }
  }

  private func send(_ content: [UInt8], at offset: UInt64) async throws -> PieceResponse {
    try await self.snapshots.take(Self.piece(at: offset, content), Sample.contact)
  }

  @Test("Pieces in order are installed, and the response to the last one has the result")
  func inOrder() async throws {
    #expect(try await self.send([1, 2], at: 0) == .awaiting(offset: 2))
    #expect(try await self.send([3], at: 2) == .awaiting(offset: 3))
    #expect(try await self.send([4, 5, 6], at: 3) == .done(Self.response))
    #expect(self.receiver.contents.withLock { $0 } == [[1, 2, 3, 4, 5, 6]])
  }

  @Test("A piece that comes twice, or too early, changes nothing")
  func outOfTurn() async throws {
    #expect(try await self.send([3], at: 2) == .awaiting(offset: 0))
    for _ in 0..<2 {
      #expect(try await self.send([1, 2], at: 0) == .awaiting(offset: 2))
    }
    #expect(try await self.send([4, 5, 6], at: 3) == .awaiting(offset: 2))
    for _ in 0..<2 {
      #expect(try await self.send([3, 4, 5, 6], at: 2) == .done(Self.response))
    }
    #expect(self.receiver.contents.withLock { $0 } == [[1, 2, 3, 4, 5, 6]])
  }

  @Test("The last piece, sent again while the snapshot is installed, gets the same response")
  func lastAgain() async throws {
    let release = AsyncStream.makeStream(of: Void.self)
    let incoming = IncomingSnapshots { request throws(RequestError) in
      for await _ in release.stream { break }
      return try await self.receiver.install(request)
    }
    let whole = Self.piece(at: 0, [1, 2, 3, 4, 5, 6])
    // One thread starts the tasks in order, since a first piece after the end begins another snapshot.
    let thread = try ThreadPool(named: "pieces", threadsMax: 1)
    try await withThrowingDiscardingTaskGroup { group in
      for _ in 0..<3 {
        group.addTask(executorPreference: thread) {
          let response = try await incoming.take(whole, Sample.contact)
          #expect(response == .done(Self.response))
        }
      }
      group.addTask(executorPreference: thread) { release.continuation.yield() }
    }
    #expect(self.receiver.contents.withLock { $0 } == [[1, 2, 3, 4, 5, 6]])
  }

  @Test("A node that does not need the snapshot says so at the next piece")
  func unwanted() async throws {
    let responded = AsyncStream.makeStream(of: Void.self)
    let incoming = IncomingSnapshots { _ throws(RequestError) in
      defer { responded.continuation.yield() }
      return Self.response
    }
    _ = try await incoming.take(Self.piece(at: 0, [1]), Sample.contact)
    for await _ in responded.stream { break }
    // The node's response arrives asynchronously; pieces are accepted until then.
    var response = PieceResponse.awaiting(offset: 1)
    while response == .awaiting(offset: 1) {
      response = try await incoming.take(Self.piece(at: 2, [3]), Sample.contact)
      await Task.yield()
    }
    #expect(response == .done(Self.response))
  }

  @Test("After a failure the first piece begins anew")
  func anew() async throws {
    let isBroken = Guarded(true)
    let incoming = IncomingSnapshots { request throws(RequestError) in
      guard isBroken.withLock({ $0 }) else { return try await self.receiver.install(request) }
      throw .interrupted(StorageError(.io, "no space"))
    }
    let whole = Self.piece(at: 0, [1, 2, 3, 4, 5, 6])
    for _ in 0..<2 {
      await #expect(throws: RequestError.interrupted(StorageError(.io, "no space"))) {
        try await incoming.take(whole, Sample.contact)
      }
    }
    isBroken.withLock { $0 = false }
    #expect(try await incoming.take(whole, Sample.contact) == .done(Self.response))
  }

  @Test("Pieces of different snapshots and senders do not mix, and few are taken at a time")
  func several() async throws {
    func contact(_ sender: NodeID) -> Contact {
      Contact(cluster: nil, sender: sender, receiver: 9)
    }
    for sender in 1...4 {
      _ = try await self.snapshots.take(
        Self.piece(at: 0, [UInt8(sender), 0]), contact(NodeID(UInt64(sender))))
    }
    await #expect(throws: RequestError.busy) {
      try await self.snapshots.take(Self.piece(at: 0, [5]), contact(5))
    }
    _ = try await self.snapshots.take(Self.piece(at: 2, [7, 7, 7, 7]), contact(3))
    #expect(self.receiver.contents.withLock { $0 } == [[3, 0, 7, 7, 7, 7]])
    // Its slot is free again.
    #expect(
      try await self.snapshots.take(Self.piece(at: 0, [5]), contact(5)) == .awaiting(offset: 1))
  }

  @Test("Who waits for a piece stops when it is cancelled")
  func cancelled() async throws {
    let incoming = IncomingSnapshot(Self.snapshot)
    let reading = Task { try await incoming.next() }
    reading.cancel()
    let error = await #expect(throws: StorageError.self) { try await reading.value }
    #expect(error?.kind == .closed)
    // The first piece waits for the node, the second for the first.
    _ = try await incoming.take(Self.piece(at: 0, [1]))
    let sending = Task { try await incoming.take(Self.piece(at: 1, [2])) }
    sending.cancel()
    await #expect(throws: RequestError.busy) { try await sending.value }
  }
}
