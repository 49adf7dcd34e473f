import RaftConcurrency
import RaftFiles
import RaftService
import RaftSessions
import TestPace
import TestServers
import Testing

@Suite("Restoring backups", .realTime, .timeLimit(.minutes(5)))
struct BackupRestoreTests {
  private static let limit = LoopbackSite.limit

  /// Makes the backup of a journal with the numbers 1 and 2.
  private static func backUp(at site: LoopbackSite) async throws -> BackupInfo {
    let server = try await site.cluster(Journal(), in: "old", of: 1)[0]
    for number in 1...2 { try await server.write(number, within: Self.limit) }
    let info = try await server.backUp(to: site.file)
    await site.stopAll()
    return info
  }

  @Test("A backup under load at a follower has all acknowledged writes, and starts a new cluster")
  func underLoad() async throws {
    try await LoopbackSite.with { site in
      let old = try await site.cluster(Journal(), in: "old")
      let follower = try #require(old.first { !$0.node.isLeader })
      let (acknowledged, isDone) = (Guarded<[Int]>([]), Guarded(false))
      let (before, info) = try await withThrowingTaskGroup(of: Void.self) { group in
        for writer in 0..<6 {
          group.addTask {
            for number in stride(from: writer, to: .max, by: 6) {
              if isDone.withLock({ $0 }) { return }
              try await old[writer % 3].write(number, within: Self.limit)
              acknowledged.withLock { $0.append(number) }
            }
          }
        }
        defer { isDone.withLock { $0 = true } }
        try await LoopbackSite.until { acknowledged.withLock { $0.count } > 100 }
        let before = acknowledged.withLock { $0 }
        let info = try await follower.backUp(to: site.file)
        isDone.withLock { $0 = true }
        try await group.waitForAll()
        return (before, info)
      }
      #expect(!info.isLocal && info.machine == "Journal" && info.node == follower.node.id)
      try await old[0].write(-1, within: Self.limit)
      let all = try await old[0].read(within: Self.limit) { $0.numbers }
      await site.stopAll()

      let new = try await site.cluster(Journal(), in: "new") { $0.restore = site.file }
      let numbers = try await new[0].read(within: Self.limit) { $0.numbers }
      #expect(all.starts(with: numbers) && numbers.count < all.count)
      #expect(Set(numbers).isSuperset(of: before))
      #expect(site.count(ofMessage: "backup restored") == 1)
      try await new[2].write(-2, within: Self.limit)
      for server in new {
        let journal = try await server.read(within: Self.limit) { $0 }
        #expect(journal.numbers == numbers + [-2] && journal.times == journal.times.sorted())
        #expect(server.node.metrics.cluster != info.cluster)
        #expect(try await server.node.latestSnapshot()?.meta.isRecoveryPoint == true)
      }
      await site.stopAll()

      // Servers with data ignore the option, and an old server stays outside.
      for index in 0..<2 {
        _ = try await site.start(Journal(), in: "new", at: index, of: 3) { $0.restore = "missing" }
      }
      let stranger = try await site.start(Journal(), in: "old", at: 2, of: 3).server
      try await LoopbackSite.until { site.count(ofMessage: "backup is ignored") == 2 }
      await #expect(throws: ClusterError.self) {
        try await stranger.write(-3, within: .seconds(2))
      }
      #expect(stranger.node.metrics.cluster == info.cluster)
      #expect(try await !stranger.read(.local, within: .generous) { $0.numbers }.contains(-2))
      await site.stopAll()
      let again = try await site.cluster(Journal(), in: "new")
      #expect(try await again[2].read(within: Self.limit) { $0.numbers } == numbers + [-2])
    }
  }

  @Test("Keys and sessions still deduplicate, and tokens exceed those that the backup lacks")
  func deduplication() async throws {
    try await LoopbackSite.with { site in
      let old = try await site.cluster(SessionMachine(Journal()), in: "old")
      func open(at server: RaftServer<SessionMachine<Journal>>) async throws -> SessionID {
        let response = try await server.write(.open(lifetime: .seconds(900)), within: Self.limit)
        guard case .opened(let session) = response else { throw CancellationError() }
        return session
      }
      let session = try await open(at: old[1])
      let once = SessionCommand.once(1, .init(session, serial: 0, settled: 0))
      try await old[1].write(once, within: Self.limit)
      try await old[2].write(.plain(2), key: "order", within: Self.limit)
      let held = try await old[0].withLock("held", lease: .seconds(900)) { lock in
        try await old[1].backUp(to: site.file)
        return lock.token
      }
      let lostToken = try await old[0].withLock("job") { $0.token }
      let lostSession = try await open(at: old[0])
      await site.stopAll()

      // It is enough that one server has the file.
      let new = try await site.cluster(SessionMachine(Journal()), in: "new") {
        if $0.address == site.addresses[2] { $0.restore = site.file }
      }
      guard case .done(1) = try await new[0].write(once, within: Self.limit),
        case .done(2) = try await new[1].write(.plain(2), key: "order", within: Self.limit)
      else { throw ClusterError(.invalid, "a retry has another response") }
      #expect(try await new[2].read(within: Self.limit) { $0.machine.numbers } == [1, 2])
      #expect(try await new[1].coordination.holders(of: "held").map(\.token) == [held])
      #expect(try await new[0].withLock("job") { $0.token } > lostToken + 1 << 39)
      #expect(try await open(at: new[0]).rawValue > lostSession.rawValue + 1 << 39)
    }
  }

  private struct Other: SynchronousStateMachine, Codable {
    var balance = 0

    func apply(_ command: Int, in context: ApplyContext) {}
  }

  private struct Newer: SynchronousStateMachine, Codable {
    static var version: Int { 2 }
    static func version(of command: Int) -> Int { 2 }

    private(set) var version = 0

    mutating func apply(_ command: Int, in context: ApplyContext) { self.version = context.version }
  }

  @Test("An unusable file ends the server with the cause, and leaves its directory empty")
  func unusable() async throws {
    try await LoopbackSite.with { site in
      _ = try await Self.backUp(at: site)
      let (files, bad) = (SystemFileSystem(), "\(site.directory)/bad")
      func expectFailure(_ machine: some StateMachine, _ cause: String) async throws {
        let end = try await site.start(machine, in: "new") { $0.restore = bad }.end
        let error = await #expect(throws: NodeFailure.self) { try await end.value }
        #expect(error?.description.contains(cause) == true, "\(error as Any)")
        #expect(error?.description.contains(bad) == true)
      }
      try await expectFailure(Journal(), "does not exist")
      var bytes = try files.readFile(at: site.file)
      try files.replaceFile(at: bad, with: bytes)
      try await expectFailure(Other(), "of Journal into Other: this build cannot decode")
      try files.replaceFile(at: bad, with: bytes.dropLast())
      try await expectFailure(Journal(), "is truncated")
      bytes[bytes.count - 50] ^= 1
      try files.replaceFile(at: bad, with: bytes)
      try await expectFailure(Journal(), "is corrupt")
      try files.replaceFile(at: bad, with: Array("some text".utf8))
      try await expectFailure(Journal(), "is not a backup")
      let newer = try await site.cluster(Newer(), in: "newer", of: 1)[0]
      try await newer.write(1, within: Self.limit)
      try files.remove(bad)
      try await newer.backUp(to: bad)
      await site.stopAll()
      try await expectFailure(Journal(), "needs version 2")

      // The directory is bound to no cluster: it takes the state that another server restores.
      let servers = try await site.cluster(Newer(), in: "new") {
        if $0.address == site.addresses[1] { $0.restore = bad }
      }
      #expect(try await servers[0].read(within: Self.limit) { $0.version } == 2)
      #expect(servers[0].node.metrics.effectiveMembership.membership?.terms.machineVersion == 2)
    }
  }

  /// The last thing that a store does before its server ends.
  enum Step: CaseIterable, Sendable {
    case begun, written, committed
  }

  private final class Interrupted: SnapshotStore {
    private final class Writer: SnapshotWriter {
      let writer: any SnapshotWriter
      let step: Step

      init(_ writer: any SnapshotWriter, _ step: Step) { (self.writer, self.step) = (writer, step) }

      func write(_ bytes: [UInt8]) async throws(StorageError) {
        if self.step == .begun { throw StorageError(.io, "crash") }
        try await self.writer.write(bytes)
      }

      func commit() async throws(StorageError) -> any StoredSnapshot {
        if self.step == .committed { _ = try await self.writer.commit() }
        throw StorageError(.io, "crash")
      }

      func abandon() {}
    }

    private let store: any SnapshotStore
    private let step: Step

    init(_ store: any SnapshotStore, _ step: Step) { (self.store, self.step) = (store, step) }

    func latest() async throws(StorageError) -> (any StoredSnapshot)? {
      try await self.store.latest()
    }

    func begin(_ meta: SnapshotMeta) async throws(StorageError) -> any SnapshotWriter {
      Writer(try await self.store.begin(meta), self.step)
    }
  }

  @Test("An interrupted restore is completed by the next start", arguments: Step.allCases)
  func interrupted(after step: Step) async throws {
    try await LoopbackSite.with { site in
      let info = try await Self.backUp(at: site)
      var others: [RaftServer<Journal>] = []
      for index in 1...2 {
        others.append(
          try await site.start(Journal(), in: "new", at: index, of: 3) {
            $0.restore = site.file
          }.server)
      }
      let end = try await site.start(
        Journal(), in: "new", of: 3, { $0.restore = site.file },
        snapshots: { Interrupted($0, step) }
      ).end
      await #expect(throws: NodeFailure.self) { try await end.value }
      let first = try await site.start(Journal(), in: "new", of: 3) { $0.restore = site.file }
        .server
      for server in [first] + others {
        try await server.waitUntilReady(within: Self.limit)
        #expect(try await server.read(within: Self.limit) { $0.numbers } == [1, 2])
        let metrics = server.node.metrics
        #expect(metrics.cluster != nil && metrics.cluster != info.cluster)
        #expect(metrics.cluster == metrics.effectiveMembership.membership?.terms.cluster)
      }
      #expect(site.count(ofMessage: "backup is ignored") == (step == .committed ? 1 : 0))
    }
  }
}
